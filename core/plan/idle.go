package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// The retention marker of a stream without refs sleeps: it comes back once in an IdlePeriod, at a
// time that follows from the descriptor, so that others can find it. The absorb that ends the pause
// has it woken. If that is missed, records are deleted late, and never early.

// MaySleep reports whether a stream's policy is shorter than the sleep of its marker.
func MaySleep(d *core.Dials, s *format.Stream) bool {
	return s.MaxAge > 0 && s.MaxAge < IdlePeriod(d)
}

// NextIdlePass is when the marker of a stream without refs comes back. Newest is the time of the
// stream's last record. The marker sleeps only once no absorb without ArmWake can be in flight.
func NextIdlePass(d *core.Dials, s *format.Stream, newest, now core.Ms) core.Ms {
	if sleepsFrom := min(newest, now) + s.MaxAge + d.RequestLife; now < sleepsFrom {
		return max(sleepsFrom, now+s.MaxAge)
	}
	return NextTick(s, IdlePeriod(d), now+s.MaxAge)
}

// SleepingMarker is the key that a stream's marker has if it sleeps at a time.
func SleepingMarker(d *core.Dials, id uint64, s *format.Stream, at core.Ms) string {
	return keys.DueRetention(keys.ShardOfStream(id, d.Shards), NextTick(s, IdlePeriod(d), at), id)
}

// ArmWake returns what an absorb adds if the stream's marker may be asleep: a marker that wakes it
// as the new records expire. Before is the writer record without them.
func ArmWake(d *core.Dials, id uint64, s *format.Stream, before *format.Writer, now core.Ms) []core.Write {
	if !MaySleep(d, s) || before.End == 0 || now < before.Newest+s.MaxAge+d.Skew {
		return nil
	}
	of := keys.WakeOf(id)
	key := keys.DueRetention(keys.ShardOfStream(of, d.Shards), now+s.MaxAge, of)
	return []core.Write{core.Put(key, format.RetentionMarker{}.Encode())}
}
