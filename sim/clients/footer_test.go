package clients

import (
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// TestAKeptFooterMustBeGood: an object whose footer a reader keeps stands, with the same
// bytes, until the footer's time has run out, and no longer.
//
// Spec L11.
func TestAKeptFooterMustBeGood(t *testing.T) {
	at := core.Obj{Store: "std-a", Key: keys.Settled{Bucket: "b", Stream: 7, Epoch: 1, HasInc: true}.Key()}
	for _, c := range []struct {
		name  string
		do    func(s *sim.Sim)
		wrong law.Law
	}{
		{"it stands", func(*sim.Sim) {}, 0},
		{"it went", func(s *sim.Sim) { apply(s, core.Delete(at)) }, law.Reader},
		{"it went, and nobody asks any more", func(s *sim.Sim) { apply(s, core.Delete(at)); s.PassTimeTo(sim.Epoch + 101) }, 0},
		{"its store is down", func(s *sim.Sim) { apply(s, core.Delete(at)); s.World.Bucket(at.Store).Down = true }, 0},
		{"it has other bytes", func(s *sim.Sim) {
			apply(s, core.Delete(at))
			apply(s, core.Create(at, core.LiteralBody("y"), sim.Epoch))
		}, law.Immutable},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := sim.New(sim.Config{Tape: []uint32{}})
			apply(s, core.Create(at, core.LiteralBody("x"), sim.Epoch))
			had := s.World.Bucket(at.Store).Lookup(at.Key)
			c.do(s)
			(&plan{stream: 7}).useFooter(s, &planPart{replicas: []core.Obj{at}}, had, sim.Epoch+100)
			if (s.FoundBreach() != nil) != (c.wrong != 0) || c.wrong != 0 && s.FoundBreach().Law != c.wrong {
				t.Errorf("breach %v", s.FoundBreach())
			}
		})
	}
}

func apply(s *sim.Sim, op core.Op) {
	s.World.Apply(&op, world.When{Now: sim.Epoch, Admitted: sim.Epoch})
}
