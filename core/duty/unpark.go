package duty

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// PutBack is the transaction that undoes a parking, for an operator's command
// (G8; core/admin). Park is the row under park/, marker the row at the marker's own key, as
// they were read. The marker is ripe at once, and its failures are forgotten. Both rows are
// compared: at every instant one of them watches.
//
// Moot says that the parked row just goes, for nothing needs it: a marker that was armed later
// stands at the key, or the row that other machines read as a flag has gone. An error says
// that the parked value, or the flag, does not decode. No duty could act on it, so it stays
// parked.
func PutBack(now core.Ms, e *core.Env, park, marker core.Row) (ws []core.Write, moot bool, err error) {
	due, err := parkedMarker(park)
	if err != nil {
		return nil, false, err
	}
	key := due.Row.Key
	ws = []core.Write{core.If(park.Version), core.If(core.Version{Key: key, Rev: marker.Rev}), core.Del(park.Key)}
	switch q := due.Queue; {
	case q.Scheduled() == (marker.Rev == 0):
		return ws, true, nil
	case q == keys.Denorm:
		batch, err := format.DecodeBatchMarker(marker.Val)
		if err != nil {
			return nil, false, err
		}
		// A marker that was parked because it did not decode has no such flag once it is restored.
		if _, damaged := format.DecodeBatchMarker(due.Row.Val); !batch.Parked && damaged != nil {
			return append(ws, core.Put(schedule(&due, batch.Ready), "")), false, nil
		}
		if !batch.Parked { // An absorb has armed the marker again.
			return ws, true, nil
		}
		batch.Parked, batch.Attempts, batch.Ready = false, 0, now
		return append(ws, core.Put(key, batch.Encode()), core.Put(schedule(&due, now), "")), false, nil
	case q == keys.Orphan:
		if _, err := format.DecodeIntent(marker.Val); err != nil {
			return nil, false, err
		}
		return append(ws, core.Put(keys.SchedOrphan(due.Shard, scheduled(e, q, now), due.Object), "")), false, nil
	default:
		if _, err := failures(q, &due); err != nil {
			return nil, false, err
		}
		return append(ws, core.Put(key, withAttempts(&due, 0, 0))), false, nil
	}
}

// parkedMarker is the marker that a row of park/ holds, as it was when it was parked.
func parkedMarker(park core.Row) (Due, error) {
	q, key, err := keys.ParsePark(park.Key)
	if err != nil {
		return Due{}, err
	}
	marker, err := keys.ParseDue(key)
	if err == nil && (marker.Queue != q || marker.Sched) {
		err = fmt.Errorf("marker %s is parked under queue %s", key, q)
	}
	if err != nil {
		return Due{}, err
	}
	parked, err := format.DecodeParked(park.Val)
	return Due{Due: marker, Row: core.Row{Version: core.Version{Key: key}, Val: parked.Value}}, err
}
