package coverage

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"nova/faults"
	"nova/sim"
)

// Reached is what many runs have reached.
type Reached struct {
	Sum     sim.Count
	Scout   Scout
	Effects []int64 // of each run

	nextSeed uint64           // is above those of all runs
	steering bool             // the runs from now on are those of Steer
	seeds    int              // runs before that
	cutSeeds [faults.Rows]int // those of them with a cut at each row of the crash table
}

// Add adds a run. It must have been made with Config.Cover.
func (c *Reached) Add(r *sim.Report) {
	c.Sum.Add(&r.Count)
	c.nextSeed = max(c.nextSeed, r.Seed+1)
	c.Scout.Remember(r)
	c.Effects = append(c.Effects, r.Count.Effects)
	if c.steering {
		return
	}
	c.seeds++
	for row, cuts := range r.Count.TableRows {
		if cuts > 0 {
			c.cutSeeds[row]++
		}
	}
}

// Steer repeats runs that passed crash points where none was cut: see Scout.Steer. The rarest points
// are passed by a handful of RunsForRareKinds runs, and so at times by none. It then first tries up to
// three times as many further seeds. The function run must add its run.
func (c *Reached) Steer(base sim.Config, run func(sim.Config)) {
	c.steering = true
	for n := 0; n < 3*RunsForRareKinds && c.Sum.Runs >= RunsForRareKinds && c.missesPoint(); n++ {
		base.Seed = c.nextSeed
		run(base)
	}
	c.Scout.Steer(&c.Sum, base, run)
}

// missesPoint reports whether no run has passed some crash point that must be cut.
func (c *Reached) missesPoint() bool {
	points, _ := Uncut(&c.Sum)
	return slices.ContainsFunc(points, func(u UncutSide) bool { return c.Sum.CrashPoints[u.Point].Passed == 0 })
}

// RunsForEveryLaw is after how many runs NeverWorked must list nothing.
const RunsForEveryLaw = 100

// End writes what was reached, and reports whether it is enough. If whole is true, everything
// without an excuse must have been counted, and every crash point without an excuse must have
// been cut on every side, and each row of the crash table in its share of the seeds. Otherwise,
// from RunsForEveryLaw runs on, NeverWorked must list nothing.
func (c *Reached) End(out io.Writer, whole bool) (ok bool, err error) {
	var b strings.Builder
	fmt.Fprintln(&b, Spread(c.Effects))
	b.WriteString(c.Sum.String())
	b.WriteString(Cutting(&c.Sum))
	if whole {
		b.WriteString(NotCut(&c.Sum))
	}
	left := c.Gaps(whole)
	if len(left) > 0 {
		fmt.Fprintf(&b, "uncovered: %s\n", strings.Join(left, ", "))
	} else if whole {
		lines := ExcuseLines(&c.Sum)
		for _, line := range lines {
			fmt.Fprintln(&b, line)
		}
		points := len(ExcusedCrashPoints(&c.Sum))
		fmt.Fprintf(&b, "covered: everything but %d things and %d crash points that are exempt\n", len(lines)-points, points)
	}
	_, err = io.WriteString(out, b.String())
	return len(left) == 0, err
}

// Gaps lists what End requires, and the runs have not reached.
func (c *Reached) Gaps(whole bool) (left []string) {
	switch {
	case whole:
		left = Uncovered(&c.Sum)
		points, rows := Uncut(&c.Sum)
		for i := range faults.Table {
			if slices.Contains(rows, i) || c.cutSeeds[i] < c.seedsPerRow() {
				left = append(left, "row "+faults.Table[i].Name)
			}
		}
		if n := len(points); n > 0 {
			left = append(left, fmt.Sprintf("%d sides of crash points", n))
		}
	case c.Sum.Runs >= RunsForEveryLaw:
		left = NeverWorked(&c.Sum)
	}
	for _, point := range c.Sum.Unlisted {
		left = append(left, point+", which faults/boundaries/list.txt does not have")
	}
	return left
}

// seldom lists what fewer than one seed in five reaches, so that only --cover demands it. RunsForEveryLaw
// new seeds miss anything else less than once in a billion ranges.
var seldom = []string{
	"duty gc", "fault " + faults.Ahead.String(), "fault " + faults.CutUpload.String(), lateAcknowledgement, clockAhead, overlap,
}

// NeverWorked lists the laws that were never evaluated, the faults that never struck, and the duties that
// never worked, or the kinds of restore that runs with restores have not made. It leaves out what is seldom.
func NeverWorked(c *sim.Count) []string {
	return slices.DeleteFunc(neverCounted(c), func(what string) bool {
		kind, _, _ := strings.Cut(what, " ")
		isDemanded := c.Restores.Runs > 0 || kind == "invariant" || kind == "fault" || kind == "duty"
		return !isDemanded || slices.Contains(seldom, what)
	})
}
