package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ArmTrim puts the marker that brings the retention duty to what lies below a stream's
// watermark. The trims of one Dials.TrimBucket share a marker.
func ArmTrim(d *core.Dials, stream uint64, now core.Ms) core.Write {
	bucket, of := d.TrimBucket, keys.TrimOf(stream)
	key := keys.DueRetention(keys.ShardOfStream(of, d.Shards), (now/bucket+1)*bucket, of)
	return core.Put(key, format.RetentionMarker{}.Encode())
}

// NextTrimPass is the time to give ArmTrim for a marker that waits for the rewrite of a span row. The
// row of an idle stream may stay until the age cap, so the period doubles as the row ages. The
// markers of a stream's trims still share a key.
func NextTrimPass(d *core.Dials, rowAge, now core.Ms) core.Ms {
	period := d.TrimBucket
	for 2*period <= min(rowAge, d.RetentionWait(d.AgeCap[core.Standard])/4) {
		period *= 2
	}
	return (now/period+1)*period - 1
}

// ArmDailyGC puts the marker that arms a GC rewrite if the stream's first object has dead chunks by then. All
// that are put within one Dials.GCEvery share a key, so a stream gets one such rewrite in that time.
//
// The marker waits in the retention queue, which is ordered by time. The GC queue is not, so its drain would
// read every waiting marker at each poll.
func ArmDailyGC(d *core.Dials, stream uint64, now core.Ms) core.Write {
	of := keys.GCOf(stream)
	return core.Put(keys.DueRetention(keys.ShardOfStream(of, d.Shards), NextDailyGC(d, stream, now), of), format.RetentionMarker{}.Encode())
}

// NextDailyGC is the date of the marker of ArmDailyGC. Each stream has its own time of day, which spreads the rewrites.
func NextDailyGC(d *core.Dials, stream uint64, now core.Ms) core.Ms {
	const goldenRatio = 0x9e3779b97f4a7c15 // It scatters consecutive ids.
	timeOfDay := core.Ms(stream * goldenRatio % uint64(d.GCEvery))
	at := now - now%d.GCEvery + timeOfDay
	if at <= now {
		at += d.GCEvery
	}
	return at
}

// PartlyDeadEntry returns a ref's first entry, if that has both dead and live records. Only the footer says whether
// its object still has the dead ones, because a rewrite keeps the entry's First.
func PartlyDeadEntry(ref *format.Ref) (format.Entry, bool) {
	if len(ref.Entries) == 0 {
		return format.Entry{}, false
	}
	e := ref.Entries[0]
	return e, !e.Lost && e.First < e.LiveFrom && e.LiveFrom < e.End()
}

// DeadBytes is the size of an object's chunks that end at or below its entry's first live record.
func DeadBytes(f format.Footer, e *format.Entry) (dead int64) {
	for i := range f.Len() {
		if c := f.Chunk(i); c.End() <= e.LiveFrom {
			dead += c.Len
		}
	}
	return dead
}

// TrimRow is ExpireRow for a watermark: the records below it have expired.
func TrimRow(row *format.Ref, watermark uint64) Expiry {
	for i := range row.Entries {
		if e := &row.Entries[i]; e.End() > watermark {
			return Expiry{Point: min(e.First, watermark), Entry: i, Straddles: max(e.First, e.LiveFrom) < watermark && !e.Lost}
		}
	}
	if row.End > watermark {
		return Expiry{Point: min(row.First, watermark)}
	}
	return Expiry{Whole: true, Point: row.End}
}

// ChunkStart is the first record of the chunk that holds a stream's record, or 0 if the footer
// has no such chunk.
func ChunkStart(f format.Footer, stream, record uint64) uint64 {
	for i := range f.Len() {
		if c := f.Chunk(i); c.Stream == stream && c.First <= record && record < c.End() {
			return c.First
		}
	}
	return 0
}
