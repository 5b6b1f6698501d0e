package mirror

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/testkit/steptest"
	"nova/prod/store"
)

// Runs are interrupted at any write or delete, some have a clock that is ahead, and their marks reach the target
// at any later time. The target may then lose its state. The next run must still find that the copy is of this source.
func TestSeedsOfLateMarks(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		var marks []string
		unnamed := 0 // A run that ends while it replaces the state may leave a mark that no state names.
		for i := range 2 + c.Below("runs", 4) {
			s.server.writeSlot()
			s.ahead = steptest.Pick(c, "its clock is ahead by", 0, 0, time.Hour)
			requests := steptest.Pick(c, "requests", 2, 3, 4, 1000, 5, 6, 7, 8, 1, 0)
			s.copyUntil(func(key string) bool {
				if strings.HasPrefix(key, folder+mirror.RunsPrefix) {
					marks = append(marks, key)
				}
				requests--
				if i > 0 && requests == -1 && strings.HasPrefix(key, folder+mirror.StatesPrefix) {
					unnamed++
				}
				return i > 0 && requests < 0
			})
			s.checkLastMark(marks)
			s.expectMarks(3 + unnamed)
		}
		s.ahead = 0
		if steptest.Pick(c, "keeps its state", false, false, false, true) {
			s.checkAtRest()
			s.expectMarks(1 + unnamed)
			return
		}
		s.target.Objects[steptest.Pick(c, "late mark", marks...)] = ""
		deleteUnder(s.target.Objects, mirror.StatesPrefix)
		s.checkAtRest()
	}))
}

// The source loses an object, or the end of one, that only an interrupted run has copied or that a run has just
// listed. No run destroys the last intact replica unasked, and a run that succeeds has copied all that is left.
func TestSeedsOfLossesDuringRuns(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		if steptest.Pick(c, "has a whole copy", true, false) {
			s.copyUntil(func(string) bool { return false })
		}
		s.server.backUp()
		s.server.writeSlot()
		s.server.writeLog()
		key := folder + steptest.Pick(c, "object", slotKey(0), logKey(0))
		intact := s.source.Objects[key]
		left := intact[:len(intact)*c.Below("quarters left", 4)/4]
		if steptest.Pick(c, "was copied", true, false) {
			s.copyUntil(func(key string) bool { return strings.HasPrefix(key, folder+keys.ManifestsPrefix) })
			s.damage(s.source.Objects, key, true)
			if _, err := s.copy(c.Context(), false); s.target.Objects[key] != intact {
				c.Fatalf("a run has removed the last intact replica of %s, and ends with %v", key, err)
			}
			return
		}
		s.target.Call = func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
			if strings.HasPrefix(name, "target write "+folder+mirror.StatesPrefix) {
				s.Locked(func() { s.source.Objects[key] = left })
			}
			return s.source.Call(ctx, name, effect)
		}
		result, err := s.copy(c.Context(), true)
		if err != nil || !result.Lossy || s.target.Objects[key] != left {
			c.Fatalf("a run must copy the %d bytes that are left, and has copied %d: %+v, %v", len(left), len(s.target.Objects[key]), result, err)
		}
		if err := withStore(s.target, takeIfWhole); err != nil {
			c.Fatalf("a copy whose loss was accepted is refused: %v", err)
		}
	}))
}

// checkLastMark requires that the source has each mark that is the target's last, or would be if it arrived now.
func (s *seed) checkLastMark(sent []string) {
	rank := func(key string) core.Ms { return mirror.Run(strings.TrimPrefix(key, folder+mirror.RunsPrefix)).Rank() }
	var last core.Ms
	for _, key := range sent {
		if _, arrived := s.target.Objects[key]; arrived {
			last = max(last, rank(key))
		}
	}
	for _, key := range sent {
		if _, kept := s.source.Objects[key]; !kept && rank(key) >= last {
			s.Fatal("the source must keep a mark until the target has a later one")
		}
	}
}

func (s *seed) expectMarks(most int) {
	marks := maps.Clone(s.source.Objects)
	maps.DeleteFunc(marks, func(key, _ string) bool { return !strings.HasPrefix(key, folder+mirror.RunsPrefix) })
	if len(marks) > most {
		s.Fatalf("the source must keep at most %d marks, and has %d", most, len(marks))
	}
}

// copyUntil runs a copy, and interrupts it before the first write or delete in the target for which stops returns true.
func (s *seed) copyUntil(stops func(key string) bool) {
	ctx, interrupt := context.WithCancel(s.Context())
	defer interrupt()
	defer func() { s.target.Call = s.source.Call }()
	s.target.Call = func(ctx context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		s.Locked(func() {
			key, changes := strings.CutPrefix(strings.Replace(name, " delete ", " write ", 1), "target write ")
			if changes && !strings.Contains(key, store.ProbePrefix) && stops(key) {
				interrupt()
			}
		})
		return s.source.Call(ctx, name, effect)
	}
	if _, err := s.copy(ctx, false); err != nil && ctx.Err() == nil {
		s.Fatal(err)
	}
}
