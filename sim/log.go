package sim

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/plain"
	"nova/faults"
	"nova/faults/boundaries"
	"nova/sim/world"
)

// LogHeading names the columns of a log, for people.
const LogHeading = `Each line is an event. An effect (a request of a process) first lands, and then its reply arrives.
Its details begin with the branch of the process that sent it, such as 3.0. Numbers in keys are hexadecimal.
  line        ms process        event    details
`

// Logf writes one line of the log: the time, the process, what happened, and details. The process
// may be nil.
func (s *Sim) Logf(p *Proc, what, format string, args ...any) {
	if s.beginLine(what) {
		s.endLine(p, what, fmt.Sprintf(format, args...))
	}
}

// beginLine counts a line of the log, and mixes it into the fingerprint. It reports whether anybody
// reads the line: if not, its text is never made.
func (s *Sim) beginLine(what string) (read bool) {
	s.lines++
	s.addTextToFingerprint(what)
	return s.Log != nil || s.Watch != nil
}

// endLine writes the line that was begun last, and tells the watcher.
func (s *Sim) endLine(p *Proc, what, text string) {
	s.writeLine(p, what, text)
	if s.Watch != nil {
		s.tellWatcher(s.newEvent(p, what, text))
	}
}

// writeLine writes the line that was begun last to Config.Log.
func (s *Sim) writeLine(p *Proc, what, text string) {
	if s.Log == nil {
		return
	}
	name := "-"
	if p != nil {
		name = p.Name
	}
	_, _ = fmt.Fprintf(s.Log, "%6d %9d %-14s %-8s %s\n", s.lines, s.now-s.began, name, what, printable(text))
}

// logGive writes that a process gives an answer to a client.
func (s *Sim) logGive(e *Effect) {
	if !s.beginLine("give") {
		return
	}
	s.writeLine(e.Proc, "give", fmt.Sprintf("%s %s", e.branch(), &e.Op))
	if s.Watch != nil {
		s.tellLanding(e, "give", &core.Reply{})
	}
}

// logLanding writes that an operation has landed, and its reply. What is "land", or "late" if
// nobody gets the reply.
func (s *Sim) logLanding(what string, e *Effect, r *core.Reply) {
	s.addToFingerprint(uint64(e.Op.Kind)<<8 | uint64(r.Outcome))
	if !s.beginLine(what) {
		return
	}
	s.writeLine(e.Proc, what, fmt.Sprintf("%s %s -> %s%s", e.branch(), &e.Op, r, e.inStep()))
	if s.Watch != nil {
		s.tellLanding(e, what, r)
	}
}

// branch returns the effect's path for the log. The branches that run beside a machine are called
// host0, host1, and so on.
func (e *Effect) branch() string {
	path := e.Path.String()
	if !e.OfGate() {
		return path
	}
	return fmt.Sprint("host", e.Path.Branch(0)-GateBranch) + strings.TrimLeft(path, "0123456789")
}

// inStep returns the end of a line that names the step that sent the effect, if that is known.
func (e *Effect) inStep() string {
	if e.step == 0 {
		return ""
	}
	return " in " + boundaries.StepName(e.step)
}

// logFault writes that a fault strikes an effect.
func (s *Sim) logFault(k faults.Kind, e *Effect) {
	s.Count.injected++
	if !s.beginLine("FAULT") {
		return
	}
	s.writeLine(e.Proc, "FAULT", fmt.Sprintf("%s at %s %s%s", k, e.branch(), &e.Op, e.inStep()))
	if s.Watch != nil {
		s.tellWatcher(s.effectEvent(e, "FAULT", k.String()))
	}
}

// logReply writes that a reply is delivered. It returns the event, or nil if nobody watches: the
// caller adds the process's state after the turn.
func (s *Sim) logReply(e *Effect) *Event {
	s.addToFingerprint(e.Serial)
	if !s.beginLine("reply") {
		return nil
	}
	s.writeLine(e.Proc, "reply", fmt.Sprintf("%s %s %s", e.branch(), e.Op.Kind, &e.reply))
	if s.Watch == nil {
		return nil
	}
	event := s.effectEvent(e, "reply", fmt.Sprintf("%s %s", e.Op.Kind, &e.reply))
	event.Step, event.Reply, event.Before = "", new(e.reply), s.processState(e.Proc)
	return s.tellWatcher(event)
}

// StateHolder is a root machine whose state can be shown: the machine that it wraps.
type StateHolder interface{ State() any }

var stageWords = [...]string{stageSent: "has not landed", stageLanded: "has landed", stageWithheld: "its reply is held back", stageWaiting: "waits"}

// logProcesses writes the effects in flight and the state of every process.
func (s *Sim) logProcesses() {
	for _, p := range s.processes {
		for _, e := range p.inFlight {
			s.Logf(p, "pending", "%s %s sent at %d ms, %s", e.branch(), &e.Op, e.sentAt-s.began, stageWords[e.stage])
		}
		if holder, ok := p.root.(StateHolder); ok && s.beginLine("state") {
			s.endLine(p, "state", plain.Print(holder.State()))
		}
	}
}

// addToFingerprint mixes a number, and the time, into the run's fingerprint. The fingerprint has
// the first word of each line of the log, the outcome of each effect that landed, and the serial of
// each reply. Keys and details are left out: runs that differ in these soon differ in the others
// too.
func (s *Sim) addToFingerprint(v uint64) {
	h := s.fingerprint ^ v ^ uint64(s.now)<<32
	h *= 0x9e3779b97f4a7c15
	s.fingerprint = h ^ h>>29
}

func (s *Sim) addTextToFingerprint(what string) {
	v := uint64(len(what))
	for i := range len(what) {
		v = v*131 + uint64(what[i])
	}
	s.addToFingerprint(v)
}

// Event is one thing that happened in a run: a line of the log, as data.
type Event struct {
	Line int     // the number of the line; 0: the log has no such line
	At   core.Ms // since the run began
	Proc string  // the name of the process, or ""
	What string  // as in the log: "land", "reply", "FAULT", "cut", "ask", …
	Text string

	Actor   string         // the name of the process's actor, or ""
	Path    string         // of the effect
	Step    string         // of "land", "late", "give", "FAULT": the step that sent the effect, or ""
	Op      *core.Op       // of "land", "late", "give", "reply", "FAULT"
	Reply   *core.Reply    // of "land", "late", "reply"
	Request *Request       // of "ask"
	Changes []world.Change // that the effect made as it landed

	// Before and After are the process's state before and after its turn, if Config.States is on.
	// Only "reply" has them.
	Before, After string

	SentLine int  // of "land", "late", "give": the last line of the log before the effect was sent
	Broke    bool // of the same: this write or answer broke a law; of "reply": the turn did
	Damaged  bool // of "land": a row of the reply does not decode

	Env       *core.Env // of the process, or nil
	Role      string    // of the process at Path: see Proc.Role
	Met       Cause     // the faults that the effect has met
	Objection string    // of the guard to the effect, if it is the run's first
	Passed    []string  // of "reply" and "panic", and in a trial: the steps that the effect's machines passed in the turn
	Reasons   []Reason  // of "reply", and in a trial: what machines have explained in the turn
	Trial     []*Event  // of "trial", and of a "panic" in one: the effects on the copy of the world
	Callers   []string  // of "panic": the source line and the function of each, the innermost first
}

// Reason is a core.Reason with the names of its path and its step.
type Reason struct{ Path, Step, Text string }

func reasonsOf(x *core.Exchange) (reasons []Reason) {
	for _, r := range x.Reasons {
		reasons = append(reasons, Reason{r.Path.String(), boundaries.StepName(r.Step), printable(r.Text)})
	}
	return reasons
}

// tellWatcher hands an event to Config.Watch, if it is set.
func (s *Sim) tellWatcher(e *Event) *Event {
	if s.Watch == nil {
		return e
	}
	e.At = s.now - s.began
	s.Watch(e)
	return e
}

// newEvent makes the event of the log's last line.
func (s *Sim) newEvent(p *Proc, what, text string) *Event {
	e := &Event{Line: s.lines, What: what, Text: printable(text)}
	if p != nil {
		e.Proc, e.Actor, e.Env = p.Name, p.Actor.Name(), &p.Env
	}
	return e
}

// effectEvent is newEvent for a line about an effect.
func (s *Sim) effectEvent(of *Effect, what, text string) *Event {
	e := s.newEvent(of.Proc, what, text)
	e.Path, e.Op, e.Step, e.Role = of.Path.String(), new(of.Op), boundaries.StepName(of.step), of.Proc.Role(of.Path)
	for _, seen := range of.met {
		e.Met |= seen.record.Cause
	}
	return e
}

// passedSteps names the steps of the last turn, also those that leave their effects to another machine.
func passedSteps(x *core.Exchange) []string { return stepNames(x.PassedSteps()) }

func stepNames(steps []uint32) (names []string) {
	for _, step := range steps {
		names = append(names, boundaries.StepName(step))
	}
	return names
}

// tellChanges keeps what an operation has changed, for the event of its landing. Changes that no
// operation has made have an event of their own.
func (s *Sim) tellChanges(op *core.Op) {
	if s.Watch == nil {
		return
	}
	if op == nil {
		s.tellWatcher(&Event{What: "gone", Text: "by no process", Changes: append([]world.Change(nil), s.World.Changes...)})
		return
	}
	s.landedChanges = append(s.landedChanges, s.World.Changes...)
}

// tellLanding tells the watcher that an operation has landed, and what it has changed.
func (s *Sim) tellLanding(landed *Effect, what string, r *core.Reply) {
	e := s.effectEvent(landed, what, fmt.Sprintf("%s -> %s", &landed.Op, r))
	e.Reply, e.Changes, landed.told = new(*r), s.landedChanges, e
	if s.objection != nil && s.objection.effect == landed {
		e.Objection = s.objection.reason
	}
	e.SentLine, e.Broke = landed.sentLine, landed == s.culprit
	e.Damaged = r.Val == undecodable || slices.ContainsFunc(r.Rows, func(row core.Row) bool { return row.Val == undecodable })
	s.landedChanges = nil
	s.lastLanding = s.tellWatcher(e)
}

// processState returns the state of a process as text, or "" if nobody asked for states.
func (s *Sim) processState(p *Proc) string {
	if s.Watch == nil || s.States == nil || !*s.States || p.root == nil {
		return ""
	}
	if st, ok := p.root.(StateHolder); ok {
		return plain.Print(st.State())
	}
	return ""
}

// printable escapes the control characters in the bounds of scans.
var printable = strings.NewReplacer("\x00", `\x00`, "\x7f", `\x7f`).Replace
