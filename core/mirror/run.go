package mirror

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"nova/core"
)

// Run names one attempt to copy, by the time at which it began and a nonce.
type Run string

// NewRun names an attempt that begins now.
func NewRun(now core.Ms, nonce string) Run { return Run(fmt.Sprintf("%016x-%s", uint64(now), nonce)) }

// rankSeparator precedes the rank at the end of a nonce.
const rankSeparator = "-rank-"

// NextRun is NewRun for an attempt that ranks above those in a listing of the source's runs, whatever their clocks said.
func NextRun(now core.Ms, nonce string, runs []core.Item) Run {
	if last := lastRun(runs).Rank(); last >= now {
		nonce = fmt.Sprintf("%s%s%016x", nonce, rankSeparator, uint64(last+1))
	}
	return NewRun(now, nonce)
}

// Began is the time before which the run's copy has everything that was acknowledged.
func (r Run) Began() core.Ms {
	digits, _, _ := strings.Cut(string(r), "-")
	began, _ := strconv.ParseInt(digits, 16, 64) // 0 for a name that Nova has not made
	return core.Ms(began)
}

// Rank orders the runs of a source. It is Began, unless the clock of an earlier run was ahead.
func (r Run) Rank() core.Ms {
	_, digits, _ := strings.Cut(string(r), rankSeparator)
	return max(r.Began(), Run(digits).Began())
}

// Mark is the key of the run's empty object, in its source and in its target.
func (r Run) Mark() string { return RunsPrefix + string(r) }

// lastRun returns the run of the highest rank that has a mark in a listing, or "".
func lastRun(listed []core.Item) (last Run) {
	for _, item := range listed {
		if name, isMark := strings.CutPrefix(item.Key, RunsPrefix); isMark && !IsForeign(item.Key) && Run(name).Rank() >= last.Rank() {
			last = Run(name)
		}
	}
	return last
}

func hasRun(runs []core.Item, r Run) bool {
	return slices.ContainsFunc(runs, func(item core.Item) bool { return item.Key == r.Mark() })
}
