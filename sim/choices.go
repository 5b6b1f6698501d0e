package sim

import (
	"nova/core"
	"nova/faults"
)

// Choices decides whatever a run leaves open. The engine asks, and does not know who answers.
// There are three answerers: the tape (tapeChoices), the record of an earlier run, and a recorder,
// which asks another Choices and writes down each answer (both in package record).
//
// Some methods have no answer. They only tell what happens.
type Choices interface {
	// DoNext does the next thing: a client makes a request, an effect moves, or time passes. It
	// returns false if nothing can happen any more.
	DoNext() bool
	// FaultsEndNow reports whether the faulty phase ends now. In any case the phase ends after
	// Config.Effects replies.
	FaultsEndNow() bool
	// FaultsEnded tells that the faulty phase has ended.
	FaultsEnded()

	// ProcessNumber returns the number in the name of a new process, the n-th to start in the run.
	ProcessNumber(p *Proc, n int) int
	// ClockSkew returns how far a new process's clock is ahead of the true time. It returns false
	// if the clock is right.
	ClockSkew(p *Proc) (ahead core.Ms, yes bool)
	// ProcessEnded tells that a process ends. Its effects are still in flight.
	ProcessEnded(p *Proc)
	// RestartAfter reports whether the actor of a process that was cut starts again, and after
	// what time.
	RestartAfter(p *Proc) (after core.Ms, yes bool)

	// EffectSent tells that a process has sent an effect.
	EffectSent(e *Effect)
	// DelayOf returns after what time an effect can land. Mostly the time is 0.
	DelayOf(e *Effect) core.Ms
	// EndWaitEarly returns after what time a wait ends, if it ends early, and otherwise -1. In time
	// it would end after left ms.
	EndWaitEarly(e *Effect, left int) core.Ms
	// EffectMoves tells that an effect is about to move.
	EffectMoves(e *Effect)
	// FaultFor returns the fault that strikes an effect as it lands, or None.
	FaultFor(e *Effect) faults.Kind
	// FaultForReply returns the fault that strikes a wait or a take as its reply is delivered, or
	// None.
	FaultForReply(e *Effect) faults.Kind
	// CutsAtMark reports whether a process is cut because its last turn has counted a note
	// (crashpoint.go). The turn took the reply of e.
	CutsAtMark(p *Proc, e *Effect) bool
	// FaultStrikes tells which fault strikes an effect. Until over is called, all draws from the
	// tape are details of this fault, such as how long it lasts.
	FaultStrikes(k faults.Kind, e *Effect) (over func())
	// AdmittedEarly reports whether a store has admitted a request at the earliest possible time,
	// and not only as the request lands. See Sim.admissionTime.
	AdmittedEarly(e *Effect) bool
	// RepliesAtOnce reports whether the reply of an effect is delivered as soon as the effect has
	// landed, before anything else moves.
	RepliesAtOnce(e *Effect) bool
	// FateOf returns what becomes of a write in flight whose process is cut. Until over is called,
	// all draws from the tape are details of this fate.
	FateOf(e *Effect) (becomes Fate, over func())

	// ClientRequests tells what a client asks for.
	ClientRequests(r *Request)
	// DeletesAfterCut reports whether a client deletes a stream because the star that led it was
	// cut. The tape leaves this to draw, which also fills in the request.
	DeletesAfterCut(p *Proc, r *Request, draw func() bool) bool
	// CutAtEnd reports whether a star is cut, instead of closed, when the faults have ended.
	CutAtEnd(a Actor) bool
}

// Fate is what becomes of a write in flight whose process is cut.
type Fate int64

// The fates.
const (
	NeverLands Fate = iota
	LandsAtOnce
	LandsLater
	fates
)

// tapeChoices are the Choices of a run that is drawn: each choice is the next number of the tape.
type tapeChoices struct {
	*Sim
	preference    preference
	chosenActor   string  // whose effects are preferred (sameActor), or put off (otherActors)
	clientPercent int     // how often a client makes a request before an effect moves
	lowestSkew    core.Ms // how far the slowest clock is ahead of the true time: 0 or less
}

// preference says which effects tend to move before the others. Each run draws one.
type preference uint8

const (
	noPreference preference = iota
	sameActor               // those of the actor whose effect moved last
	otherActors             // those of all actors but one, which falls behind
	newestEffect            // those that were sent last
	oldestEffect            // those that were sent first
	readsFirst              // reads: a write lands long after the reads that led to it
	preferences
)

func newTapeChoices(s *Sim) *tapeChoices {
	d := &tapeChoices{Sim: s}
	d.preference = preference(s.tape.Choose(int(preferences)))
	d.clientPercent = 2 + s.tape.Choose(20)
	d.lowestSkew = -core.Ms(s.tape.Choose(int(s.Dials.Skew) + 1))
	return d
}

// DoNext moves one effect, or, if none can move, lets time go on to the next timer. While faults
// strike, a client may make a request before.
func (d *tapeChoices) DoNext() bool {
	if c, aims := d.clients.(RequestAimer); aims && d.faulty {
		c.MakeAimedRequest(d.Sim)
	}
	if d.faulty && d.clients != nil && d.tape.Choose(100) >= 100-d.clientPercent {
		d.clients.MakeRequest(d.Sim)
	}
	if d.RunTimers(); d.breach != nil {
		return false
	}
	if len(d.movable) == 0 {
		at, ok := d.NextTimer()
		d.PassTimeTo(at)
		return ok
	}
	d.passSomeTime()
	d.MoveEffect(d.chooseEffect())
	return true
}

// passSomeTime lets a little time pass: mostly none, seldom up to 100 ms.
func (d *tapeChoices) passSomeTime() {
	switch r := d.tape.Choose(64); {
	case r == 63:
		d.now += core.Ms(d.tape.Choose(100))
	case r >= 56:
		d.now += core.Ms(r - 55)
	}
}

// chooseEffect returns the effect that moves next.
func (d *tapeChoices) chooseEffect() *Effect {
	n := len(d.movable)
	e := d.movable[d.tape.Choose(n)]
	if d.preference == noPreference || n == 1 {
		return e
	}
	// Three more effects are drawn, and the preferred one of the four moves.
	for range 3 {
		if f := d.movable[d.tape.Choose(n)]; d.prefers(f, e) {
			e = f
		}
	}
	return e
}

// prefers reports whether f rather than e should move.
func (d *tapeChoices) prefers(f, e *Effect) bool {
	switch d.preference {
	case sameActor:
		return f.Proc.Actor.Name() == d.chosenActor && e.Proc.Actor.Name() != d.chosenActor
	case otherActors:
		return f.Proc.Actor.Name() != d.chosenActor && e.Proc.Actor.Name() == d.chosenActor
	case newestEffect:
		return f.Serial > e.Serial
	case oldestEffect:
		return f.Serial < e.Serial
	case readsFirst: // Only while faults strike: later, work would never drain.
		return d.faulty && !f.Op.Mutates() && e.stage == stageSent && e.Op.Mutates()
	}
	return false
}

// EffectMoves chooses the actor whose effects are preferred, or put off, from now on.
func (d *tapeChoices) EffectMoves(e *Effect) {
	switch d.preference {
	case sameActor:
		d.chosenActor = e.Proc.Actor.Name()
	case otherActors:
		if d.chosenActor == "" || d.tape.Choose(256) == 255 {
			d.chosenActor = e.Proc.Actor.Name()
		}
	}
}

// FaultsEndNow returns false: the faulty phase of a drawn run lasts for Config.Effects replies.
func (d *tapeChoices) FaultsEndNow() bool { return false }

// ProcessNumber returns n.
func (d *tapeChoices) ProcessNumber(_ *Proc, n int) int { return n }

// ClockSkew draws whether a process's clock is off, and by how much.
func (d *tapeChoices) ClockSkew(p *Proc) (ahead core.Ms, yes bool) {
	switch {
	case p.timekeeping().OnlyDatesMarkers && d.strikesByChance(faults.Ahead):
		return tenYears, true
	case d.strikesByChance(faults.Skew):
		return d.lowestSkew + d.drawClockLead(), true
	}
	return 0, false
}

// drawClockLead draws how far a clock is ahead of the slowest clock. Half of the time this is 0 or
// all of Dials.Skew, so that two clocks often differ by as much as they may.
func (d *tapeChoices) drawClockLead() core.Ms {
	switch d.tape.Choose(4) {
	case 2:
		return 0
	case 3:
		return d.Dials.Skew
	}
	return core.Ms(d.tape.Choose(int(d.Dials.Skew) + 1))
}

// RestartAfter draws whether an actor starts again, and when: mostly within 20 ms.
func (d *tapeChoices) RestartAfter(*Proc) (after core.Ms, yes bool) {
	if d.strikesByChance(faults.RestartNever) && !d.sparesInLull() {
		d.countFault(faults.RestartNever)
		return 0, false
	}
	after = core.Ms(d.tape.Choose(20))
	if d.strikesByChance(faults.RestartLater) && !d.sparesInLull() {
		d.countFault(faults.RestartLater)
		after = core.Ms(d.tape.Choose(int(2 * d.Dials.RequestLife)))
	}
	return after, true
}

// DelayOf draws after what time an effect can land.
func (d *tapeChoices) DelayOf(e *Effect) core.Ms {
	if held := d.coincide(e); held > 0 {
		return held
	}
	if d.slowStore != "" && e.Op.IsStore() && e.Op.Store == d.slowStore {
		d.countFault(faults.StoreSlow)
		return core.Ms(d.tape.Choose(int(d.Dials.Service)))
	}
	if !d.strikesByChance(faults.Slow) || d.sparesInLull() {
		return 0
	}
	d.countFault(faults.Slow)
	most := d.Dials.RequestLife
	if e.Op.Kind == core.KFetch { // A reader gives up earlier.
		most = d.Dials.Service
	}
	long := core.Ms(d.tape.Choose(int(most)))
	if d.tape.Chance(1, 2) { // The effect lands just before its sender gives it up.
		long = most - 1 - long/8
	}
	return long
}

// EndWaitEarly lets one wait in 32 end early.
func (d *tapeChoices) EndWaitEarly(_ *Effect, left int) core.Ms {
	if left > 1 && d.tape.Chance(1, 32) {
		return core.Ms(d.tape.Choose(left))
	}
	return -1
}

// AdmittedEarly is true for one request in four.
func (d *tapeChoices) AdmittedEarly(*Effect) bool { return d.tape.Chance(1, 4) }

// RepliesAtOnce is true for three effects in four.
func (d *tapeChoices) RepliesAtOnce(*Effect) bool { return d.tape.Choose(4) < 3 }

// FateOf draws one of the three fates.
func (d *tapeChoices) FateOf(*Effect) (Fate, func()) {
	return Fate(d.tape.Choose(int(fates))), func() {}
}

// DeletesAfterCut leaves the choice to the client.
func (d *tapeChoices) DeletesAfterCut(_ *Proc, _ *Request, draw func() bool) bool { return draw() }

// CutAtEnd is true for one star in three.
func (d *tapeChoices) CutAtEnd(Actor) bool { return d.tape.Choose(3) == 2 }

// What only tells does nothing here.

func (d *tapeChoices) FaultStrikes(faults.Kind, *Effect) func() { return func() {} }

func (d *tapeChoices) FaultsEnded() {}

func (d *tapeChoices) ProcessEnded(*Proc) {}

func (d *tapeChoices) EffectSent(*Effect) {}

func (d *tapeChoices) ClientRequests(*Request) {}
