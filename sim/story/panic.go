package story

import (
	"cmp"
	"slices"

	"nova/core/law"
	"nova/sim"
)

// mostCallers bounds the callers of a panic that a story lists.
const mostCallers = 16

// tellPanic tells the story of a panic, after the events before it. The story has only what the job that has
// panicked has read and met, because the message names no object by which other events could matter.
func tellPanic(all []*sim.Event, panicked *sim.Event, b *law.Breach) *Story {
	s := &Story{Breach: b, BrokenAt: panicked.At, panic: panicked}
	switch {
	case panicked.Trial != nil:
		all = panicked.Trial
		s.lead.effects = slices.Clone(all)
		s.Job = slices.DeleteFunc(slices.Clone(all), func(e *sim.Event) bool { return !e.Op.Mutates() })
	case panicked.Path != "":
		all = all[:lastIndex(all, func(e *sim.Event) bool { return e.Broke })+1]
		s.followJob(all, byEffect)
	}
	add := func(i int, t *Event) {
		if !slices.ContainsFunc(s.Events, func(known Event) bool { return known.index == i }) {
			t.At, t.Proc, t.Step, t.index = all[i].At, all[i].Proc, all[i].Step, i
			s.Events = append(s.Events, *t)
		}
	}
	s.lead.addFailures(all, add)
	reads := slices.DeleteFunc(slices.Clone(s.lead.effects), func(e *sim.Event) bool { return !isRead(e) })
	for _, e := range reads[max(0, len(reads)-mostReads):] {
		add(slices.Index(all, e), readEvent(e, "one of the job's last reads"))
	}
	if s.lead.last != nil {
		add(len(all)-1, &Event{Verb: "hears", Object: effectName(s.lead.last), Outcome: outcomeOf(s.lead.last), Why: "it panics in this turn"})
	}
	slices.SortFunc(s.Events, func(a, b Event) int { return cmp.Compare(a.index, b.index) })
	s.lead.effects = append(s.lead.effects, panicked) // It has the steps of a turn that brought no reply.
	return s
}

// panicLines say whose turn has panicked.
func (s *Story) panicLines() []string {
	e := s.panic
	who := e.Proc + when(e.Role != "", " (%s)", e.Role)
	switch {
	case e.Proc == "":
		return []string{"the panic is in no machine of the cluster: its callers show which judge or model it is in"}
	case e.Trial != nil:
		return []string{"the job that panics is that of " + who + ", on a copy of the cluster"}
	case s.lead.last == nil:
		return []string{"the process that panics is " + who + ", in a machine that has got no reply in this turn"}
	}
	return []string{"the job that panics is that of " + who + ", after the reply to " + effectName(s.lead.last)}
}

// callerLines list the callers of the story's panic, if it has one.
func (s *Story) callerLines() []string {
	if s.panic == nil {
		return nil
	}
	lines, callers := []string{"the callers of the panic, the innermost first:"}, s.panic.Callers
	for _, caller := range callers[:min(len(callers), mostCallers)] {
		lines = append(lines, "  "+caller)
	}
	if len(callers) > mostCallers {
		lines = append(lines, "  …")
	}
	return lines
}
