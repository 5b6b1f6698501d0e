package readahead

import (
	"testing"
	"time"

	"nova/core"
)

func TestPlansAreKeptWithinBounds(t *testing.T) {
	withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
		const until = 1000
		keep := func(stream, records uint64, lost bool) {
			p, _ := s.plan(t.Context(), stream, 10, records)
			p.Until, p.Extents[0].Lost = until, lost
			s.Plans.Keep(stream, &p)
		}
		expect := func(what string, stream, from uint64, now core.Ms, next uint64) {
			t.Helper()
			p, found := s.Plans.Find(stream, from, 5, now)
			if p.Next != next || found != (next > 0) || found && (p.Extents[0].First != from || p.Until != until) {
				t.Errorf("%s: %+v, want a plan up to %d", what, p, next)
			}
		}
		keep(1, 10, false)
		keep(2, 10, true)
		expect("the middle", 1, 12, 0, 17)
		expect("the end", 1, 19, 0, 20)
		expect("before the plan", 1, 9, 0, 0)
		expect("after the plan", 1, 20, 0, 0)
		expect("after its TTL", 1, 12, until, 0)
		expect("lost records", 2, 12, 0, 0)
		keep(3, maxKeptExtents, false)
		expect("evicted", 1, 12, 0, 0)
		expect("the newest", 3, 12, 0, 17)
		time.Sleep(cursorLife + 1)
		expect("old", 3, 12, 0, 0)
	})
}
