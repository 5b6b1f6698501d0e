package protocol

import (
	"strconv"

	"nova/core"
)

// BackedUp reports whether all kept backups of the metastore cover a row as it was read. No object
// may be deleted on the strength of a newer row: a restore would bring back refs to the object.
//
// A duty whose row is not covered must leave that row as it is. A rewrite would give the row a
// new revision, which is not covered either.
func BackedUp(c *core.Call, t core.Turn, e *core.Env, row core.Version) (covered, answered bool) {
	if !e.Dials.KeepsBackups() {
		return true, true
	}
	reply, answered := c.Await(t, core.Take(core.FloorQueue))
	if !answered {
		return false, false
	}
	floor, err := strconv.ParseInt(reply.Val, 10, 64)
	return reply.Outcome == core.OK && err == nil && row.Rev <= floor, true
}
