package replay

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/plain"
	"nova/core/transcript"
	"nova/faults/boundaries"
)

// Divergence is the first turn in which a machine did not do what was recorded.
type Divergence struct {
	Position
	Machine string
	Serial  uint64 // number of the turn in the journal; 0: between two turns
	N       uint64 // number of the turn in the machine's life
	Now     core.Ms
	Event   string // what the turn brought
	What    string
	Want    []string // effects that were recorded and not emitted
	Got     []string // effects that were emitted and not recorded
	State   string   // of the machine after the turn
}

// player steps the machines of a journal.
type player struct {
	options    Options
	machines   map[uint64]*rootMachine               // by their numbers, until they end
	beginOrder []uint64                              // numbers of the machines, in the order in which they began
	unwanted   map[uint64]bool                       // machines that the options exclude
	known      *knowledge                            // what the journal tells of the world; nil if nobody asks
	processes  map[string]bool                       // that have a machine in the journal
	afterTurn  func(serial uint64, x *core.Exchange) // gets each turn that has not diverged, with its steps; may be nil
	result     Result
	continuity
}

func newPlayer(o Options) *player {
	p := &player{options: o, machines: map[uint64]*rootMachine{}, unwanted: map[uint64]bool{}, processes: map[string]bool{}}
	p.continuity.result = &p.result
	return p
}

// playRecord plays one record. It returns a divergence, or an error if the record cannot be
// played.
func (p *player) playRecord(pos Position, r *transcript.Record) (*Divergence, error) {
	switch r.Kind {
	case transcript.KSegment:
		p.beginSegment(pos, &r.Segment)
	case transcript.KBegin:
		p.noteMachine(&r.Begin)
		return nil, p.beginMachine(r.Begin)
	case transcript.KState:
		p.noteMachine(&r.State.Begin)
		return p.playState(pos, &r.State)
	case transcript.KTurn:
		p.noteWriter(r.Turn.Root)
		return p.playTurn(pos, &r.Turn), nil
	case transcript.KGap:
		p.followGap(r.Gap.Dropped)
		p.result.Gaps++
		p.result.Dropped += r.Gap.Dropped
	case transcript.KEnd:
		p.noteWriter(r.End.Root)
		p.endMachine(&r.End)
	}
	return nil, nil
}

// noteMachine notes the process of a machine, wanted or not.
func (p *player) noteMachine(b *transcript.Begin) {
	if !p.processes[b.Env.Process] {
		p.processes[b.Env.Process] = true
		p.result.Processes = append(p.result.Processes, b.Env.Process)
	}
	p.noteWriter(b.Root)
}

// noteWriter notes which machine a record is about. Only one process at a time writes to a
// journal. So when the first record of another process comes, the process before has ended,
// and machines of it that have not ended were killed.
func (p *player) noteWriter(root uint64) {
	if !p.followProcess(root) {
		return
	}
	killed := 0
	for n, c := range p.machines {
		if writerOf(n) >= p.writerSegment {
			continue
		}
		killed++
		if p.known != nil {
			p.known.machineEnded(c)
		}
		delete(p.machines, n)
	}
	if killed > 0 {
		p.result.Killed = append(p.result.Killed, KilledProcess{NextSegment: p.name, LastTurn: p.lastTurn, Machines: killed})
	}
}

func (p *player) beginSegment(pos Position, s *transcript.Segment) {
	p.continuity.followSegment(pos, s)
	p.result.Segments++
	by := s.Go
	if s.Commit != "" {
		by = s.Commit + ", " + s.Go
	}
	if !slices.Contains(p.result.Builds, by) {
		p.result.Builds = append(p.result.Builds, by)
	}
}

// isWanted reports whether the options ask for a machine.
func (p *player) isWanted(b *transcript.Begin) bool {
	n := p.options.Process
	return n == "" || n == b.Name || n == b.Env.Process || n == b.Role.String() || strings.HasPrefix(b.Env.Process, n+"-")
}

func (p *player) beginMachine(b transcript.Begin) error {
	if !p.isWanted(&b) {
		p.unwanted[b.Root] = true
		return nil
	}
	if p.options.Change != nil {
		p.options.Change(&b)
	}
	c := &rootMachine{begin: b, pending: map[core.Path]sentEffect{}}
	var err error
	if c.machine, err = c.begin.Boot(); err != nil {
		return err
	}
	if p.machines[b.Root] == nil {
		p.result.Machines++
		p.beginOrder = append(p.beginOrder, b.Root)
	}
	p.machines[b.Root] = c
	return nil
}

// playState compares a machine's state with the recorded one. If the machine has not had all of
// its turns, it takes the recorded state instead.
func (p *player) playState(pos Position, s *transcript.State) (*Divergence, error) {
	if !p.isWanted(&s.Begin) {
		p.unwanted[s.Begin.Root] = true
		return nil, nil
	}
	c := p.machines[s.Begin.Root]
	if c != nil && !c.turnsMissing && c.turns == s.N {
		if s.Shape != plain.Shape(c.machine.State()) {
			return nil, nil // the machines of the other build have other types: the states cannot be compared
		}
		if p.result.States++; s.Bytes == string(plain.Append(nil, c.machine.State())) {
			return nil, nil
		}
		d := p.newDivergence(pos, c, &transcript.Turn{N: s.N, Now: s.Now}, "its state differs from the recorded one")
		d.Event = "none: the state is compared between two turns"
		if was, err := c.begin.Boot(); err == nil && plain.Decode(s.Bytes, was.State()) == nil {
			d.Want = []string{plain.Print(was.State())}
			d.Got = []string{d.State}
		}
		return d, nil
	}
	if err := p.beginMachine(s.Begin); err != nil {
		return nil, err
	}
	c = p.machines[s.Begin.Root]
	if s.Shape != plain.Shape(c.machine.State()) {
		// Without a readable state, the machine can be replayed only from its beginning.
		p.result.ForeignStates++
		c.turnsMissing = true
		return nil, nil
	}
	if err := plain.Decode(s.Bytes, c.machine.State()); err != nil {
		return nil, fmt.Errorf("%s: the state of %s: %w", pos, &c.begin, err)
	}
	c.turns, c.lastTime = s.N, s.Now
	for _, e := range s.Pending {
		c.pending[e.Path] = sentEffect{e.Op, 0}
		if p.known != nil {
			p.known.noteSent(&c.begin, &e, 0)
		}
	}
	return nil, nil
}

// playTurn steps a machine through a recorded turn, and compares the effects.
func (p *player) playTurn(pos Position, t *transcript.Turn) *Divergence {
	if p.unwanted[t.Root] {
		return nil
	}
	c := p.machines[t.Root]
	if c == nil || c.turnsMissing || c.turns+1 != t.N {
		if c != nil {
			c.turnsMissing = true
		}
		p.result.SkippedTurns++
		return nil
	}
	c.turns, c.lastTime = t.N, t.Now
	p.result.extendTo(t.Now)
	p.result.Turns++
	p.result.Effects += len(t.Out)
	if c.strayReply {
		return p.newDivergence(pos, c, t, "the journal has another turn, but the last reply found no call in the machine")
	}
	if c.pending == nil {
		return p.newDivergence(pos, c, t, "the journal has another turn, but the machine had ended")
	}
	if p.afterTurn != nil {
		c.exchange.Number = boundaries.StepNumber
	}
	panicText, done := c.step(t)
	what := c.difference(t, panicText, done)
	c.noteTurn(t, p.known)
	if what != "" {
		d := p.newDivergence(pos, c, t, what)
		d.Want, d.Got = effectDifference(t.Out, c.exchange.Effects)
		return d
	}
	if p.afterTurn != nil {
		p.afterTurn(t.Serial, &c.exchange)
	}
	if panicText != "" {
		c.pending = nil
		p.result.Failures = append(p.result.Failures, fmt.Sprintf("turn %d of %s: %s", t.Serial, &c.begin, panicText))
	}
	c.strayReply = !c.exchange.Consumed()
	return nil
}

func (p *player) endMachine(e *transcript.End) {
	c := p.machines[e.Root]
	if c == nil {
		return
	}
	if c.strayReply {
		p.result.Failures = append(p.result.Failures, fmt.Sprintf("%s broke its contract in turn %d of its life: %s", &c.begin, c.turns, e.Why))
	}
	if p.known != nil {
		p.known.machineEnded(c)
	}
	delete(p.machines, e.Root)
}

func (p *player) newDivergence(pos Position, c *rootMachine, t *transcript.Turn, what string) *Divergence {
	d := &Divergence{Position: pos, Machine: c.begin.String(), Serial: t.Serial, N: t.N, Now: t.Now, What: what, State: plain.Print(c.machine.State())}
	if d.Event = "none: it is the first turn"; !t.First {
		op := "?"
		if e, ok := c.pending[t.At]; ok {
			op = e.op.String()
		}
		d.Event = fmt.Sprintf("%s to %s at %s", &t.Reply, op, t.At)
	}
	return d
}
