package script

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
)

var night = flag.Int("night", int(time.Now().UTC().Weekday()), "which seventh of the pairs TestPairsOfTheNight plays, from 0")

// share is how many pairs of a stage each push plays.
const share = 24

// nights is how many nights play all pairs between them.
const nights = 7

// pairing is a kind of pairs: the ways of both faults, and the effects that they may hit.
type pairing struct {
	name            string
	firsts, seconds []way
	at              func(op *core.Op) bool
}

var (
	twoCuts     = pairing{"pairs of cuts", cuts, cuts[:4], changing}
	errorAndCut = pairing{"pairs of an error and a cut", answers, cuts[:4], changing}
	twoErrors   = pairing{"pairs of errors", answers, answers, every}
)

func ofAPush(all []pair) []pair { return spread(all, share) }

func TestPairsOfTheNight(t *testing.T) {
	tier.Soak(t)
	t.Logf("-night %d plays these pairs again", *night)
	ofTheNight := func(all []pair) (some []pair) {
		for i := *night % nights; i < len(all); i += nights {
			some = append(some, all[i])
		}
		if testing.Short() {
			return ofAPush(some)
		}
		return some
	}
	for _, kind := range []pairing{twoCuts, errorAndCut, twoErrors} {
		t.Run(kind.name, func(t *testing.T) { strikeTwice(t, kind, ofTheNight) })
	}
}

// TestEveryPairOfCuts cuts a run at a change, and the next run at a change, in each way.
//
// Spec D2, GC10, OR8, R66, RT13, SR26, ST18, TC11, TD14.
func TestEveryPairOfCuts(t *testing.T) {
	tier.Computing(t)
	strikeTwice(t, twoCuts, ofAPush)
}

// TestEveryErrorAndCut answers an effect badly, and cuts what comes of it: the same run
// at any change after that one, or else the next run.
//
// Spec D2, ND1, ND3, R66, ST5.
func TestEveryErrorAndCut(t *testing.T) {
	tier.Computing(t)
	strikeTwice(t, errorAndCut, ofAPush)
}

// TestEveryPairOfErrors answers an effect badly, and then another.
func TestEveryPairOfErrors(t *testing.T) {
	tier.Computing(t)
	strikeTwice(t, twoErrors, ofAPush)
}

// changing: to cut before or after a read is to cut before the next change.
func changing(op *core.Op) bool { return op.Mutates() }

// pair is two strikes: the k-th effect of a run, and the j-th of what comes then that
// fits.
type pair struct {
	first  *way
	k      int
	second *way
	j      int
}

func (p *pair) String() string {
	return fmt.Sprintf("%s at effect %d, %s at %d of those that follow", p.first.name, p.k, p.second.name, p.j)
}

// strikeTwice strikes twice; then everything must come to rest, as after one strike.
func strikeTwice(t *testing.T, kind pairing, choose func([]pair) []pair) {
	for i := range stages {
		d := &stages[i]
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			base := d.playSetup(t)
			all := d.pairs(t, base, kind.firsts, kind.seconds, kind.at)
			checkCount(t, d.name+": "+kind.name, len(all))
			if *rewrite {
				return
			}
			ran := choose(all)
			for i := range ran {
				if err := d.strikeTwice(t, base.Fork(), &ran[i], kind.at); err != nil {
					t.Fatalf("%s: %v", &ran[i], err)
				}
			}
			t.Logf("%s: %d of %d pairs", d.name, len(ran), len(all))
		})
	}
}

// spread takes n of the pairs, far from each other.
func spread(all []pair, n int) (some []pair) {
	if len(all) <= n {
		return all
	}
	step := len(all)*618/1000 | 1
	for gcd(step, len(all)) != 1 {
		step += 2
	}
	for i := range n {
		some = append(some, all[i*step%len(all)])
	}
	return some
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// pairs lists the pairs of a stage.
func (d *stage) pairs(t *testing.T, base *Script, firsts, seconds []way, at func(op *core.Op) bool) (all []pair) {
	for i := range firsts {
		for k := 0; ; k++ {
			f := base.Fork()
			y := d.play(t, f, "y")
			e := y.playToEffect(k, at)
			if e == nil {
				break
			}
			if !firsts[i].fits(&e.op) {
				continue
			}
			y.strike(e, &firsts[i])
			n := make([]int, len(seconds))
			c := &course{t: t, play: y}
			for e := c.next(); e != nil; e = c.next() {
				for w := range seconds {
					if at(&e.op) && seconds[w].fits(&e.op) {
						n[w]++
					}
				}
				f.deliver(e, f.land(e, ""))
			}
			if f.err != nil {
				t.Fatalf("%s at effect %d: %v", firsts[i].name, k, f.err)
			}
			for w := range seconds {
				for j := range n[w] {
					all = append(all, pair{&firsts[i], k, &seconds[w], j})
				}
			}
		}
	}
	return slices.Clip(all)
}

// course is what comes after a strike: the rest of the run, and another run.
type course struct {
	t     *testing.T
	play  *play
	again bool
}

func (c *course) next() *pending {
	e := c.play.nextEffect()
	if s := c.play.s; e == nil && !c.again && s.err == nil {
		c.again = true
		s.passTo(s.now + again)
		c.play = c.play.d.play(c.t, s, "z")
		e = c.play.nextEffect()
	}
	return e
}

// strikeTwice plays a pair.
func (d *stage) strikeTwice(t *testing.T, f *Script, p *pair, at func(op *core.Op) bool) error {
	y := d.play(t, f, "y")
	y.strike(y.playToEffect(p.k, at), p.first)
	c := &course{t: t, play: y}
	j := p.j
	for e := c.next(); ; e = c.next() {
		if e == nil {
			return fmt.Errorf("it is not struck again: %w", f.err)
		}
		if !at(&e.op) || !p.second.fits(&e.op) {
			f.deliver(e, f.land(e, ""))
			continue
		}
		if j == 0 {
			c.play.strike(e, p.second)
			break
		}
		j--
		f.deliver(e, f.land(e, ""))
	}
	for e := c.next(); e != nil; e = c.next() {
		f.deliver(e, f.land(e, ""))
	}
	return d.checkAtRest(f)
}
