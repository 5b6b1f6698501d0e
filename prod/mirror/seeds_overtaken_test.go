package mirror

import (
	"context"
	"maps"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/testkit/steptest"
	"nova/prod/s3store"
)

// An overtaken run writes its mark after its successor has listed the target. The successor is interrupted, and the
// target then loses its state. The next run must still find that the copy is of this source.
func TestSeedsOfLateMarks(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		s.copyUntil(func(string) bool { return false })
		s.server.writeSlot()
		var mark string
		s.copyUntil(func(key string) bool {
			if strings.HasPrefix(key, folder+mirror.RunsPrefix) {
				mark = key
			}
			return mark != ""
		})
		s.server.writeSlot()
		writes := c.Below("writes of the successor", 6)
		s.copyUntil(func(string) bool {
			s.target.Objects[mark] = ""
			writes--
			return writes < 0
		})
		maps.DeleteFunc(s.target.Objects, func(key, _ string) bool { return strings.HasPrefix(key, folder+mirror.StatesPrefix) })
		s.checkAtRest()
	}))
}

func TestSeedsOfInterruptedRuns(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		expectMarks := func(most int) {
			marks := maps.Clone(s.source.Objects)
			maps.DeleteFunc(marks, func(key, _ string) bool { return !strings.HasPrefix(key, folder+mirror.RunsPrefix) })
			if len(marks) > most {
				c.Fatalf("the source has more than %d marks: %q", most, marks)
			}
		}
		for range 6 {
			s.server.writeSlot()
			at := steptest.Pick(c, "interrupted at", keys.SlotsPrefix, mirror.RunsPrefix, "nothing")
			s.copyUntil(func(key string) bool { return strings.HasPrefix(key, folder+at) })
			expectMarks(3)
		}
		s.checkAtRest()
		expectMarks(1)
	}))
}

// copyUntil runs a copy, and interrupts it before the first write to the target for which stops returns true.
func (s *seed) copyUntil(stops func(key string) bool) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	defer func() { s.target.Call = s.source.Call }()
	s.target.Call = func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		s.Locked(func() {
			if key, isWrite := strings.CutPrefix(name, "target write "); isWrite && !strings.Contains(key, s3store.ProbePrefix) && stops(key) {
				interrupt()
			}
		})
		return s.source.Call(ctx, name, effect)
	}
	if _, err := s.copy(ctx, false); err != nil && ctx.Err() == nil {
		s.Fatal(err)
	}
}
