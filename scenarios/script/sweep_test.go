package script

import (
	"testing"

	"nova/internal/testkit/tier"
)

// TestEveryCut cuts each stage's process at every effect, in each way, until a run
// ends uncut.
//
// Spec D2: Each duty has a marker that arms it, steps, what it arms next, and converges when it is
// run again after a crash
// Spec ND1, ND3, R66, ST5.
func TestEveryCut(t *testing.T) {
	tier.Computing(t)
	strikeEverywhere(t, cuts)
}

// TestEveryError answers each effect of each stage's process badly, in each way,
// until a run has no such effect.
//
// Spec C5, D2, ND1, ND3, R66, ST5.
func TestEveryError(t *testing.T) {
	tier.Computing(t)
	strikeEverywhere(t, answers)
}

// strikeEverywhere strikes at every effect. What was struck is run again, and everything comes
// to rest.
func strikeEverywhere(t *testing.T, ways []way) {
	for _, d := range stages {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			base := d.playSetup(t)
			effects, changes := d.countEffects(t, base.Fork())
			checkCount(t, d.name+": effects", effects)
			checkCount(t, d.name+": changes", changes)
			if *rewrite {
				return
			}
			ran := 0
			for i := range ways {
				w := &ways[i]
				struck := 0
				for k := 0; ; k++ {
					f := base.Fork()
					y := d.play(t, f, "y")
					e := y.playToEffect(k, every)
					if e == nil {
						break
					}
					if !w.fits(&e.op) {
						continue
					}
					struck++
					at := f.opText(&e.op)
					y.strike(e, w)
					y.through()
					f.passTo(f.now + again)
					d.play(t, f, "z").through()
					if err := d.checkAtRest(f); err != nil {
						t.Fatalf("%s at effect %d, %s: %v", w.name, k, at, err)
					}
				}
				ran += struck
				if want := d.fitting(t, base.Fork(), w); struck != want {
					t.Errorf("%s: %d points of %d", w.name, struck, want)
				}
			}
			t.Logf("%s: %d effects, %d of them changes: %d points", d.name, effects, changes, ran)
		})
	}
}

// countEffects is how many effects, and how many changes, an undisturbed run has.
func (d *stage) countEffects(t *testing.T, s *Script) (effects, changes int) {
	y := d.play(t, s, "y")
	for e := y.nextEffect(); e != nil; e = y.nextEffect() {
		if effects++; e.op.Mutates() {
			changes++
		}
		s.deliver(e, s.land(e, ""))
	}
	if err := d.checkAtRest(s); err != nil {
		t.Fatalf("undisturbed: %v", err)
	}
	return effects, changes
}

// fitting is how many effects of an undisturbed run can be struck in a way.
func (d *stage) fitting(t *testing.T, s *Script, w *way) (n int) {
	y := d.play(t, s, "y")
	for e := y.nextEffect(); e != nil; e = y.nextEffect() {
		if w.fits(&e.op) {
			n++
		}
		s.deliver(e, s.land(e, ""))
	}
	return n
}
