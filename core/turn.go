package core

// Effect is an operation that a machine asks for, with the path of its call.
type Effect struct {
	Path Path
	Op   Op
}

// Event is the reply to the effect with the same path.
type Event struct {
	Path  Path
	Reply Reply
}

// Exchange is what a host and a machine hand to each other in a turn. A host keeps one
// Exchange and uses it for every turn; Effects and Notes are valid until the next.
type Exchange struct {
	Now     Ms // the process's clock
	Event   Event
	Effects []Effect // unordered
	Notes   []Note
	// Number, if the host sets it, gives the steps that machines tell a number. The
	// number of the step that emitted an effect is in Steps, at the effect's index in
	// Effects; 0 if no step was told. A simulator learns so at which crash point an effect
	// stands. No machine can see either field.
	Number func(step any) uint32
	Steps  []uint32
	// Reasons are what machines have explained in this turn, if the host sets Number.
	Reasons []Reason
	told    []any // the steps that were told in this turn: few of them send an effect and need a number
	has     bool
}

// Reason says why a machine gives up its work.
type Reason struct {
	Path Path
	Step uint32 // see Exchange.Number
	Text string
}

// Turn is one call of Step: the time and at most one event come in, effects go out. A
// machine hands the turn to a branch with Branch. The event is visible only on the branch
// that it is addressed to.
type Turn struct {
	*Exchange
	at   Path
	mine bool   // the event is addressed at or below here
	step uint32 // the step that the turn stands at is told[step-1]; 0: none was told
}

// PassedSteps returns the numbers of all steps that machines have told in this turn. It is for hosts that set Number.
func (x *Exchange) PassedSteps() (numbers []uint32) {
	for _, step := range x.told {
		numbers = append(numbers, x.Number(step))
	}
	return numbers
}

// Start begins the first turn of a machine: no event.
func (x *Exchange) Start() Turn {
	x.has, x.Effects, x.Steps, x.told, x.Notes = false, x.Effects[:0], x.Steps[:0], x.told[:0], x.Notes[:0]
	x.Reasons = x.Reasons[:0]
	return Turn{Exchange: x}
}

// Deliver begins a turn that brings one event.
func (x *Exchange) Deliver(at Path, r Reply) Turn {
	x.Event = Event{at, r}
	x.has, x.Effects, x.Steps, x.told, x.Notes = true, x.Effects[:0], x.Steps[:0], x.told[:0], x.Notes[:0]
	x.Reasons = x.Reasons[:0]
	return Turn{Exchange: x, mine: true}
}

// Consumed reports whether a call took the turn's event. If not, the machine is broken:
// it dropped a branch while an effect was in flight.
func (x *Exchange) Consumed() bool { return !x.has }

// Branch is the turn for branch s. Branches with effects in flight at the same time must have
// different slots.
func (t Turn) Branch(s Branch) Turn {
	d := t.at.Len()
	t.mine = t.mine && t.has && t.Event.Path.Len() > d && t.Event.Path.Branch(d) == s
	t.at = t.at.Then(s)
	return t
}

// Addressed is the branch that the turn's event is for, if it is for one below the turn's
// path. All that machines in other branches can do is in flight already, so a root of many
// machines may spare them the step. It must ask first: whoever takes the event removes it.
func (t *Turn) Addressed() (Branch, bool) {
	d := t.at.Len()
	if t.mine && t.has && t.Event.Path.Len() > d {
		return t.Event.Path.Branch(d), true
	}
	return 0, false
}

// Path is the path of the machine that the turn was handed to.
func (t Turn) Path() Path { return t.at }

// AtStep tells a turn which step its machine stands at, and returns the step. Every
// machine begins its switch with it:
//
//	switch core.AtStep(&t, d.step) {
//
// The name of a crash point is the step that was told last. A turn is handed down by
// value: what a machine calls belongs to the machine's step unless it tells a step of
// its own, and the caller's turn keeps the caller's step.
func AtStep[S ~uint8](t *Turn, step S) S {
	if t.Number != nil {
		t.told = append(t.told, step)
		t.step = uint32(len(t.told))
	}
	return step
}

// Note counts something that happened, for metrics and coverage. Notes are no part of a
// machine's state.
func (t Turn) Note(k NoteKind, n int64) { t.Exchange.Notes = append(t.Exchange.Notes, Note{k, n, ""}) }

// NoteOf is Note with a key, for logs.
func (t Turn) NoteOf(k NoteKind, n int64, key string) {
	t.Exchange.Notes = append(t.Exchange.Notes, Note{k, n, key})
}

// Explain says why the machine gives up its work, for the story of a simulated run. A machine calls it unless the
// reason is a failed effect, which the host knows. A reason is no part of a machine's state, and no host acts on it.
func (t Turn) Explain(why string) {
	if t.Number != nil {
		t.Reasons = append(t.Reasons, Reason{t.at, t.numberOf(t.step), why})
	}
}

// Machine is a root machine: a whole process, or one duty that runs alone.
type Machine interface{ Step(Turn) (done bool) }
