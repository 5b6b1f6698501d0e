// Package shrink looks for the shortest record of a breach.
//
// The search drops lines from a record: whole actors, streams, requests, faults, restarts, and
// the order in which effects moved. It drops large pieces first, then smaller ones.
// Without a line, the replay takes the default: no fault strikes, a process runs on as
// long as it can, the oldest effect goes first. A piece stays out if the run without it
// breaks the same law. Anything that is left over breaks law 8; so for law 8 the same
// kind of thing must be left over, and an auditor must be there to do the work. A panic must stay
// at its source line, and no other violation becomes a panic.
//
// It also drops streams and chains of the origin, process lifetimes, chunks and skew, and finally tries
// removing pairs and moving faults. For invariant 8 it waits only a sixth of the drain period, and
// verifies its result at the end of each pass.
//
// A long record shrinks well only once the order of its effects is gone. If the breach needs that order, or
// more than twelve choices remain, the search looks for the same breach in other runs (shorter.go).
package shrink

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/faults"
	"nova/internal/human"
	"nova/sim"
	"nova/sim/record"
)

// Options bound the search.
type Options struct {
	Scene  func(*sim.Sim)
	Budget time.Duration // 0: a minute
	Runs   int           // 0: 20,000
	Log    io.Writer     // gets a line whenever the record has become smaller, and if the time runs out; may be nil

	// Accept says which violations of the record's invariant count as the same failure; nil: see the
	// package comment.
	Accept func(*law.Breach) bool

	Now func() time.Time // measures the budget; nil: time.Now

	// Stop ends the search when it is closed, as the end of the budget does; it may be nil.
	Stop <-chan struct{}

	// Improved gets the smallest record so far, with the checksum of its replay, whenever that has become smaller. A
	// later run may kill the process. It may be nil.
	Improved func(*record.Record)
}

// Size counts the lines of a record by what they say.
type Size struct {
	Actors, Requests, Faults, Restarts, Moves int
	Origin                                    int // lines of the state in which the run begins
}

func (c Size) String() string {
	text := fmt.Sprintf("%s, %s, %s, %s, %s",
		human.Count(c.Actors, "actor"), human.Count(c.Requests, "request"), human.Count(c.Faults, "fault"),
		human.Count(c.Restarts, "restart"), human.Count(c.Moves, "move"))
	if c.Origin > 0 {
		text += fmt.Sprintf(", %d lines of origin", c.Origin)
	}
	return text
}

// SizeOf returns the size of a record.
func SizeOf(r *record.Record) (c Size) {
	c.Actors, c.Origin = len(r.Actors), len(r.Origin)
	for _, l := range r.Lines {
		switch {
		case l.Do == record.DoAsk:
			c.Requests++
		case l.Do == record.DoBack:
			c.Restarts++
		case isFault(l):
			c.Faults++
		case isMove(l):
			c.Moves++
		}
	}
	return c
}

// ErrHolds is returned for a record whose replay breaks no law, or another law.
var ErrHolds = errors.New("the replay does not violate the invariant that the replay file names")

// Shrink returns a shorter record of the same breach, the report of its replay, and the
// number of runs that the search took.
func Shrink(rec *record.Record, o Options) (*record.Record, *record.Report, int, error) {
	if rec.Breach == nil {
		return nil, nil, 0, fmt.Errorf("%w: the replay file has no violation", ErrHolds)
	}
	if o.Budget == 0 {
		o.Budget = time.Minute
	}
	if o.Runs == 0 {
		o.Runs = 20_000
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &search{options: o, until: o.Now().Add(o.Budget), rng: rand.New(rand.NewPCG(rec.Seed, 0))}
	end := s.until
	s.smallest = SizeOf(rec).lines()
	if began := s.begin(rec); s.panicLine == nil {
		return nil, nil, s.runs, fmt.Errorf("interrupted before the replay of seed %d had ended: %w", rec.Seed, context.Canceled)
	} else if !began {
		return nil, s.bestReport, s.runs, ErrHolds
	}
	if rec.Origin == nil { // Other seeds begin in an empty cluster.
		s.reduceBestRun(rec)
	}
	s.reduce()
	small, report := s.best, s.bestReport
	if !reachesCalm(small) {
		// The search has ended each run with its faults. So must the replay if no auditor is there to drain the
		// work, or if the run would go on from the guard's objection to another violation.
		whole := s.repeat(small, sim.Config{Scene: o.Scene})
		if hasAuditor(small) && isSameBreach(whole, small) {
			report = whole
		} else {
			small.Instant = true
		}
	}
	// The record must announce the checksum and the breach of its own replay.
	small.Sum, small.Breach = report.Sum, report.Breach
	switch {
	case o.Log == nil:
	case s.isStopped():
		_, _ = fmt.Fprintln(o.Log, "the search was interrupted: shrink the result again to continue it")
	case o.Now().After(end):
		_, _ = fmt.Fprintf(o.Log, "the time of %s has run out: shrink the result again, or give a larger --budget\n", o.Budget)
	}
	return small, report, s.runs, nil
}

// fewEvents is how many events a record may keep without a further search.
const fewEvents = 12

// events counts the lines that make a run differ from the default.
func (c Size) events() int { return c.Requests + c.Faults + c.Restarts + c.Moves }

func (c Size) lines() int { return c.events() + c.Actors + c.Origin }

// begin makes a record the best one, and reports whether its replay has its breach.
func (s *search) begin(rec *record.Record) bool {
	s.reduction = reduction{pieces: firstPieces}
	r := *rec
	r.Tape, r.Lines = nil, slices.Clone(rec.Lines)
	r.Stamp()
	first := s.run(&r)
	s.best, s.bestReport, s.verified, s.verifiedReport = &r, first, &r, first
	if !isSameBreach(first, rec) {
		return false
	}
	r.Breach = first.Breach
	if r.Breach.Law == law.Drains && strings.Contains(r.Breach.What, sim.WorkLeft) {
		s.patience = (sim.Epoch + first.Duration - first.FaultsEndedAt) / hasteFactor
	}
	s.dropTail()
	s.pass(s.dropOrder)
	s.verifyBest()
	return true
}

// firstPieces is into how many pieces the first round cuts the lines of a kind. Each round allows more, so
// that no pass tries single lines while another could still drop half of the run.
const firstPieces = 4

// reduce drops lines from the best record until no pass finds another one to drop.
func (s *search) reduce() {
	for !s.isOver() && !s.isMinimal {
		before := SizeOf(s.best)
		s.pass(s.dropTrials)
		s.pass(s.dropOrder)
		s.pass(s.dropActors)
		if s.best.Origin != nil {
			s.pass(s.dropOrigin)
		}
		s.pass(s.dropFaults)
		s.pass(s.dropMoves)
		if SizeOf(s.best).events() > fewEvents {
			s.pass(s.dropKinds)
			s.pass(s.dropStreams)
		}
		s.pass(s.dropRequests)
		s.pass(s.loosenFaults)
		if s.pieces < SizeOf(s.best).events() {
			s.pieces *= 4
			continue
		}
		s.pass(s.dropRestarts)
		s.pass(s.simplifyDetails)
		if SizeOf(s.best) == before {
			s.pass(s.dropPairs)
			s.isMinimal = SizeOf(s.best) == before && !s.isOver()
		}
	}
}

// hasteFactor divides the time that work has to drain, for breaches of law 8. A run with the
// full time costs as much as a hundred runs that break another law. So only the result of
// each pass gets the full time; see verifyBest.
const hasteFactor = 6

// search holds the best record so far, and how to look for a better one.
type search struct {
	options  Options
	until    time.Time
	rng      *rand.Rand   // draws other runs
	aims     []faults.Aim // make another run strike where the record's run was struck
	runs     int
	smallest int // the lines of the smallest record that was reported

	panicLine *string // of the first replay, which all others must share; nil: that has not ended
	reduction
}

// reduction is how far the record of one run has been reduced.
type reduction struct {
	pieces         int // see firstPieces
	isMinimal      bool
	best           *record.Record
	bestReport     *record.Report // of the replay of best
	patience       core.Ms        // how long work may take to drain; 0: the full time
	verified       *record.Record // the last best record that has broken its law with the full time
	verifiedReport *record.Report
}

// verifyBest replays the best record with the full time for its work to drain. If the work
// does drain, the search returns to the last verified record, and gives the full time from
// now on.
func (s *search) verifyBest() {
	if s.patience == 0 || s.best == s.verified {
		return
	}
	short := s.patience
	s.patience = 0
	if x := s.run(s.best); isSameBreach(x, s.best) {
		s.bestReport, s.patience = x, short
		s.best.Breach = x.Breach
		s.verified, s.verifiedReport = s.best, x
		return
	}
	s.best, s.bestReport = s.verified, s.verifiedReport
}

func (s *search) isOver() bool {
	return s.runs >= s.options.Runs || s.options.Now().After(s.until) || s.isStopped()
}

func (s *search) run(r *record.Record) *record.Report {
	s.runs++
	return s.repeat(r, sim.Config{Scene: s.options.Scene, Instant: !reachesCalm(r), Patience: s.patience})
}

// repeat replays a record. The report has no violation if the run has that of another bug, or was abandoned.
func (s *search) repeat(r *record.Record, c sim.Config) *record.Report {
	copied := *r // An abandoned run goes on reading it.
	x := unlessAbandoned(s, func() *record.Report { return record.Repeat(&copied, c) })
	if x == nil {
		return &record.Report{Report: &sim.Report{}}
	}
	if s.panicLine == nil { // The line in the record's message may be that of an earlier build.
		s.panicLine = &x.PanicLine
	}
	refused := x.Breach != nil && s.options.Accept != nil && !s.options.Accept(x.Breach)
	if refused || x.PanicLine != *s.panicLine {
		x.Breach = nil
	}
	return x
}

// reachesCalm reports whether the record goes on after the faults have stopped.
func reachesCalm(r *record.Record) bool {
	return slices.ContainsFunc(r.Lines, func(l *record.Line) bool { return l.Do == record.DoCalm })
}

// isSameBreach reports whether a replay breaks the law of the record; see the package comment.
func isSameBreach(r *record.Report, rec *record.Record) bool {
	switch {
	case r.Breach == nil || r.Breach.Law != rec.Breach.Law:
		return false
	case rec.Origin != nil: // A smaller origin may violate the invariant for another reason.
		return BreachKind(r.Breach) == BreachKind(rec.Breach)
	case r.Breach.Law == law.Drains:
		return BreachKind(r.Breach) == BreachKind(rec.Breach) && (hasAuditor(rec) || rec.Actors == nil)
	}
	return true
}

// hasAuditor reports whether a record has an auditor to do the work.
func hasAuditor(r *record.Record) bool {
	return slices.ContainsFunc(r.Actors, func(c sim.CastMember) bool { return c.Role == "auditor" || c.Role == "blind" })
}

// try makes these lines and actors the best record if they still break the law.
func (s *search) try(lines []*record.Line, actors []sim.CastMember) bool {
	return !s.isOver() && s.keepIfSame(lines, actors)
}

// keepIfSame is try, whatever is left of the budget.
func (s *search) keepIfSame(lines []*record.Line, actors []sim.CastMember) bool {
	r := *s.best
	r.Lines, r.Actors = lines, actors
	return s.keepRecordIfSame(&r)
}

func (s *search) keepRecordIfSame(r *record.Record) bool {
	x := s.run(r)
	if !isSameBreach(x, r) {
		return false
	}
	r.Breach = x.Breach
	s.best, s.bestReport = r, x
	return true
}

// pass runs one pass of the search, and verifies the result.
func (s *search) pass(f func()) {
	if s.isOver() {
		return
	}
	before := s.best
	f()
	if s.best != before {
		s.dropTail()
	}
	s.dropUnused()
	s.verifyBest()
	s.reportGain()
}

// dropTail drops the lines that the replay had not reached when the law broke, and sets the end
// of the record a little after that time: without some line, the law may break later.
func (s *search) dropTail() {
	lines := s.best.Lines
	kept := slices.Clone(lines[:min(len(lines), s.bestReport.Fit.Reached)])
	for _, l := range lines[len(kept):] {
		if !isMove(l) && l.Do != record.DoAsk && l.Do != record.DoCalm && l.Do != record.DoEnd {
			kept = append(kept, l) // a replay finds this line by the name of its effect, wherever the line stands
		}
	}
	kept = slices.DeleteFunc(kept, func(l *record.Line) bool { return l.Do == record.DoEnd })
	kept = append(kept, &record.Line{Do: record.DoEnd, At: s.bestReport.Duration*5/4 + s.best.Dials.PollEvery})
	s.try(kept, s.best.Actors)
}

func isFault(l *record.Line) bool { return l.Fault != 0 }

// isMove reports whether a line says only when or how an effect moved.
func isMove(l *record.Line) bool {
	switch l.Do {
	case record.DoLand, record.DoReply:
		return !isFault(l)
	case record.DoHold, record.DoLeft, record.DoSlow, record.DoNudge, record.DoInFlight:
		return true
	}
	return false
}

var numbers = regexp.MustCompile("[0-9a-f]*[0-9][0-9a-f]*")

// BreachKind returns the text of a breach without its numbers. Two breaches that differ only
// in numbers are of the same kind.
func BreachKind(b *law.Breach) string {
	return b.Law.String() + ": " + numbers.ReplaceAllString(strings.TrimSpace(b.What), "#")
}
