package script

import (
	"slices"
	"testing"

	"nova/internal/tier"
)

// least is how many effects, and how many changes among them, an undisturbed run of
// a stage has at least: a sweep that covers less has lost something.
var least = map[string][2]int{
	"teardown":                 {12, 3},
	"teardown-gated-and-final": {11, 4},
	"settle":                   {40, 15},
	"settle-again":             {24, 16},
	"retention":                {9, 3},
	"reap":                     {17, 5},
	"trimcheck":                {16, 7},
	"denorm":                   {43, 18},
	"gc":                       {16, 9},
	"orphan-first-look":        {30, 11},
	"orphan-second-look":       {23, 5},
	"denorm-residue":           {29, 9},
	"denorm-lost":              {55, 23},
	"accept":                   {2, 1},
	"create":                   {3, 1},
	"delete":                   {3, 1},
	"policy":                   {3, 1},
	"trim":                     {4, 1},
	"absorb":                   {41, 15},
	"append":                   {28, 12},
	"open":                     {77, 21},
	"decommission-settles":     {20, 8},
	"decommission-ripens":      {23, 10},
	"decommission-reaps":       {16, 3},
	"decommission-ends":        {9, 1},
}

// leastInFormat1 is the same for the stages whose process does something else in format 1: it takes
// leases, or writes no notice.
var leastInFormat1 = map[string][2]int{"absorb": {40, 19}, "append": {25, 13}, "open": {59, 23}, "delete": {3, 1}, "policy": {3, 1}}

// TestEveryCut cuts each stage's process at every effect, in each way, until a run
// ends uncut.
//
// Spec D2: Each duty has a marker that arms it, steps, what it arms next, and converges when it is
// run again after a crash
// Spec ND1, ND2, ND3, R66, ST5.
func TestEveryCut(t *testing.T) {
	tier.Computing(t)
	strikeEverywhere(t, stages, least, cuts)
}

// TestEveryError answers each effect of each stage's process badly, in each way,
// until a run has no such effect.
//
// Spec C5, D2, ND1, ND2, ND3, R66, ST5.
func TestEveryError(t *testing.T) {
	tier.Computing(t)
	strikeEverywhere(t, stages, least, answers)
}

// A cluster that was never upgraded still leads streams by leases.
func TestEveryFaultInFormat1(t *testing.T) {
	tier.Computing(t)
	var old []stage
	for _, d := range stages {
		if _, differs := leastInFormat1[d.name]; differs {
			d.scene += " format=1"
			old = append(old, d)
		}
	}
	strikeEverywhere(t, old, leastInFormat1, slices.Concat(cuts, answers))
}

// strikeEverywhere strikes at every effect. What was struck is run again, and everything comes
// to rest.
func strikeEverywhere(t *testing.T, stages []stage, least map[string][2]int, ways []way) {
	for _, d := range stages {
		want, known := least[d.name]
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			base := d.playSetup(t)
			effects, changes := d.countEffects(t, base.Fork())
			if !known || effects < want[0] || changes < want[1] {
				t.Errorf("an undisturbed run has %d effects and %d changes: there were %d and %d", effects, changes, want[0], want[1])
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

// leastPairs is how many pairs there are at least, with a twentieth of play: of cuts,
// of an error and a cut, of errors.
var leastPairs = map[string][3]int{
	"teardown":                 {108, 200, 1170},
	"teardown-gated-and-final": {188, 200, 1010},
	"settle":                   {3290, 2510, 10030},
	"settle-again":             {4970, 6070, 10310},
	"retention":                {108, 190, 870},
	"reap":                     {280, 380, 1975},
	"trimcheck":                {780, 990, 2710},
	"denorm":                   {4900, 4370, 14190},
	"gc":                       {1560, 1680, 3740},
	"orphan-first-look":        {1080, 1460, 5250},
	"orphan-second-look":       {280, 360, 2580},
	"denorm-residue":           {1280, 1200, 5830},
	"denorm-lost":              {7170, 6560, 21910},
	"accept":                   {24, 48, 112},
	"create":                   {12, 20, 102},
	"delete":                   {12, 20, 100},
	"policy":                   {12, 20, 100},
	"trim":                     {12, 20, 162},
	"absorb":                   {8150, 10390, 40610},
	"append":                   {5760, 2470, 7820},
	"open":                     {8470, 6080, 30460},
	"decommission-settles":     {1000, 800, 3380},
	"decommission-ripens":      {1450, 1500, 4470},
	"decommission-reaps":       {108, 112, 1460},
	"decommission-ends":        {12, 20, 420},
}
