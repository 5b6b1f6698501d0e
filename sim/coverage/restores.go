package coverage

import (
	"slices"
	"strings"

	"nova/faults/boundaries"
	"nova/sim"
)

// needsBackups reports whether only a run with sim.Config.Restores passes a crash point often.
func needsBackups(p boundaries.CrashPoint) bool {
	name := boundaries.All()[p.Boundary].Name
	return slices.Contains([]string{"host", "backup", "restore", "sweep"}, p.Role) || strings.HasPrefix(name, "protocol.duplicate") ||
		strings.HasPrefix(name, "protocol.slot") && p.Role == "orphan"
}

// ofOtherRuns reports whether a crash point is left to the other kind of run: those with restores
// answer for the points of backups and restores, and those without for the rest.
func ofOtherRuns(c *sim.Count, p boundaries.CrashPoint) bool {
	return needsBackups(p) != (c.Restores.Runs > 0)
}

func otherRuns(c *sim.Count) string {
	if c.Restores.Runs > 0 {
		return "without --restores"
	}
	return "with --restores"
}

// What few runs with restores reach.
const (
	lateAcknowledgement = "acknowledgement during a quick restore"
	clockAhead          = "restore to a time after a clock was ahead"
	overlap             = "overlap of chains"
)

// neverRestored lists what runs with restores are for, and these have not done.
func neverRestored(c *sim.Count) (out []string) {
	r := &c.Restores
	names := [...]string{"restore", "restore beside old processes", "trial restore", "accepted snapshot", "refused snapshot",
		"quick restore beside old processes", lateAcknowledgement, "quick restore that waits in full",
		"restore with one bucket", clockAhead, overlap}
	for i, n := range [...]int64{r.Restored, r.WithOldProcesses, r.Trials, r.Accepted, r.Refused, r.Outrun, r.LateAcks, r.Slow, r.OneBucket, r.ClockAhead, r.Overlaps} {
		if n == 0 {
			out = append(out, names[i])
		}
	}
	return out
}
