package law

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// judgeRipened judges a batch marker as it is written again. One that was made ripe before
// its time, for a teardown or a decommission that waits, is rewritten whole: its crossing
// flag, by which a rewrite takes the large streams only, must not stand, and the marker must
// not go back to its age cap.
func (j *Judge) judgeRipened(w *RowWrite) {
	if w.Was.Rev == 0 {
		return
	}
	was, err := format.DecodeBatchMarker(w.Was.Val)
	is, err2 := format.DecodeBatchMarker(w.Is.Val)
	if err != nil || err2 != nil || is.Attempts > 0 || was.Birth != is.Birth || j.now != 0 && is.Birth > j.now+j.dials.FarAhead { // born by a wrong clock
		return
	}
	j.evaluated(8)
	linger, ageCap := is.Birth+j.dials.Linger[is.Class], is.Birth+j.dials.AgeCap[is.Class]
	switch {
	case is.Crossing && is.Ready < linger:
		j.transient = append(j.transient, Breach{8, w.Is.Key, fmt.Sprintf("the batch marker was made ripe at %d, and only its large streams are rewritten then", is.Ready)})
	case is.Missing != 0: // Its next try may fall on its age cap.
	case is.Ready == ageCap && was.Ready < ageCap && !(was.Crossing && was.Ready >= linger):
		j.transient = append(j.transient, Breach{8, w.Is.Key, fmt.Sprintf("the batch marker was made ripe at %d, and waits for its age cap again, until %d", was.Ready, is.Ready)})
	}
}

// judgeParking judges that a marker has failed definitely as often as Dials.ParkAfter says,
// with the failure that parks it. A marker that does not decode is parked at once.
func (j *Judge) judgeParking(q keys.Queue, key string, park *core.Row, writes []RowWrite) {
	parked, err := format.DecodeParked(park.Val)
	if err != nil {
		return
	}
	var attempts format.Attempts
	switch q {
	case keys.Denorm:
		var m format.BatchMarker
		m, err = format.DecodeBatchMarker(parked.Value)
		attempts = m.Attempts
	case keys.Reap, keys.GC:
		var m format.ReapMarker
		m, err = format.DecodeReapMarker(parked.Value)
		attempts = m.Attempts
	case keys.Orphan: // Its schedule row counts.
		if _, err = format.DecodeIntent(parked.Value); err == nil {
			attempts, err = scheduledAttempts(key, writes)
		}
	default:
		attempts, err = markerAttempts(q, parked.Value)
	}
	if err != nil {
		return
	}
	j.evaluated(8)
	if definite := int(attempts>>definiteFailures) + 1; definite < j.dials.ParkAfter {
		j.transient = append(j.transient, Breach{8, park.Key, fmt.Sprintf("the marker is parked after %d definite failures, and not after %d: %s", definite, j.dials.ParkAfter, parked.Reason)})
	}
}

// definiteFailures is where the definite failures begin in format.Attempts, in bits.
const definiteFailures = 12

// scheduledAttempts is the failures that the schedule row of an intent counts, which went as
// the intent was parked.
func scheduledAttempts(intent string, writes []RowWrite) (format.Attempts, error) {
	of, err := keys.ParseDue(intent)
	if err != nil {
		return 0, err
	}
	for i := range writes {
		w := &writes[i]
		if x, err := keys.ParseDue(w.Was.Key); err == nil && w.Is.Rev == 0 && x.Sched && x.Object == of.Object && w.Was.Val != "" {
			return markerAttempts(keys.Settle, w.Was.Val)
		}
	}
	return 0, nil
}

// judgeCondemned judges that an intent which is condemned was older than the orphan grace.
// One that is dated ahead of the sender was dated by a wrong clock: nobody waits for it.
func (j *Judge) judgeCondemned(sent core.Ms, w *RowWrite) {
	if w.Was.Rev != 0 {
		return
	}
	condemned, err := format.DecodeIntent(w.Is.Val)
	if err != nil || !condemned.Condemned {
		return
	}
	j.evaluated(8)
	if born := condemned.Birth; born <= sent+2*j.dials.Skew && sent < born+j.dials.OrphanGrace {
		j.transient = append(j.transient, Breach{8, w.Is.Key, fmt.Sprintf("the intent is condemned %d ms after its birth, and the orphan grace is %d ms", sent-born, j.dials.OrphanGrace)})
	}
}
