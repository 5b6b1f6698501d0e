package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
)

// Million is the rate of what happens at every opportunity.
const Million = 1_000_000

// Plan is the faults of one run. The zero Plan is a run without faults.
type Plan struct {
	// Rate says how often each kind strikes by chance, of a million opportunities. What an
	// opportunity is depends on the kind:
	//
	//	CutBefore, CutAfter, CutSilent, LostReply, Late   a write
	//	CutUpload                                         a part of an upload, or its completion
	//	KeyNotDeleted                                         a delete of an object
	//	DamagedTail                                        a read of a footer or tail
	//	DamagedRow                                        a read of the metastore
	//	RestartLater, RestartNever                        a cut
	//	Skew                                              a start of a process
	//	Ahead                                             a start of a client that deletes, or sets a policy
	//	CutMark                                           a turn that counts a note
	//	all others                                        any effect
	Rate [Kinds]uint32
	// Aims are two places at which the run is told to strike. If both are met at one effect,
	// the first strikes. A zero Aim is no place.
	Aims [2]Aim
	// Tour strikes at a share of all crash points.
	Tour Tour
}

// highestRate is the highest rate that DrawPlan gives a kind on an ordinary day: rare enough for
// work to get done.
var highestRate = [Kinds]uint32{
	CutBefore: 12_000, CutAfter: 12_000, CutSilent: 12_000, CutUpload: 150_000,
	RestartLater: 600_000, RestartNever: 120_000,
	LostReply: 40_000, Dropped: 12_000, Late: 40_000, Refusal: 12_000,
	KeyNotDeleted: 150_000, DamagedTail: 300_000, Slow: 20_000,
	Flaky: 2000, Pause: 2000, LeaseLost: 2000, Skew: 700_000,
	StoreDown: 2000, StoreSlow: 1500, MetaDown: 600, NoSpace: 600,
	CutMark: 20_000, Ahead: 400_000, Jump: 2000, DamagedRow: 2000,
}

// DrawPlan makes the plan of a seed. One run in sixteen has no faults. One in four of the others
// is a storm. In every other run some kinds are switched off, and each other kind has a rate of
// its own: a kind that strikes often hides what another would show, so each needs runs without
// the other. Two runs in three have a tour.
func DrawPlan(seed uint64) (p Plan) {
	r := rand.New(rand.NewPCG(seed, 0x9e3779b97f4a7c15))
	if r.IntN(16) == 0 {
		return p
	}
	if r.IntN(4) == 0 {
		p = drawStorm(r)
		p.Tour = tourOf(seed)
		return p
	}
	p.Tour = tourOf(seed)
	on := 1 + r.IntN(9) // of ten kinds
	for _, k := range AllKinds() {
		if r.IntN(10) < on {
			// The highest rate, or a half, a quarter or an eighth of it.
			p.Rate[k] = max(1, highestRate[k]>>r.IntN(4))
		}
	}
	return p
}

// stormRate is the highest rate of the kinds that a storm can have. On an ordinary day a machine
// seldom fails twice in a row at the same place. But some mistakes need two failures: a marker
// is parked, a store is taken for empty because nobody answers, a request lands after two
// looks at its key.
var stormRate = [Kinds]uint32{
	LostReply: 200_000, Dropped: 150_000, Late: 250_000, Refusal: 100_000,
	DamagedTail: Million, Slow: 300_000, Flaky: 8000, Pause: 6000, LeaseLost: 8000,
	StoreDown: 5000, MetaDown: 2000, DamagedRow: 6000,
}

// drawStorm draws one to three kinds at a storm's rates, and some of the others at ordinary
// rates. Slow and Late are drawn more often than other kinds, because most mistakes are about
// the order in which effects land.
func drawStorm(r *rand.Rand) (p Plan) {
	stormy := []Kind{Slow, Slow, Late}
	for _, k := range AllKinds() {
		if stormRate[k] > 0 {
			stormy = append(stormy, k)
		}
		if r.IntN(10) < 4 {
			p.Rate[k] = max(1, highestRate[k]>>r.IntN(4))
		}
	}
	for range 1 + r.IntN(3) {
		k := stormy[r.IntN(len(stormy))]
		p.Rate[k] = stormRate[k] >> r.IntN(2)
	}
	return p
}

// Has reports whether a kind can strike.
func (p *Plan) Has(k Kind) bool { return p.Rate[k] > 0 }

// Without returns the plan with some kinds switched off.
func (p Plan) Without(ks ...Kind) Plan {
	for _, k := range ks {
		p.Rate[k] = 0
	}
	return p
}

// AddAim adds an aim. It returns false if the plan has no room for another.
func (p *Plan) AddAim(a Aim) bool {
	for i := range p.Aims {
		if p.Aims[i] == (Aim{}) {
			p.Aims[i] = a
			return true
		}
	}
	return false
}

// Aimed reports whether the plan has an aim or a tour.
func (p *Plan) Aimed() bool { return p.Aims != [2]Aim{} || p.Tour != 0 }

// Quiet reports whether nothing strikes by chance.
func (p *Plan) Quiet() bool { return p.Rate == [Kinds]uint32{} }

// String returns the plan in the form that Parse reads: "cut-after=600 late=3000", or "none".
func (p Plan) String() string {
	var parts []string
	for _, k := range AllKinds() {
		if p.Rate[k] > 0 {
			parts = append(parts, k.String()+"="+strconv.FormatUint(uint64(p.Rate[k]), 10))
		}
	}
	for _, a := range p.Aims {
		if a != (Aim{}) {
			parts = append(parts, aimWord+a.String())
		}
	}
	if p.Tour != 0 {
		parts = append(parts, tourWord+strconv.FormatUint(uint64(p.Tour), 10))
	}
	if parts == nil {
		return None.String()
	}
	return strings.Join(parts, " ")
}

// aimWord begins an aim in the text of a plan.
const aimWord = "at="

// ErrPlan is wrapped by every error of Parse and of ParseAim.
var ErrPlan = errors.New("not a fault plan")

// Parse reads a plan as String writes it. A kind without a rate strikes at every opportunity.
func Parse(s string) (p Plan, err error) {
	for word := range strings.FieldsSeq(s) {
		name, num, rated := strings.Cut(word, "=")
		if name == None.String() && !rated {
			continue
		}
		if at, ok := strings.CutPrefix(word, aimWord); ok {
			a, err := ParseAim(at)
			if err == nil && a == (Aim{}) || err == nil && !p.AddAim(a) {
				err = fmt.Errorf("%w: %q is no fault target, or the plan has two already", ErrPlan, word)
			}
			if err != nil {
				return Plan{}, err
			}
			continue
		}
		if n, ok := strings.CutPrefix(word, tourWord); ok {
			if p.Tour, err = parseTour(n); err != nil {
				return Plan{}, err
			}
			continue
		}
		k, ok := kindNamed(name)
		rate := uint64(Million)
		if rated {
			rate, err = strconv.ParseUint(num, 10, 32)
		}
		if !ok || err != nil || rate > Million {
			return Plan{}, fmt.Errorf("%w: %q is not kind=rate with a rate up to %d; the kinds are %v", ErrPlan, word, Million, AllKinds())
		}
		p.Rate[k] = uint32(rate)
	}
	return p, nil
}

func kindNamed(name string) (Kind, bool) {
	for _, k := range AllKinds() {
		if k.String() == name {
			return k, true
		}
	}
	return None, false
}
