package checks

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// Nova stops watching the key of a settled object in three cases (docs/losses.md): a probe has found the
// object absent because its store has lost it, Dials.LateRows newer keys are watched for stragglers, or a
// restore has lost the intent.
// What comes back or lands there afterwards must be reported at rest, and an operator removes it.

// noteLost notes a lost object that the probe of a duty finds absent.
func (j *Judge) noteLost(e *sim.Effect, r *core.Reply) {
	if r.Outcome != core.Absent || e.Met(sim.HarmedObject) == nil {
		return
	}
	if role := e.Proc.Role(e.Path); role == keys.Reap.String() || role == keys.Orphan.String() {
		j.foundLost[string(e.Op.Store)+":"+e.Op.Key] = e.Met(sim.HarmedObject)
	}
}

// judgeLateRow holds that a row of late/ goes only behind Dials.LateRows newer ones.
func (j *Judge) judgeLateRow(c *world.Change) {
	if c.Kind != world.RowDel && c.Kind != world.RowPut || !strings.HasPrefix(c.Key, "late/") {
		return
	}
	object, _ := keys.ParseLate(c.Key) // Package law reports a key that does not parse.
	j.droppedLate[object.Key()] = c.Kind == world.RowDel
	from, _ := keys.LateRange()
	if s := j.sim; c.Kind == world.RowDel && len(Rows(&s.World.Meta, from, c.Key)) < s.Dials.LateRows {
		s.BreakLaw(law.Watched, "%s is dropped, and is one of the newest %d", c.Key, s.Dials.LateRows)
	}
}

// isLateAfterRestore reports whether a violation names an output that a straggler has written, and whose
// intent was in an earlier generation of the metastore.
func (j *Judge) isLateAfterRestore(m *world.Meta, b law.Breach) bool {
	name, err := keys.ParseSettled(j.late[b.Key])
	row, _ := m.Lookup(keys.GenerationKey)
	generation, _ := format.DecodeNumber(row.Val) // 0 without backups
	return err == nil && uint64(name.Inc.Generation) < generation && j.sim.ExcusesKey(sim.StragglerUnwatched, j.late[b.Key])
}

// MayLeak reports whether a violation names an object or an upload that Nova has rightly stopped watching.
func (j *Judge) MayLeak(b law.Breach) bool { return j.mayLeak(&j.sim.World.Meta, b) }

func (j *Judge) mayLeak(m *world.Meta, b law.Breach) bool {
	key := j.late[b.Key]
	return j.sim.Cite(sim.LostObjectLeaks, j.foundLost[b.Key]) || j.droppedLate[key] && j.sim.ExcusesKey(sim.StragglerUnwatched, key) ||
		j.isLateAfterRestore(m, b)
}

// unexcused drops the violations of invariant 1 by such objects, and by stragglers that will be swept.
func (j *Judge) unexcused(m *world.Meta, all []law.Breach) []law.Breach {
	return slices.DeleteFunc(all, func(b law.Breach) bool {
		return j.late.isSwept(m, b) && j.sim.ExcusesKey(sim.StragglerUnwatched, j.late[b.Key]) || b.Law == law.Watched && j.mayLeak(m, b)
	})
}
