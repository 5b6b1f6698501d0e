package protocol

import "nova/core"

// BackedUp reports whether all kept backups of the metastore cover a row as it was read. No object
// may be deleted on the strength of a newer row: a restore would bring back refs to the object.
//
// A duty whose row is not covered must leave that row as it is. A rewrite would give the row a
// new revision, which is not covered either.
func BackedUp(c *core.Call, t core.Turn, e *core.Env, row core.Version) (covered, answered bool) {
	return DeathBackedUp(c, t, e, row, 0)
}

// DeathBackedUp is BackedUp for a row by which an object was dead at a time. It also protects the
// backups from before a restore, which a recovery reads.
func DeathBackedUp(c *core.Call, t core.Turn, e *core.Env, row core.Version, deadAt core.Ms) (covered, answered bool) {
	if !e.Dials.KeepsBackups() {
		return true, true
	}
	reply, answered := c.Await(t, core.Take(core.FloorQueue))
	if !answered {
		return false, false
	}
	floor, ok := core.DecodeFloor(reply.Val)
	return reply.Outcome == core.OK && ok && row.Rev <= floor.Rev && (floor.Before == 0 || deadAt < floor.Before), true
}
