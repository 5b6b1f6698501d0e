package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/law"
	"nova/faults/boundaries"
	"nova/internal/human"
	"nova/sim"
)

var invariantWords = [law.Laws]string{
	law.Contract: "machines keep their contracts", law.Watched: "no bytes without a watcher", law.Bytes: "no ref without bytes",
	law.Acked: "acknowledged records are kept", law.Reader: "readers meet no missing object", law.Cursors: "cursors only rise",
	law.Immutable: "objects never change", law.Budget: "budgets hold", law.Drains: "everything drains", law.Strikes: "coverage",
}

// Invariant names an invariant by its number and its statement: "invariant 2 (no ref without bytes)".
func Invariant(l law.Law) string {
	if !l.Known() {
		return fmt.Sprintf("invariant %d", l)
	}
	return fmt.Sprintf("invariant %d (%s)", l, invariantWords[l])
}

// Totals is what some runs have tested. The zero value is ready for use, and JSON keeps all of it.
type Totals struct {
	Simulated                 core.Ms
	Effects, Jobs             int64
	Acknowledged, Lost        int64 // records
	Faults, Crashes, Restores int64
	CrashedAt                 map[int]bool // by index of boundaries.CrashPoints
	Excused                   map[sim.Excuse]int64
}

// TotalsOf returns the totals of one run. It has all crash points only with sim.Config.Cover.
func TotalsOf(r *sim.Report) Totals {
	c := &r.Count
	t := Totals{Simulated: r.Duration, Effects: c.Effects, Restores: c.Restores.Restored, CrashedAt: map[int]bool{}, Excused: c.UsedExcuses()}
	t.Acknowledged, t.Lost = c.Records()
	t.Faults, t.Crashes = c.Injected()
	for _, n := range c.Duties {
		t.Jobs += n
	}
	for i := range c.CrashPoints {
		if slices.Max(c.CrashPoints[i].CutOn[:]) > 0 {
			t.CrashedAt[i] = true
		}
	}
	return t
}

// Add adds the totals of other runs.
func (t *Totals) Add(o Totals) {
	if t.CrashedAt == nil {
		t.CrashedAt, t.Excused = map[int]bool{}, map[sim.Excuse]int64{}
	}
	t.Simulated += o.Simulated
	t.Effects += o.Effects
	t.Jobs += o.Jobs
	t.Acknowledged += o.Acknowledged
	t.Lost += o.Lost
	t.Faults += o.Faults
	t.Crashes += o.Crashes
	t.Restores += o.Restores
	maps.Copy(t.CrashedAt, o.CrashedAt)
	for x, n := range o.Excused {
		t.Excused[x] += n
	}
}

// Text says what was tested, and what was excused, in indented lines.
func (t *Totals) Text() string {
	simulated := (time.Duration(t.Simulated) * time.Millisecond).Round(time.Second)
	return line("simulated", "%s, in %s (requests and timers), with the invariants checked after each", simulated, human.Count(t.Effects, "effect")) +
		line("injected", "%s, such as lost replies, late writes, outages and wrong clocks", human.Count(t.Faults, "fault")) +
		t.lossLine() +
		line("crashed", "%s, at %d of the %d crash points in the code", human.Count(t.Crashes, "process"), len(t.CrashedAt), len(boundaries.CrashPoints())) +
		t.restoresLine() + t.recordLines() + line("auditors", "ran %s", human.Count(t.Jobs, "job")) + t.excuseLines()
}

// line is one line of an overview or of totals.
func line(name, format string, args ...any) string {
	return fmt.Sprintf("  %-10s %s\n", name, fmt.Sprintf(format, args...))
}

func (t *Totals) restoresLine() string {
	if t.Restores == 0 {
		return ""
	}
	return line("restored", "the metastore %s", human.Count(t.Restores, "time"))
}

func (t *Totals) recordLines() string {
	return line("stars", "acknowledged %s", human.Count(t.Acknowledged, "record"))
}

// lossLine continues the line of the injected faults.
func (t *Totals) lossLine() string {
	if t.Lost == 0 {
		return ""
	}
	return line("", "and the destruction of every copy of %s, whose loss an operator accepted", human.Count(t.Lost, "record"))
}

// excuseLines lists the excuses, the most frequent first.
func (t *Totals) excuseLines() string {
	if len(t.Excused) == 0 {
		return line("excused", "nothing")
	}
	text := line("excused", "only what an injected fault explains; each line begins with the number of such faults")
	byUse := func(a, b sim.Excuse) int { return cmp.Or(cmp.Compare(t.Excused[b], t.Excused[a]), cmp.Compare(a, b)) }
	var b strings.Builder
	for _, x := range slices.SortedFunc(maps.Keys(t.Excused), byUse) {
		fmt.Fprintf(&b, "  %9d  %s\n", t.Excused[x], x.Meaning())
	}
	return text + b.String()
}
