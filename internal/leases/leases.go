// Package leases decides what a server with an embedded etcd does with the leases that it finds at its start.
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
// lasts until its stored end, although etcd has restarted its lease. A clock that was set back cannot prolong it
// beyond what that lease was granted.
func Left(row core.Row, granted, now core.Ms) core.Ms {
	if _, err := keys.ParsePause(row.Key); err != nil {
		return 0
	}
	pause, err := format.DecodePause(row.Val)
	if err != nil { // The row alone pauses its duty.
		return granted
	}
	return min(max(pause.Until-now, 0), granted)
}
