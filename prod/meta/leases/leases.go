// Package leases decides what a server with its own metastore does with the leases that it finds at its start.
// It is pure, so that seeds run it too.
package leases

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Left returns for how long a leased row is still to exist, or 0.
//
// A row of the previous process goes at once, because a star would wait for it. A pause is the operator's, and
// lasts until its stored end, although the start has renewed its lease. A page of the audit log confirms erasures,
// and lasts for AuditLogLife after its last entry. A clock that was set back cannot prolong a row beyond what its
// lease was granted.
func Left(row core.Row, granted, now core.Ms) core.Ms {
	until := now
	if _, err := keys.ParsePause(row.Key); err == nil {
		pause, err := format.DecodePause(row.Val)
		if err != nil { // The row alone pauses its duty.
			return granted
		}
		until = pause.Until
	} else if _, page, err := keys.ParseDiary(row.Key); err == nil {
		if written, ok := lastWritten(page, row.Val); ok {
			until = written + AuditLogLife
		}
	}
	return min(max(until-now, 0), granted)
}
