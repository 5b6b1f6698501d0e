package record

import (
	"fmt"
	"io"
	"strings"

	"nova/sim"
)

// Replayed is the result of a replay.
type Replayed struct {
	Report    *Report
	Identical bool // the run is the same to the byte
	Same      bool // it breaks the law that the record breaks

	madeBy build
}

// Replay runs a record again: from its tape, and if this gives another run by now, by identity.
// If log is not nil, it gets the log of the run that is reported. That is the replay by identity, unless only
// the tape repeats the run: then the tape's log follows.
func Replay(rec *Record, scene func(*sim.Sim), log io.Writer) *Replayed {
	return Watched(rec, scene, log, nil, nil)
}

// Watched is Replay with a watcher. While states is true, events have the states of processes.
func Watched(rec *Record, scene func(*sim.Sim), log io.Writer, watch func(*sim.Event), states *bool) *Replayed {
	same := func(r *Report) *Replayed {
		x := &Replayed{Report: r, Identical: r.Sum == rec.Sum, madeBy: build{rec.Commit, rec.Go}}
		x.Same = r.Breach != nil && rec.Breach != nil && r.Breach.Law == rec.Breach.Law
		return x
	}
	heard := func(c sim.Config) sim.Config {
		c.Log, c.Watch, c.States = log, watch, states
		return c
	}
	var byIdentity *Replayed
	if log != nil && watch == nil { // The log comes first, because any run may never end, or kill the process.
		byIdentity = same(Repeat(rec, heard(sim.Config{Scene: scene})))
		if byIdentity.Identical {
			return byIdentity
		}
	}
	if rec.Tape != nil {
		plan, dials := rec.Plan, rec.Dials
		c := sim.Config{Seed: rec.Seed, Plan: &plan, Tape: rec.Tape, Dials: &dials, Effects: rec.Effects, Instant: rec.Instant, Scene: scene, Origin: rec.Origin}
		c.Options = rec.options()
		if x := same(&Report{Report: sim.Guarded(c)}); x.Identical {
			if byIdentity != nil {
				_, _ = io.WriteString(log, "The events above differ from those in the replay file. The file's tape repeats them exactly:\n") // A log's errors are ignored.
			}
			if log != nil || watch != nil {
				sim.Guarded(heard(c))
			}
			return x
		}
	}
	if byIdentity != nil {
		return byIdentity
	}
	return same(Repeat(rec, heard(sim.Config{Scene: scene})))
}

// Says returns the result in words.
func (x *Replayed) Says() string {
	r := x.Report
	var b strings.Builder
	switch {
	case x.Identical && r.Breach != nil:
		fmt.Fprintf(&b, "identical: it violates invariant %d after %d effects: %s", r.Breach.Law, r.Count.Effects, r.Breach.What)
	case x.Identical:
		fmt.Fprintf(&b, "identical: every invariant holds, %d effects", r.Count.Effects)
	case x.Same:
		fmt.Fprintf(&b, "it violates invariant %d again, after %d effects: %s", r.Breach.Law, r.Count.Effects, r.Breach.What)
	case r.Breach != nil:
		fmt.Fprintf(&b, "it violates another invariant: %d, after %d effects: %s", r.Breach.Law, r.Count.Effects, r.Breach.What)
	default:
		fmt.Fprintf(&b, "the invariant holds now: the run went on to its end, %d effects, and violated none", r.Count.Effects)
	}
	if r.Fit != nil && !x.Identical { // A shrunk record leaves most effects to the default, and is still identical.
		fit := *r.Fit
		if r.Breach == nil { // The run has outlasted its record, so new effects explain nothing.
			fit.News = nil
		}
		b.WriteString("\n" + fit.String())
	}
	if difference := x.BuildDifference(); difference != "" {
		b.WriteString("\n" + difference)
	}
	return b.String()
}

// Report is the result of a run that was recorded, or of a replay by identity.
type Report struct {
	*sim.Report
	Record *Record // of the run; nil: none was made
	Fit    *Fit    // how far the record that was replayed still fits; nil: it was no replay
}

// Run runs a configuration and makes the record of the run.
func Run(c sim.Config) *Report {
	var rec *recorder
	c.Log, c.Chooser = nil, func(s *sim.Sim, decides sim.Choices) sim.Choices {
		rec = newRecorder(s, decides)
		return rec
	}
	x := &Report{Report: sim.Guarded(c)}
	x.Record = rec.finish()
	x.Record.Stamp()
	return x
}

// Repeat replays a record by identity. The configuration gives what the record does not have:
// the scene, who listens, and how long the run may be.
func Repeat(rec *Record, c sim.Config) *Report {
	pl := newPlayer(rec)
	c.Seed, c.Plan, c.Dials, c.Dialect, c.Tape = rec.Seed, &rec.Plan, &rec.Dials, &rec.Dialect, []uint32{}
	c.Cast = append([]sim.CastMember{}, rec.Actors...)
	c.Origin, c.Options = rec.Origin, rec.options()
	c.Instant = c.Instant || rec.Instant
	if c.Effects == 0 {
		c.Effects = max(rec.Effects, len(rec.Lines)+20_000)
	}
	c.Chooser = func(s *sim.Sim, _ sim.Choices) sim.Choices {
		pl.sim = s
		return pl
	}
	r := sim.Guarded(c)
	return &Report{Report: r, Fit: pl.finishFit()}
}
