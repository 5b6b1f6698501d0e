package pressure

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/internal/tenant"
)

// A model of a default server: each admitted append adds a row, a round that is due frees rows at a drawn
// rate, and the heap follows the rows.
func TestAppendsFollowWhatRewritesFree(t *testing.T) {
	tier.Long(t)
	rapid.Check(t, func(t *rapid.T) {
		const mostRows, rowsPerPercent, minutes = 1024 * RowsPerMiB, 30_000, 20
		draw := func(label string, values ...int64) int64 { return rapid.SampledFrom(values).Draw(t, label) }
		offered, freed := draw("appends a second", 2000, 600), draw("rows freed a second", 400, 1200, 0)
		otherHeap, rows := draw("percent of the heap without span rows", 40, 60, 90), draw("span rows", 600_000, 0)
		g, now := Gauge{Embedded: Embedded{MemoryBytes: 1 << 30}}, time.Unix(0, 0)
		var refusingSince time.Time
		for second := range 60 * minutes {
			g.memory.noteHeap(now, g.Space(), otherHeap+rows/rowsPerPercent)
			if second%60 == 0 {
				g.memory.spanRows = rows
			}
			s, taken := g.Space(), offered
			if g.memory.slowsAppends(now, s) { // One window stands for the four of a second.
				for taken = 0; taken < offered && g.memory.admit(now, s, tenant.ID{Basin: "flood"}); {
					taken += 4
				}
				if !g.memory.admit(now, s, tenant.ID{Basin: "quiet"}) {
					t.Fatal("a light tenant must not be refused")
				}
			}
			if taken == offered {
				refusingSince = now
			}
			isDue := s.SpanRows >= mostRows/6
			switch {
			case taken < offered && (s.Heap < core.ShortOfMemory || !isDue):
				t.Fatalf("a refusal needs a shortage that a round can end: %+v", s)
			case taken < min(offered, 1000) && s.Heap <= 80:
				t.Fatalf("the stated capacity must be served: %d a second in %+v", taken, s)
			case freed == 0 && now.Sub(refusingSince) > 16*time.Minute:
				t.Fatal("refusals must end if no round frees anything")
			case freed > 0 && otherHeap <= 60 && s.Heap > 90:
				t.Fatalf("the heap must stay within its limit: %+v", s)
			}
			if rows += taken; isDue && freed > 0 {
				rows, g.memory.progress = rows-freed, now
			}
			now = now.Add(time.Second)
		}
	})
}
