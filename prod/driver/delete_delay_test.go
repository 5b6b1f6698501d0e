package driver

import (
	"fmt"
	"sync"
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

// Spec RC8.
func TestALaterDeleteDoesNotDelayItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, began := newFixture(t, nil), time.Now()
		var machines sync.WaitGroup
		for key, after := range map[string]time.Duration{"first": 0, "second": 3 * time.Millisecond} {
			machines.Go(func() {
				time.Sleep(after)
				m := newFan(1, func(int) core.Op { return core.Delete(core.Obj{Store: "a", Key: key}) })
				if err := f.Run(t.Context(), m); err != nil {
					t.Error(err)
				}
			})
		}
		machines.Wait()
		if took := time.Since(began); took != 5*time.Millisecond || len(f.a.deletes) != 1 {
			t.Errorf("the deletes took %v and %d requests, want 5ms and one", took, len(f.a.deletes))
		}
	})
}
