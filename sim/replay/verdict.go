package replay

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/core/law"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/story"
)

// Verdict says whether the recorded writes of some journals keep the invariants.
type Verdict struct {
	Writes int // that were judged
	// PartialFrom is the first turn at which the journals lack something that has happened, or
	// nil. From there on, fewer invariants can be judged.
	PartialFrom *Turn
	Violation   *Violation // the first one, or nil
	Objection   *Objection // the guard's first in any journal, or nil
}

// Turn names a turn of a journal.
type Turn struct {
	Journal string
	Serial  uint64
}

func (t Turn) String() string { return fmt.Sprintf("turn %d of %s", t.Serial, t.Journal) }

// Violation is a recorded write that violates an invariant.
type Violation struct {
	Turn   // that sent the write
	Breach law.Breach
	Job    story.Job // its mutations up to that write; Line is the turn

	history history
	culprit *effect
	began   uint64 // the turn in which the job began
}

// Judge checks the invariants after each write that the journals of one cluster have recorded.
// With to > 0, it reads each journal only up to that turn. The verdict does not depend on whether
// this build's machines would send the same writes.
func Judge(dirs []string, to uint64) (*Verdict, error) {
	h, err := readHistory(dirs, to)
	if err != nil {
		return nil, err
	}
	v := &Verdict{}
	for i := 0; i < len(dirs) && v.Objection == nil; i++ {
		if v.Objection, err = firstObjection(dirs[i], to); err != nil {
			return nil, err
		}
	}
	for _, env := range h.generations() {
		j := newJudge(h, env)
		j.run()
		v.Writes += j.writes
		if at := j.partialSince; at != nil && v.PartialFrom == nil {
			v.PartialFrom = &Turn{at.line.dir, at.serial}
		}
		if e := j.culprit; e != nil {
			v.Violation = &Violation{Turn: Turn{e.line.dir, e.sent.serial}, Breach: *j.breach, history: h, culprit: e}
			return v, v.Violation.findJob()
		}
	}
	return v, nil
}

// findJob finds the mutations of the culprit's job, and the turn in which it began.
func (v *Violation) findJob() error {
	last := v.culprit
	effects := history{last.line}.effects(func(e *effect) bool {
		return e.machine == last.machine && e.sentIndex <= last.sentIndex
	})
	events, sources := make([]*sim.Event, len(effects)), map[*sim.Event]*effect{}
	for i, e := range effects {
		events[i] = &sim.Event{Line: int(e.sent.serial), Actor: e.machine.begin.Role.String(), What: "land",
			Path: e.path.String(), Op: &e.op, Reply: &e.reply}
		sources[events[i]] = e
	}
	job, began := story.JobOf(events)
	v.Job, v.began = job, effects[0].sent.serial
	if began >= 0 {
		v.began = min(max(effects[began].answered.serial, effects[began].sent.serial), last.sent.serial)
	}
	var mutations []*effect
	for _, event := range job {
		mutations = append(mutations, sources[event])
	}
	steps, err := stepsOf(last.line, mutations)
	for _, event := range job {
		event.Step = steps[sources[event]]
	}
	return err
}

// Print writes the verdict for people.
func (v *Verdict) Print(w io.Writer) error {
	lines := []string{fmt.Sprintf("invariants: %d recorded writes were judged", v.Writes)}
	if v.PartialFrom != nil {
		lines = append(lines, fmt.Sprintf("note: at %s the journals lack turns, or show a write that they have not recorded; "+
			"from there on, only invariant 5 is judged, and 1 and 4 for objects that were written after the last such turn", v.PartialFrom))
	}
	if x := v.Violation; x == nil {
		lines = append(lines, "invariants: no recorded write violates one")
	} else {
		lines = slices.Concat(lines, []string{
			fmt.Sprintf("VIOLATED invariant %s at %s, by %s", x.Breach.Law, x.Turn, &x.culprit.machine.begin),
			"  time   " + timeText(x.culprit.sent.now),
			"  what   " + x.Breach.Text(),
		}, x.Job.Lines(func(e *sim.Event) string { return fmt.Sprintf("  turn %d", e.Line) }))
	}
	if v.Objection == nil {
		return printLines(w, append(lines, "guard: it objects to no mutation of an auditor"))
	}
	if err := printLines(w, append(lines, "OBJECTION at "+v.Objection.String())); err != nil {
		return err
	}
	return PrintIncident(w, &v.Objection.Incident)
}

// printLines prints lines that may hold names of streams and stars.
func printLines(w io.Writer, lines []string) error {
	var b strings.Builder
	for _, line := range lines {
		b.WriteString(human.EscapeLine(line) + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}
