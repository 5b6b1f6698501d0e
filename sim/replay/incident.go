package replay

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/core"
	"nova/core/guard"
	"nova/core/incident"
	"nova/core/transcript"
	"nova/faults"
	"nova/sim/record"
	"nova/sim/story"
)

// RecordOfIncident returns the record of a simulated run in which the guard objects as it did in an
// incident. One auditor starts in a world that has only what the job was told.
//
// The world is first the one at the objection. If that does not repeat it, the job's own writes are
// left out, so that it makes them again.
func RecordOfIncident(f *incident.File) (*record.Record, error) {
	o := &f.Objection
	scenes := []*scene{sceneOfIncident(f, o.Evidence)}
	if i := slices.IndexFunc(o.Evidence, writesState); i >= 0 {
		scenes = append(scenes, sceneOfIncident(f, withoutWrites(o.Evidence, i)))
	}
	same := fmt.Sprintf("%s: rule %d:", o.Job, o.Rule)
	for seed := range uint64(reproductionSeeds) {
		for _, x := range scenes {
			x.options.Seed, x.options.Plan = seed, nil
			if seed < 2 {
				x.options.Plan = &faults.Plan{}
			}
			if rec := record.Run(x.config()).Record; rec.Breach != nil && strings.Contains(rec.Breach.What, same) {
				return rec, nil
			}
		}
	}
	return nil, fmt.Errorf("%w in %d seeds: either this build lacks the bug, or the bug needs a race. The incident is of %q", ErrNotReproduced, reproductionSeeds, f.Build)
}

func sceneOfIncident(f *incident.File, evidence []guard.Exchange) *scene {
	auditor, known := &rootMachine{begin: transcript.Begin{Role: transcript.Auditor, Env: f.Env}}, newKnowledge()
	for i := range evidence {
		x := &evidence[i]
		known.learn(&auditor.begin, &sentEffect{x.Op, x.Sent}, &x.Reply, x.Answered)
	}
	known.dropLeased()
	x := newScene(ContinueOptions{}, &Continuation{Now: f.Objection.At}, known)
	x.live, x.guarded = []*rootMachine{auditor}, true
	return x
}

// writesState reports whether an exchange has changed a row or an object, other than a lease.
func writesState(x guard.Exchange) bool {
	isState := func(w core.Write) bool { return w.Verb != core.VIf && isStateRow(w.Version.Key) }
	return x.Op.Mutates() && x.Reply.Outcome == core.OK && (x.Op.Kind != core.KTxn || slices.ContainsFunc(x.Op.Txn, isState))
}

// withoutWrites returns the reads of a job, with those from before its first write last. So these count
// where a later read has seen the job's own work.
func withoutWrites(all []guard.Exchange, first int) (reads []guard.Exchange) {
	own := map[int64]bool{} // revisions
	for _, x := range all {
		if x.Op.Mutates() {
			own[x.Reply.Rev] = x.Op.Kind == core.KTxn && x.Reply.Outcome == core.OK
		}
	}
	for _, x := range slices.Concat(all[first:], all[:first]) {
		if x.Op.Mutates() || own[x.Reply.Rev] {
			continue
		}
		x.Reply.Rows = slices.DeleteFunc(slices.Clone(x.Reply.Rows), func(r core.Row) bool { return own[r.Rev] })
		x.Sent, x.Answered = uint64(len(reads)), uint64(len(reads))
		reads = append(reads, x)
	}
	return reads
}

// Bounds of what PrintIncident shows of the evidence.
const mostExchanges, mostLinesOfEach = 40, 20

// PrintIncident writes an incident for people: what the job has read and written, and the mutation
// to which the guard has objected.
func PrintIncident(w io.Writer, f *incident.File) error {
	o := &f.Objection
	lines := []string{"the guard has objected to the " + o.String(), "  time   " + timeText(o.At), "  build  " + f.Build}
	add := func(exchange []string) {
		for _, line := range exchange {
			lines = append(lines, "    "+line)
		}
	}
	shown := o.Evidence[max(0, len(o.Evidence)-mostExchanges):]
	if n := len(o.Evidence); n > len(shown) {
		lines = append(lines, fmt.Sprintf("  the last %d of the job's %d requests, with the numbers of keys in decimal:", len(shown), n))
	} else if n > 0 {
		lines = append(lines, "  the job's requests, with the numbers of keys in decimal:")
	}
	for i := range shown {
		exchange := story.ExchangeLines(&shown[i].Op, &shown[i].Reply)
		if more := len(exchange) - mostLinesOfEach; more > 1 {
			exchange = append(exchange[:mostLinesOfEach], fmt.Sprintf("  and %d more", more))
		}
		add(exchange)
	}
	lines = append(lines, "  the mutation to which the guard has objected:")
	add(story.ExchangeLines(&o.Effect.Op, nil))
	return printLines(w, lines)
}

// Objection is a recorded mutation to which the guard objects.
type Objection struct {
	Turn     // that sent it
	Incident incident.File
}

// firstObjection has a guard judge the auditors of a journal, up to a turn if to > 0. A job's evidence
// is its own, so the age of its objects does not matter. Jobs that began before the journal or before a
// hole in it are not judged.
func firstObjection(dir string, to uint64) (first *Objection, err error) {
	type guarded struct {
		env   core.Env
		guard *guard.Guard
		turns uint64
	}
	auditors, build := map[uint64]*guarded{}, ""
	add := func(b *transcript.Begin) {
		if b.Role == transcript.Auditor && auditors[b.Root] == nil {
			auditors[b.Root] = &guarded{env: b.Env}
		}
	}
	err = Read(dir, func(_ Position, r *transcript.Record) error {
		t := &r.Turn
		switch r.Kind {
		case transcript.KSegment:
			build = strings.TrimPrefix(r.Segment.Commit+", "+r.Segment.Go, ", ")
		case transcript.KBegin:
			add(&r.Begin)
		case transcript.KState:
			add(&r.State.Begin)
		default:
		}
		a := auditors[t.Root]
		if r.Kind != transcript.KTurn || a == nil {
			return nil
		}
		if to > 0 && t.Serial > to {
			return errStop
		}
		if a.guard == nil || t.N != a.turns+1 {
			a.guard = guard.New(&a.env, guard.Options{Reports: true, Midway: !t.First})
		}
		a.turns = t.N
		if o := judgeTurn(a.guard, t); o != nil {
			first = &Objection{Turn{dir, t.Serial}, incident.File{Build: build, Env: a.env, Objection: *o}}
			return errStop
		}
		return nil
	}, func(Damage) {}) // The number of an auditor's next turn shows what is lost.
	if errors.Is(err, errStop) {
		err = nil
	}
	return first, err
}

func judgeTurn(g *guard.Guard, t *transcript.Turn) *guard.Objection {
	if o := g.Replied(t.At, &t.Reply); o != nil {
		return o
	}
	for i := range t.Out {
		if o := g.Sent(t.Now, t.Out[i].Path, &t.Out[i].Op); o != nil && !o.Stale {
			return o
		}
	}
	return nil
}
