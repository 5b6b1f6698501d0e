package coverage

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/faults"
	"nova/faults/boundaries"
	"nova/sim"
)

// UncutSide is a side of a crash point on which no run was cut.
type UncutSide struct {
	Point int // index of boundaries.CrashPoints
	Side  faults.Side
}

// String returns the crash point and the side in the form of an aim.
func (u UncutSide) String() string { return faults.AimAtSide(u.Point, u.Side).String() }

// excuseForPoint returns the excuse of a crash point, and false if it has none.
func excuseForPoint(p boundaries.CrashPoint) (why string, yes bool) {
	if p.Role == "reclaim" || p.Role == "incident" {
		return onlyInTrials, true
	}
	if p.Role == "scrubber" {
		return besideRuns, true
	}
	if why, yes = CrashPointExcuses[boundaries.All()[p.Boundary].Name]; !yes {
		why, yes = CrashPointExcuses[p.String()]
	}
	return why, yes
}

// isExcused reports whether this many runs need not have been cut at a crash point.
func isExcused(c *sim.Count, p boundaries.CrashPoint) bool {
	why, ok := excuseForPoint(p)
	return ofOtherRuns(c, p) || ok && (c.Runs < RunsForRarePoints || !strings.HasPrefix(why, "rare"))
}

// Uncut lists the crash points, and the rows of the crash table, at which no run was cut and
// some should have been.
func Uncut(c *sim.Count) (points []UncutSide, rows []int) {
	for i, p := range boundaries.CrashPoints() {
		if isExcused(c, p) {
			continue
		}
		for s := range faults.Side(faults.Sides) {
			if c.CrashPoints == nil || c.CrashPoints[i].CutOn[s] == 0 {
				points = append(points, UncutSide{i, s})
			}
		}
	}
	for i, n := range c.TableRows {
		if n == 0 && c.Restores.Runs == 0 {
			rows = append(rows, i)
		}
	}
	return points, rows
}

// Cutting returns two lines: how often each row of the crash table was cut, and how many crash
// points were cut on each side.
func Cutting(c *sim.Count) string {
	var b strings.Builder
	b.WriteString("crash table:")
	stood := 0
	for i, n := range c.TableRows {
		fmt.Fprintf(&b, " %s=%d", faults.Table[i].Name, n)
		if n > 0 {
			stood++
		}
	}
	fmt.Fprintf(&b, "\nrows reached %d/%d", stood, faults.Rows)
	points, _ := Uncut(c)
	all := len(boundaries.CrashPoints())
	excused, unreachable := len(ExcusedCrashPoints(c)), len(UnreachableCrashPoints())
	of := 0
	for _, p := range boundaries.CrashPoints() {
		if !isExcused(c, p) {
			of++
		}
	}
	b.WriteString("; points cut")
	for s := range faults.Side(faults.Sides) {
		left := 0
		for _, u := range points {
			if u.Side == s {
				left++
			}
		}
		fmt.Fprintf(&b, " %s %d/%d,", s, of-left, of)
	}
	fmt.Fprintf(&b, " %d of the source's %d exempt (coverage.CrashPointExcuses), %d unreachable in their role, %d left to runs %s\n",
		excused, all, unreachable, all-of-excused-unreachable, otherRuns(c))
	return b.String()
}

// ExcusedCrashPoints returns the crash points that a process can pass, and at which these runs
// need not have been cut, as indices of boundaries.CrashPoints.
func ExcusedCrashPoints(c *sim.Count) (points []int) {
	for i, p := range boundaries.CrashPoints() {
		if why, _ := excuseForPoint(p); isExcused(c, p) && !ofOtherRuns(c, p) && !strings.HasPrefix(why, NeverPassed) {
			points = append(points, i)
		}
	}
	return points
}

// UnreachableCrashPoints returns the crash points that no process can pass, in production either:
// see NeverPassed.
func UnreachableCrashPoints() (points []int) {
	for i, p := range boundaries.CrashPoints() {
		if why, _ := excuseForPoint(p); strings.HasPrefix(why, NeverPassed) {
			points = append(points, i)
		}
	}
	return points
}

// NotCut returns a line for each crash point that was not cut on some side.
func NotCut(c *sim.Count) string {
	var b strings.Builder
	for i, p := range boundaries.CrashPoints() {
		if isExcused(c, p) || c.CrashPoints == nil {
			continue
		}
		var left []string
		for s, n := range c.CrashPoints[i].CutOn {
			if n == 0 {
				left = append(left, faults.Side(s).String())
			}
		}
		if left != nil {
			fmt.Fprintf(&b, "not cut: %s %s (passed %d times)\n", p, strings.Join(left, ", "), c.CrashPoints[i].Passed)
		}
	}
	return b.String()
}

// Scout remembers which runs passed which crash point, and which counted which note. If no run
// was cut at a crash point, Scout repeats one that passed it, with an aim: the run goes the same
// way up to the crash point, and is cut there.
type Scout struct {
	point [][]sim.Config
	row   [faults.Rows][]sim.Config
}

// runsPerPlace is how many runs are remembered for one crash point, or one row.
const runsPerPlace = 3

// Remember remembers a run, if its plan has room for another aim.
func (sc *Scout) Remember(r *sim.Report) {
	if sc.point == nil {
		sc.point = make([][]sim.Config, len(boundaries.CrashPoints()))
	}
	if free := r.Plan; !free.AddAim(faults.Aim{Row: 1}) {
		return
	}
	came := map[int]bool{}
	keep := func(list *[]sim.Config) {
		if len(*list) < runsPerPlace {
			plan := r.Plan
			*list = append(*list, sim.Config{Seed: r.Seed, Plan: &plan})
		}
	}
	for i := range r.Count.CrashPoints {
		if r.Count.CrashPoints[i].Passed == 0 {
			continue
		}
		keep(&sc.point[i])
		for _, row := range sim.RowsOfCrashPoint(i) {
			came[row] = true
		}
	}
	for k, n := range r.Count.Notes {
		for _, row := range sim.RowsOfMark(core.NoteKind(k)) {
			came[row] = came[row] || n > 0
		}
	}
	for i := range sc.row {
		if came[i] {
			keep(&sc.row[i])
		}
	}
}

// RunsWithAims returns runs to repeat, each with an aim at a place where no run was cut yet: for
// each such place the n-th run that passed it, from 0.
func (sc *Scout) RunsWithAims(c *sim.Count, n int) (runs []sim.Config) {
	add := func(l []sim.Config, at faults.Aim) {
		if n < len(l) {
			run := l[n]
			run.At = at
			runs = append(runs, run)
		}
	}
	points, rows := Uncut(c)
	for _, u := range points {
		if sc.point != nil {
			add(sc.point[u.Point], faults.AimAtSide(u.Point, u.Side))
		}
	}
	for _, i := range rows {
		add(sc.row[i], faults.Aim{Row: i + 1})
	}
	return runs
}

// Steer repeats runs with aims, until every place is cut or no run is left that passed one. The
// function run must run a configuration and add its count to sum.
func (sc *Scout) Steer(sum *sim.Count, base sim.Config, run func(sim.Config)) {
	for n := range runsPerPlace {
		for _, c := range sc.RunsWithAims(sum, n) {
			if wasCutAt(sum, c.At) { // by another of these runs, meanwhile
				continue
			}
			base.Seed, base.Plan, base.At = c.Seed, c.Plan, c.At
			run(base)
		}
	}
}

// wasCutAt reports whether any run was cut where an aim says.
func wasCutAt(c *sim.Count, at faults.Aim) bool {
	if at.Row > 0 {
		return c.TableRows[at.Row-1] > 0
	}
	return c.CrashPoints[boundaries.CrashPointIndex(at.Boundary-1, at.Role)].CutOn[at.Side] > 0
}
