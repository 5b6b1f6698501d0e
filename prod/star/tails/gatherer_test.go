package tails

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/serve"
)

func TestRequestsWaitOnlyForExpectedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, batches := NewGatherer(), make(chan []serve.TailRequest, 8)
		go g.Run(t.Context(), func(batch []serve.TailRequest) { batches <- batch })
		begin := func(ids ...uint64) {
			for _, id := range ids {
				g.Begin(id, 100+id)
				synctest.Wait()
			}
		}
		end := func(ids ...uint64) {
			for _, id := range ids {
				g.End(id)
			}
		}
		expect := func(after time.Duration, ids ...uint64) {
			t.Helper()
			began := time.Now()
			var got []uint64
			for _, r := range <-batches {
				if got = append(got, r.ID); r.Stream != 100+r.ID {
					t.Errorf("request %d has stream %d", r.ID, r.Stream)
				}
			}
			if slices.Sort(got); !slices.Equal(got, ids) || time.Since(began) != after {
				t.Fatalf("%v after %v, want %v after %v", got, time.Since(began), ids, after)
			}
		}

		begin(1) // alone
		expect(0, 1)
		begin(2, 3) // 1 may be answered, and ask again
		end(1)
		begin(4)
		expect(0, 2, 3, 4)
		end(2, 3, 4)
		begin(5, 6) // A third does not come, and one gives up.
		end(6)
		expect(linger, 5)
		end(5)
		begin(7) // alone again
		expect(0, 7)
	})
}
