package coverage

import (
	"fmt"
	"strings"

	"nova/faults"
)

// percentPerRow is the share of the seeds that must be cut at each row of the crash table.
const percentPerRow = 3

// seedsPerRow returns that share as a number. It is 0 for too few seeds to tell, and for runs with
// restores, which answer for other crash points.
func (c *Reached) seedsPerRow() int {
	if c.seeds < RunsForRareKinds || c.Sum.Restores.Runs > 0 {
		return 0
	}
	return c.seeds * percentPerRow / 100
}

// CrashTable returns a line for each row, with the seeds that were cut there. The runs of Steer do
// not count.
func (c *Reached) CrashTable() string {
	var b strings.Builder
	fmt.Fprintf(&b, "  %-22s %5s  %s\n", "crash at", "seeds", "when the process crashed, and what it left")
	for i := range faults.Table {
		row := &faults.Table[i]
		moment, _, _ := strings.Cut(row.Moment, ";")
		finds, _, _ := strings.Cut(row.Finds, ";")
		fmt.Fprintf(&b, "  %-22s %5d  %s, leaving %s\n", row.Name, c.cutSeeds[i], moment, finds)
		if least := c.seedsPerRow(); c.cutSeeds[i] < least {
			fmt.Fprintf(&b, "    too few: --cover requires %d\n", least)
		}
	}
	return b.String()
}
