package star

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/clustertest"
	"nova/prod/driver"
)

// footerStore answers every request with a footer.
type footerStore struct{ driver.ObjectStore }

func (footerStore) Do(context.Context, core.Op, *driver.Body) (core.Reply, error) {
	return core.Reply{Val: string(format.EncodeFooter([]format.Chunk{{Stream: 1, Count: 1, Len: 1}}))}, nil
}

// Spec R50, F12.
func TestASessionKeepsAFooterForItsLifetime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := clustertest.On(t, core.SpecDials())
		s, err := NewSession(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		var gets atomic.Int64
		cached := s.reader.Cache.Stores(map[core.Store]driver.ObjectStore{"a": clustertest.ReadCounter{ObjectStore: footerStore{}, Gets: &gets}})["a"]
		readAfter := func(pause core.Ms, want int64) {
			time.Sleep(time.Duration(pause) * time.Millisecond)
			_, err := cached.Do(t.Context(), core.ReadRange(core.Obj{Store: "a", Key: "k"}, 0, 100), nil)
			if err != nil || gets.Load() != want {
				t.Errorf("after %d ms more the store has had %d reads, want %d: %v", pause, gets.Load(), want, err)
			}
		}
		readAfter(0, 1)
		readAfter(1, 1)
		readAfter(c.Dials.FooterLife, 2)
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
