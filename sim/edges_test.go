package sim

import (
	"slices"
	"testing"

	"nova/core"
	"nova/faults"
)

// datingActor uses its clock only to date markers.
type datingActor struct{ namedActor }

func (datingActor) Timekeeping() Timekeeping { return Timekeeping{OnlyDatesMarkers: true} }

// Spec I18.
func TestDelaysPausesAndClocksReachTheirBounds(t *testing.T) {
	var plan faults.Plan
	plan.Rate[faults.Skew], plan.Rate[faults.Ahead] = faults.Million, faults.Million
	s := New(Config{Seed: 1, Plan: &plan})
	s.faulty = true
	choices := &tapeChoices{Sim: s}
	skew := func(a Actor) core.Ms {
		ahead, _ := choices.ClockSkew(&Proc{Sim: s, Actor: a})
		return ahead
	}
	lasts := func(inject func(*Effect)) core.Ms {
		s.timers = nil
		inject(&Effect{Proc: &Proc{Sim: s, Actor: namedActor("star-0")}, Op: core.Txn(core.Put("k", "")), sentAt: s.now, movableIndex: -1})
		return s.timers[0].at - s.now
	}
	life := s.Dials.RequestLife
	for _, c := range []struct {
		what        string
		draw        func() core.Ms
		bound, edge core.Ms
		percent     int // of the draws, at least, are within edge of the bound
	}{
		{"a late write", func() core.Ms { return lasts(s.landLater) }, life, life / 16, 30},
		{"a slow request", func() core.Ms { return lasts(func(e *Effect) { s.addMovable(e); s.delayEffect(e, int(life)) }) }, life, life / 16, 30},
		{"a pause", func() core.Ms { return lasts(s.pauseProcess) }, s.Dials.ReadGrace + 2*life, life / 8, 9},
		{"the difference of two clocks", func() core.Ms { return skew(namedActor("a")) - skew(namedActor("b")) }, s.Dials.Skew, 0, 4},
		{"a client's clock", func() core.Ms { return skew(datingActor{"client-0"}) }, tenYears, 0, 100},
	} {
		draws, near := make([]core.Ms, 1000), 0
		for i := range draws {
			draws[i] = c.draw()
			if draws[i] >= c.bound-c.edge {
				near++
			}
		}
		if c.bound == 0 || slices.Max(draws) > c.bound || 100*near < c.percent*len(draws) {
			t.Errorf("%s: %d of %d draws are near %d ms, and the largest is %d", c.what, near, len(draws), c.bound, slices.Max(draws))
		}
	}
}
