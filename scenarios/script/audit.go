package script

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim/checks"
)

// drainOf makes a root machine that drains one queue: in one pass, or for ever.
func drainOf(q keys.Queue, forever bool) func(e *core.Env) core.Machine {
	return func(e *core.Env) core.Machine { return &drain{env: e, queue: q, forever: forever} }
}

type drain struct {
	env     *core.Env
	queue   keys.Queue
	forever bool
	drains  duty.Drains
}

// Step steps the drain.
func (d *drain) Step(t core.Turn) bool {
	if d.forever {
		d.drains.Step(t, d.env, d.queue)
		return false
	}
	return d.drains.Pass(t, d.env, d.queue)
}

func queueOf(name string) (keys.Queue, error) {
	for q := range keys.Queue(keys.Queues) {
		if q.String() == name {
			return q, nil
		}
	}
	return 0, fmt.Errorf("no queue %q", name)
}

// startPass starts one pass of a duty's drain. Nothing of it lands yet.
func (s *Script) startPass(q keys.Queue, name string, skew core.Ms) (*proc, error) {
	if name == "" {
		name = q.String()
	}
	return s.start(name, skew, drainOf(q, false))
}

// drain runs a duty's drain until it waits: one pass, and then the look for markers that are
// dated too far ahead.
func (s *Script) drain(q keys.Queue, name string, skew core.Ms, rs []*rule) error {
	if name == "" {
		name = q.String()
	}
	p, err := s.start(name, skew, drainOf(q, true))
	if err != nil {
		return err
	}
	s.run(rs, p)
	s.reportEnd(p, rs)
	if !p.ended {
		s.endProcess(p, false)
		s.printf("%s waits, and is stopped", p.name)
	}
	return nil
}

// reportEnd prints how far a process has come, and fails if a rule has not struck.
func (s *Script) reportEnd(p *proc, rs []*rule) {
	if p.ended && !p.cut && p.done != nil {
		s.printf("%s: %s", p.name, p.done())
	}
	p.done = nil
	s.printNotes(p)
	s.requireStrikes(rs)
}

// requireStrikes fails if a rule has not struck.
func (s *Script) requireStrikes(rs []*rule) {
	for _, r := range rs {
		if r.struck == 0 {
			s.fail("the rule %q has not struck", r.text)
		}
	}
}

// printWhereItStands prints how a pass has ended, or which effects it has in flight.
func (s *Script) printWhereItStands(p *proc) {
	switch {
	case p.cut:
		s.printf("%s is cut", p.name)
	case p.ended:
		s.printf("%s is through", p.name)
	case p.asleep:
	default:
		for _, e := range p.pend {
			s.printf("%s: %s", p.name, s.opText(&e.op))
		}
	}
}

// countNote counts what a machine has noted.
func (s *Script) countNote(p *proc, n core.Note) {
	switch n.Kind {
	case core.NoteBacklog, core.NoteOldest:
		p.levels = append(p.levels, n)
	case core.NoteLost, core.NoteDutyParked, core.NoteForeign, core.NoteFarAhead, core.NoteStraySched:
		s.printf("%s: %s: %s", p.name, n.Kind, s.name(n.Key))
	default:
		p.notes[n.Kind] += n.N
	}
}

// printNotes prints what a process has counted since the last call.
func (s *Script) printNotes(p *proc) {
	var out []string
	for k := range core.NoteKinds {
		if n := p.notes[k]; n != 0 {
			out = append(out, fmt.Sprintf("%s=%d", k, n))
		}
	}
	for _, n := range p.levels {
		if n.Kind == core.NoteBacklog && n.N > 0 {
			out = append(out, fmt.Sprintf("backlog=%d", n.N))
		}
		if n.Kind == core.NoteOldest && n.N > 0 {
			out = append(out, "oldest="+span(core.Ms(n.N)))
		}
	}
	clear(p.notes)
	p.levels = nil
	if len(out) > 0 {
		s.printf("%s counts %s", p.name, strings.Join(out, " "))
	}
}

// dutyOrder is the order in which a round runs the duties.
var dutyOrder = []keys.Queue{keys.Settle, keys.Denorm, keys.Teardown, keys.Retention, keys.Reap, keys.GC, keys.TrimCheck, keys.Orphan}

// runRound runs one pass of each duty.
func (s *Script) runRound() { s.runPasses(func(keys.Queue) bool { return true }) }

// hasMarkers reports whether a queue has any row.
func (s *Script) hasMarkers(q keys.Queue) (found bool) {
	for _, prefix := range [...]string{"due/" + q.String(), "sched/" + q.String()} {
		s.W.Meta.Range(prefix, keys.PrefixEnd(prefix), func(core.Row) bool {
			found = true
			return false
		})
	}
	return found
}

// runPasses runs one pass of each duty that is wanted when its turn comes.
func (s *Script) runPasses(wanted func(keys.Queue) bool) {
	for _, q := range dutyOrder {
		if !wanted(q) {
			continue
		}
		p, err := s.startPass(q, "", 0)
		if err != nil {
			s.fail("%w", err)
			return
		}
		s.run(nil, p)
	}
}

// converge runs rounds, and lets time go on to the next date, until nothing is left but clocks.
func (s *Script) converge() error {
	s.brief = true
	defer func() { s.brief = false }()
	const most = 500
	for range most {
		if s.runPasses(s.hasMarkers); s.err != nil {
			return nil
		}
		left := law.JudgeAtRest(checks.Snapshot(s.W), &s.Dials)
		if len(left) == 0 && len(s.lates) == 0 {
			s.printf("at rest")
			return nil
		}
		at, ripe := s.nextDue()
		if ripe {
			at = s.now + s.Dials.PollEvery // it stands for somebody's sake: a lease that ends, say
		}
		if at == 0 {
			return fmt.Errorf("nothing is due any more, and %s", left[0])
		}
		s.passTo(max(at, s.now+1))
	}
	return fmt.Errorf("%d rounds, and %s", most, law.JudgeAtRest(checks.Snapshot(s.W), &s.Dials))
}

// nextDue returns when the next marker is due, or 0 if none will be. If a marker is due
// already, ripe is true.
func (s *Script) nextDue() (at core.Ms, ripe bool) {
	for i := range s.W.Meta.Len() {
		r := s.W.Meta.Row(i)
		d, err := keys.ParseDue(r.Key)
		if err != nil || d.Queue.Scheduled() && !d.Sched {
			continue
		}
		t := d.At
		switch d.Queue {
		case keys.Orphan:
			t += s.Dials.OrphanGrace
		case keys.GC:
			m, _ := format.DecodeReapMarker(r.Val)
			t = m.NotBefore
		}
		if ripe = ripe || t <= s.now; at == 0 || t < at {
			at = t
		}
	}
	for _, l := range s.lates {
		if at == 0 || l.at < at {
			at = l.at
		}
	}
	return at, ripe
}

// runStill runs more rounds, one a minute. Nothing may be written but clocks.
func (s *Script) runStill(passes int) error {
	was := checks.Snapshot(s.W)
	s.brief = true
	defer func() { s.brief = false }()
	for range passes {
		s.passTo(s.now + 60_000)
		if s.runRound(); s.err != nil {
			return nil
		}
	}
	if bad := law.JudgeUnchanged(was, checks.Snapshot(s.W)); len(bad) > 0 {
		return fmt.Errorf("%d passes, and %s", passes, bad[0])
	}
	s.printf("%d passes of each duty write nothing but clocks", passes)
	return nil
}

// findLiving returns the living processes of these names.
func (s *Script) findLiving(names []string) (ps []*proc, err error) {
	for _, n := range names {
		p := s.procs[n]
		if p == nil || p.ended {
			return nil, fmt.Errorf("%s does not run", n)
		}
		if slices.Contains(ps, p) {
			return nil, fmt.Errorf("%s twice", n)
		}
		ps = append(ps, p)
	}
	if len(ps) == 0 {
		return nil, fmt.Errorf("who?")
	}
	return ps, nil
}

// wake lets processes go on that a rule has paused.
func (s *Script) wake(names []string, rs []*rule) error {
	ps, err := s.findLiving(names)
	if err != nil {
		return err
	}
	for _, p := range ps {
		p.asleep = false
		for _, e := range p.pend {
			e.held = false
		}
	}
	s.run(rs, ps...)
	s.passTo(s.now) // waits that were over long ago
	for _, p := range ps {
		s.reportEnd(p, nil)
		s.printWhereItStands(p)
	}
	s.requireStrikes(rs)
	return nil
}

// kill ends a process where it stands.
func (s *Script) kill(name string, landing bool) error {
	ps, err := s.findLiving([]string{name})
	if err != nil {
		return err
	}
	p := ps[0]
	flying := slices.Clone(p.pend)
	slices.SortFunc(flying, func(a, b *pending) int {
		if a.at.Less(b.at) {
			return -1
		}
		return 1
	})
	for _, e := range flying {
		if !e.op.Mutates() {
			continue
		}
		if landing {
			s.land(e, ", and nobody takes the reply")
		} else {
			s.printEffect(e, "never lands")
		}
	}
	s.endProcess(p, true)
	s.printWhereItStands(p)
	return nil
}

// expireSession ends the session of a living process.
func (s *Script) expireSession(name string) error {
	ps, err := s.findLiving([]string{name})
	if err != nil {
		return err
	}
	s.W.Revoke(ps[0].session)
	s.printf("the session of %s ends%s", name, s.rowsGone())
	s.judged()
	s.session(ps[0])
	return nil
}
