package record

import (
	"fmt"
	"slices"
)

// Fit says how far a record still fits the code that replays it.
type Fit struct {
	Reached int      // how many lines of the record the replay came to
	Lines   int      // of the record that name something that moves, or is asked
	Late    int      // that fit later than they stand
	Missing []string // that fitted never
	New     int      // effects that moved without a line that names them
	News    []string // the first of those

	unused map[*Line]bool
}

// mostShown is how many of the lines and effects that do not fit are listed.
const mostShown = 5

// Exact reports whether everything has fitted.
func (f *Fit) Exact() bool { return f.Late == 0 && len(f.Missing) == 0 && f.New == 0 }

// Unused reports whether a line is about an effect that was never sent, or is a request that could
// not be made.
func (f *Fit) Unused(l *Line) bool { return f.unused[l] }

// IsStale reports whether so little of a record has fitted that it tests nothing any more: less than half. Without a
// mutant only its requests count, because the fix of its bug may change any effect, and nothing can record it again.
func (r *Record) IsStale(f *Fit) bool {
	if r.Planted != "" {
		return 2*len(f.Missing) > f.Lines
	}
	requests := slices.DeleteFunc(slices.Clone(r.Lines), func(l *Line) bool { return l.Do != DoAsk })
	all := len(requests)
	return 2*len(slices.DeleteFunc(requests, f.Unused)) < all
}

// String returns the fit in a few words, with the first lines that do not fit.
func (f *Fit) String() string {
	if f.Exact() {
		return fmt.Sprintf("all %d choices match", f.Lines)
	}
	s := fmt.Sprintf("of %d choices %d no longer match and %d match later than recorded; %d effects are not in the replay file", f.Lines, len(f.Missing), f.Late, f.New)
	for i, m := range f.Missing {
		if i == mostShown {
			s += fmt.Sprintf("\n  … and %d more that no longer match", len(f.Missing)-i)
			break
		}
		s += "\n  no longer matches: " + m
	}
	for _, n := range f.News {
		s += "\n  not in the replay file: " + n
	}
	return s
}

// addMissing notes a line that did not fit.
func (pl *player) addMissing(l *Line, why string) {
	pl.fit.unused[l] = true
	pl.fit.Missing = append(pl.fit.Missing, fmt.Sprintf("at %d, %s: %s", l.At, l.what(), why))
}

// finishFit returns how far the record has fitted, at the end of the replay.
func (pl *player) finishFit() *Fit {
	pl.fit.Reached = pl.next
	for _, l := range pl.anywhere {
		if l.At < pl.sim.Now()-pl.sim.Began() {
			pl.addMissing(l, "nothing such moved")
		}
	}
	for i, l := range pl.Lines {
		if l.ID == (ID{}) || l.ID.Path == Anywhere || pl.seen[l.ID] != nil {
			continue
		}
		pl.fit.unused[l] = true
		if i < pl.next && l.Do == DoLand {
			pl.addMissing(l, "it never came")
		}
	}
	return &pl.fit
}
