package exec

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
)

// Spec RC8.
func TestOnlyABatchOfDeletesWithRoomWaits(t *testing.T) {
	for deletes, want := range map[int]time.Duration{999: 5 * time.Millisecond, 1000: 0} {
		synctest.Test(t, func(t *testing.T) {
			f, began := newFixture(t, nil), time.Now()
			m := newFan(deletes, func(i int) core.Op { return core.Delete(core.Obj{Store: "a", Key: fmt.Sprint("k", i)}) })
			if err := f.Run(t.Context(), m); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took != want || len(f.a.deletes) != 1 {
				t.Errorf("%d deletes took %v and %d requests, want %v and one", deletes, took, len(f.a.deletes), want)
			}
		})
	}
}
