package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ArmEmpty returns the marker that has the retention duty check whether a stream is to be deleted
// as empty, or nothing if the stream has no delete-on-empty. It is needed whenever a descriptor is
// written and whenever the watermark reaches the stream's end. A duplicate is harmless.
func ArmEmpty(d *core.Dials, id uint64, s *format.Stream, now core.Ms) []core.Write {
	if s.DeleteOnEmpty == 0 || s.Deleted {
		return nil
	}
	return []core.Write{EmptyMarker(d, id, max(now, NextEmptyCheck(d, s, s.Birth+s.DeleteOnEmpty, now)))}
}

// EmptyMarker puts a marker of delete-on-empty. It holds no configuration: the duty goes by the
// descriptor as it is then.
func EmptyMarker(d *core.Dials, id uint64, at core.Ms) core.Write {
	of := keys.EmptyOf(id)
	return core.Put(keys.DueRetention(keys.ShardOfStream(of, d.Shards), at, of), format.RetentionMarker{}.Encode())
}

// NextEmptyCheck is when a marker that waits for a deadline comes back. It stops at fixed times on
// the way, so the markers of a stream that is emptied again and again share a key, and none
// outlives its stream by more than the age cap.
func NextEmptyCheck(d *core.Dials, s *format.Stream, deadline, now core.Ms) core.Ms {
	return min(deadline, NextTick(s, min(s.DeleteOnEmpty, d.RetentionWait(d.AgeCap[core.Standard])), now))
}

// NextTick is the first time after now that is a whole number of periods from a stream's birth.
func NextTick(s *format.Stream, period, now core.Ms) core.Ms {
	period = max(period, 1)
	return now + period - ((now-s.Birth)%period+period)%period
}
