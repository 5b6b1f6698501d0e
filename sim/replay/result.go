package replay

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"nova/core"
	"nova/internal/human"
)

// Result says what a replay has found.
type Result struct {
	Segments, Machines  int
	Turns, Effects      int
	States              int      // states that were compared
	SkippedTurns        int      // turns that were not replayed, because an earlier turn or state of the machine is missing
	ForeignStates       int      // states that cannot be read, because the machines of the build that wrote them have other types
	Gaps                int      // places where the writer has dropped records
	Dropped             uint64   // how many records it has dropped there
	Builds              []string // that have written the journal
	Begin, End          core.Ms  // times of the first and the last turn that was replayed
	FirstSegment        uint64   // its number; if it is above 1, earlier segments are gone
	FirstTurn, LastTurn uint64   // numbers of the first and the last turn of any machine that was read
	Processes           []string // all that have a machine in the journal
	Missing             []Missing
	Killed              []KilledProcess
	Damages             []Damage
	Failures            []string // machines that panicked or broke their contract, both in the journal and in the replay
	Divergence          *Divergence
}

// KilledProcess is a process that ended before its machines did.
type KilledProcess struct {
	NextSegment string // name of the first segment of the next process
	LastTurn    uint64 // the last one that the journal has of the process
	Machines    int    // how many had not ended
}

// Whole reports whether the journal has all records that it should have, as far as it was
// read. A torn end is no fault: a process that is killed leaves one.
func (r *Result) Whole() bool {
	for _, d := range r.Damages {
		if !d.Torn || d.CutShort {
			return false
		}
	}
	return len(r.Missing) == 0
}

// OK reports whether at least one turn was replayed, the journal is whole, and nothing has
// diverged.
func (r *Result) OK() bool { return r.Whole() && r.Turns > 0 && r.Divergence == nil }

// whyNotWhole says why the journal does not hold everything that has happened up to the last
// turn that was read, or "" if it does.
func (r *Result) whyNotWhole() string {
	switch {
	case r.FirstSegment > 1:
		return fmt.Sprintf("it begins with segment %d: the earlier ones are gone", r.FirstSegment)
	case len(r.Missing) > 0:
		return "missing is " + r.Missing[0].String()
	case !r.Whole():
		return "it is damaged"
	case r.Gaps > 0:
		return fmt.Sprintf("its writer could not follow, and has dropped %s", human.Count(r.Dropped, "record"))
	case len(r.Killed) > 0:
		return fmt.Sprintf("a process was killed after turn %d: its last effects are not known", r.Killed[0].LastTurn)
	case r.SkippedTurns > 0:
		return fmt.Sprintf("%d turns were not replayed, because an earlier state of their machines is missing", r.SkippedTurns)
	}
	return ""
}

// ErrPastEnd is wrapped by the error for a turn that the journal does not reach.
var ErrPastEnd = errors.New("the journal ends before")

// extendTo widens the span of time [Begin, End] to now.
func (r *Result) extendTo(now core.Ms) {
	if r.Begin == 0 || now < r.Begin {
		r.Begin = now
	}
	r.End = max(r.End, now)
}

// Print writes the result for people.
func (r *Result) Print(w io.Writer) error {
	var b strings.Builder
	r.printFaults(&b)
	if r.Gaps > 0 {
		fmt.Fprintf(&b, "note: in %s the journal could not follow; %d records were dropped\n",
			human.Count(r.Gaps, "place"), r.Dropped)
	}
	if r.ForeignStates > 0 {
		fmt.Fprintf(&b, "note: %d states were written by a build whose machines are of other types: what follows them is not replayed\n", r.ForeignStates)
	}
	if r.SkippedTurns > 0 {
		fmt.Fprintf(&b, "note: %d turns were not replayed: an earlier state of their machines is not in the journal\n", r.SkippedTurns)
	}
	for _, f := range r.Failures {
		fmt.Fprintf(&b, "again: %s\n", f)
	}
	fmt.Fprintf(&b, "replay: %s, %s, %d effects, %s compared, in %s by %s\n",
		human.Count(r.Machines, "machine"), human.Count(r.Turns, "turn"), r.Effects,
		human.Count(r.States, "state"), human.Count(r.Segments, "segment"), strings.Join(r.Builds, "; "))
	if r.Turns > 0 {
		fmt.Fprintf(&b, "replay: from %s to %s, %.3f s\n", timeText(r.Begin), timeText(r.End), float64(r.End-r.Begin)/1000)
	}
	if d := r.Divergence; d != nil {
		fmt.Fprintf(&b, "DIVERGED at turn %d, turn %d of %s\n  time   %s\n  where  %s\n  event  %s\n  what   %s\n", d.Serial, d.N, d.Machine, timeText(d.Now), d.Position, d.Event, d.What)
		for _, s := range d.Want {
			fmt.Fprintf(&b, "  wanted %s\n", s)
		}
		for _, s := range d.Got {
			fmt.Fprintf(&b, "  got    %s\n", s)
		}
		fmt.Fprintf(&b, "  state  %s\n", d.State)
	} else {
		fmt.Fprintf(&b, "replay: %s\n", r.verdict())
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// printFaults prints what is wrong with the journal itself.
func (r *Result) printFaults(b *strings.Builder) {
	for i := range r.Missing {
		fmt.Fprintf(b, "MISSING %s\n", &r.Missing[i])
	}
	for _, d := range r.Damages {
		switch {
		case d.CutShort:
			fmt.Fprintf(b, "CUT SHORT %s, and its process wrote on after that\n", d)
		case d.Torn:
			fmt.Fprintf(b, "note: %s: its process was stopped while it wrote\n", d)
		default:
			fmt.Fprintf(b, "DAMAGED %s: what follows in this segment is not read\n", d)
		}
	}
	for _, k := range r.Killed {
		fmt.Fprintf(b, "note: a process was killed after turn %d, with %s at work; another begins with %s\n",
			k.LastTurn, human.Count(k.Machines, "machine"), k.NextSegment)
	}
}

// verdict says what the replay proves if nothing has diverged.
func (r *Result) verdict() string {
	switch {
	case r.Turns > 0 && r.Whole():
		return "no divergence"
	case r.Turns > 0:
		return "no divergence in the turns that are there; but the journal is not whole"
	case r.LastTurn == 0:
		return "NOTHING was compared: no turn can be read in this journal"
	case r.SkippedTurns > 0:
		return fmt.Sprintf("NOTHING was compared: for all %s, an earlier state of the machine is missing",
			human.Count(r.SkippedTurns, "turn"))
	}
	ps := r.Processes
	if len(ps) > 20 {
		ps = append(append([]string(nil), ps[:20]...), fmt.Sprintf("… (%d)", len(r.Processes)))
	}
	return "NOTHING was compared: no turn is of the process that was asked for; there are: " + strings.Join(ps, ", ")
}

// timeText returns a time as people write it, and in milliseconds as machines do.
func timeText(t core.Ms) string {
	return fmt.Sprintf("%s (%d)", time.UnixMilli(int64(t)).UTC().Format("2006-01-02 15:04:05.000"), int64(t))
}
