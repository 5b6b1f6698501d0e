package shrink

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"nova/faults"
	"nova/sim"
	"nova/sim/record"
)

// dropOrder drops the order of all effects at once, or else of those after the faults. While a record fixes
// the order, hardly any other line can go, because all later effects then shift.
func (s *search) dropOrder() {
	lines := s.best.Lines
	if !slices.ContainsFunc(lines, isOrder) {
		return
	}
	without := func(drop func(*record.Line) bool) []*record.Line { return slices.DeleteFunc(slices.Clone(lines), drop) }
	calm := slices.IndexFunc(lines, func(l *record.Line) bool { return l.Do == record.DoCalm })
	candidates := [][]*record.Line{
		without(func(l *record.Line) bool { return isMove(l) || isFault(l) }),
		loosened(without(isOrder), isFault), without(isMove), loosened(without(isMove), isFault), without(isOrder),
	}
	if calm >= 0 {
		candidates = append(candidates, without(func(l *record.Line) bool { return isMove(l) && l.At > lines[calm].At }))
	}
	for _, rest := range candidates {
		if len(rest) < len(lines) && s.try(rest, s.best.Actors) {
			return
		}
	}
}

// isOrder reports whether a line is a move, but neither a delay nor the fate of a write after a crash.
func isOrder(l *record.Line) bool {
	return isMove(l) && l.Do != record.DoSlow && l.Do != record.DoInFlight
}

// dropTrials turns the trials off, which take much of a replay's time.
func (s *search) dropTrials() {
	if x := *s.best; x.Options != nil && x.Options.Trials {
		x.Options = new(*x.Options)
		x.Options.Trials = false
		s.keepRecordIfSame(&x)
	}
}

// dropHalves drops the lines that pick accepts, in pieces: first all, then halves, quarters and
// so on. without returns lines without those that are gone.
func (s *search) dropHalves(pick func(*record.Line) bool, without func(lines []*record.Line, gone map[*record.Line]bool) []*record.Line) {
	var items []*record.Line
	for _, l := range s.best.Lines {
		if pick(l) {
			items = append(items, l)
		}
	}
	for size := len(items); size > 0 && len(items)/size <= s.pieces; size /= 2 {
		for from := 0; from < len(items) && !s.isOver(); {
			end := min(len(items), from+size)
			gone := map[*record.Line]bool{}
			for _, l := range items[from:end] {
				gone[l] = true
			}
			if s.try(without(s.best.Lines, gone), s.best.Actors) {
				items = slices.Delete(items, from, end)
			} else {
				from = end
			}
		}
	}
}

// withoutLines returns the lines that are not gone.
func withoutLines(lines []*record.Line, gone map[*record.Line]bool) []*record.Line {
	return slices.DeleteFunc(slices.Clone(lines), func(l *record.Line) bool { return gone[l] })
}

func (s *search) dropMoves() { s.dropHalves(isMove, withoutLines) }

// dropRestarts first drops whole lives of an actor that a cut has ended. Then it drops the
// other lines about restarts.
func (s *search) dropRestarts() {
	for _, l := range slices.Clone(s.best.Lines) {
		if l.Do == record.DoBack {
			s.try(withoutLife(s.best.Lines, l.Proc), s.best.Actors)
		}
	}
	s.dropHalves(func(l *record.Line) bool {
		return l.Do == record.DoBack || l.Do == record.DoStop || l.Do == record.DoDelete
	}, withoutLines)
}

// withoutLife returns the lines without one life of an actor. Later lives move up by one.
func withoutLife(lines []*record.Line, proc string) (out []*record.Line) {
	name, life, _ := strings.Cut(proc, "/")
	k, err := strconv.Atoi(life)
	if err != nil {
		return lines
	}
	for _, l := range lines {
		of, n, ok := strings.Cut(l.Of(), "/")
		i, err := strconv.Atoi(n)
		if !ok || of != name || err != nil || i < k {
			out = append(out, l)
			continue
		}
		if i == k {
			continue
		}
		x := *l
		moved := name + "/" + strconv.Itoa(i-1)
		if x.Proc != "" {
			x.Proc = moved
		}
		if x.ID.Proc != "" {
			x.ID.Proc = moved
		}
		out = append(out, &x)
	}
	return out
}

// dropFaults lets effects land without their faults.
func (s *search) dropFaults() { s.dropHalves(isFault, withoutEvents) }

// dropRequests drops requests of clients and operators.
func (s *search) dropRequests() {
	s.dropHalves(func(l *record.Line) bool { return l.Do == record.DoAsk }, withoutEvents)
}

func isRequest(kind string) func(*record.Line) bool {
	return func(l *record.Line) bool { return l.Do == record.DoAsk && l.Ask.Kind == kind }
}

// dropKinds drops whole kinds of requests and faults, the most frequent first. The few lines that matter are
// spread over the run, so that no half or quarter of it can go.
func (s *search) dropKinds() {
	byKind := map[string][]*record.Line{}
	for _, l := range s.best.Lines {
		if l.Do == record.DoAsk {
			byKind[l.Ask.Kind] = append(byKind[l.Ask.Kind], l)
		} else if isFault(l) {
			byKind["fault "+l.Fault.String()] = append(byKind["fault "+l.Fault.String()], l)
		}
	}
	kinds := slices.Sorted(maps.Keys(byKind))
	slices.SortStableFunc(kinds, func(a, b string) int { return len(byKind[b]) - len(byKind[a]) })
	for _, kind := range kinds {
		gone := map[*record.Line]bool{}
		for _, l := range byKind[kind] {
			gone[l] = true
		}
		if len(gone)*s.pieces*fewEvents >= SizeOf(s.best).events() { // A rare kind waits for a later round.
			s.try(withoutEvents(s.best.Lines, gone), s.best.Actors)
		}
	}
}

// dropStreams drops creates, which leaves the requests about those streams to dropUnused.
func (s *search) dropStreams() { s.dropHalves(isRequest(sim.AskCreate.String()), withoutEvents) }

// dropUnused drops the lines that the replay had no use for. It also runs once the budget is spent,
// because a later replay would report them as stale.
func (s *search) dropUnused() {
	if unused := s.bestReport.Fit.Unused; slices.ContainsFunc(s.best.Lines, unused) {
		s.keepIfSame(slices.DeleteFunc(slices.Clone(s.best.Lines), unused), s.best.Actors)
	}
}

// withoutEvents returns the lines without some faults, requests and restarts. An effect that a
// fault has struck lands well instead. With a request, all lines of its client's own process go.
func withoutEvents(lines []*record.Line, gone map[*record.Line]bool) (out []*record.Line) {
	procs := map[string]bool{}
	for l := range gone {
		if l.Do == record.DoAsk {
			procs[fmt.Sprintf("client-%d", l.Ask.Serial)] = l.Ask.Star == ""
			procs[fmt.Sprintf("operator-%d", l.Ask.Serial)] = l.Ask.Star != ""
		}
	}
	for _, l := range lines {
		switch {
		case gone[l] && isFault(l) && l.ID.Path != record.Anywhere:
			out = append(out, &record.Line{At: l.At, Do: l.Do, ID: l.ID, Key: l.Key, Reply: true})
		case gone[l] || l.Ask == nil && procs[l.Actor()]:
		default:
			out = append(out, l)
		}
	}
	return out
}

// loosenFaults lets a fault strike any effect that does the same, where the record names one
// effect by its place among others. That place changes whenever an earlier line is dropped.
func (s *search) loosenFaults() {
	s.dropHalves(func(l *record.Line) bool { return isFault(l) && l.ID.Path != record.Anywhere }, func(lines []*record.Line, gone map[*record.Line]bool) []*record.Line {
		return loosened(lines, func(l *record.Line) bool { return gone[l] })
	})
}

func loosened(lines []*record.Line, pick func(*record.Line) bool) []*record.Line {
	out := slices.Clone(lines)
	for i, l := range out {
		if pick(l) {
			out[i] = l.Loosen()
		}
	}
	return out
}

// maxForPairs bounds the events of a record for dropPairs, which tries every pair.
const maxForPairs = 36

// dropPairs drops two events at a time, because some cannot go alone: an open and its close, or
// a cut and the event that makes up for the lost time.
func (s *search) dropPairs() {
	events := func() (out []*record.Line) {
		for _, l := range s.best.Lines {
			if l.Do == record.DoAsk || l.Do == record.DoBack || l.Do == record.DoDelete || isFault(l) {
				out = append(out, l)
			}
		}
		return out
	}
	left := events()
	if len(left) > maxForPairs {
		return
	}
	for i := 0; i < len(left) && !s.isOver(); i++ {
		for k := i + 1; k < len(left); k++ {
			if s.try(withoutEvents(s.best.Lines, map[*record.Line]bool{left[i]: true, left[k]: true}), s.best.Actors) {
				left = events()
				k = i
			}
		}
	}
}

// dropActors drops whole actors with all their lines. A record that goes on after its faults keeps an
// auditor, without which it could not pass once the bug is fixed.
func (s *search) dropActors() {
	for _, c := range slices.Clone(s.best.Actors) {
		lines := slices.DeleteFunc(slices.Clone(s.best.Lines), func(l *record.Line) bool { return l.Actor() == c.Name })
		rest := record.Record{Actors: slices.DeleteFunc(slices.Clone(s.best.Actors), func(x sim.CastMember) bool { return x == c })}
		if hasAuditor(&rest) || !hasAuditor(s.best) || !reachesCalm(s.best) {
			s.try(lines, rest.Actors)
		}
	}
}

// dropOrigin drops groups of lines from the state in which the run begins: first all, then halves,
// quarters and so on.
func (s *search) dropOrigin() {
	var groups []string
	for _, l := range s.best.Origin {
		if l.Group != "" {
			groups = append(groups, l.Group)
		}
	}
	groups = slices.Compact(slices.Sorted(slices.Values(groups)))
	for size := len(groups); size > 0; size /= 2 {
		for from := 0; from < len(groups) && !s.isOver(); {
			end, x := min(len(groups), from+size), *s.best
			x.Origin = slices.DeleteFunc(slices.Clone(x.Origin), func(l sim.OriginLine) bool {
				_, gone := slices.BinarySearch(groups[from:end], l.Group)
				return gone
			})
			if r := s.run(&x); isSameBreach(r, s.best) {
				x.Breach = r.Breach
				s.best, s.bestReport, groups = &x, r, slices.Delete(groups, from, end)
			} else {
				from = end
			}
		}
	}
}

// simplifyDetails makes the remaining lines simpler: appends get fewer chunks, clocks become
// right, and lines that then say nothing go. The plan of faults goes too if the breach does not
// need it.
func (s *search) simplifyDetails() {
	for i := 0; i < len(s.best.Lines) && !s.isOver(); i++ {
		l := s.best.Lines[i]
		for k := 0; l.Ask != nil && len(l.Ask.Chunks) > 1 && k < len(l.Ask.Chunks); {
			a, n := *l.Ask, *l
			a.Chunks = slices.Delete(slices.Clone(a.Chunks), k, k+1)
			n.Ask = &a
			lines := slices.Clone(s.best.Lines)
			if lines[i] = &n; s.try(lines, s.best.Actors) {
				l = &n
			} else {
				k++
			}
		}
		if l.Skews {
			n := *l
			n.Skews, n.Skew = false, 0
			lines := slices.Clone(s.best.Lines)
			lines[i] = &n
			s.try(lines, s.best.Actors)
		}
	}
	s.dropHalves(func(l *record.Line) bool { return l.Do == record.DoStart && !l.Skews }, withoutLines)
	// In a replay, the plan only says which damage a reader may meet.
	if x := *s.best; !x.Plan.Quiet() && !s.isOver() {
		x.Plan = faults.Plan{}
		s.keepRecordIfSame(&x)
	}
}
