package plan

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// ArmTrim puts the marker that brings the retention duty to what lies below a stream's
// watermark. The trims of one Dials.TrimBucket share a marker. Its Policy field holds bits of the
// watermark, because a verifier of format 1 reports two retention markers of the same policy.
func ArmTrim(d *core.Dials, stream, watermark uint64, now core.Ms) core.Write {
	bucket, of := d.TrimBucket, keys.TrimOf(stream)
	key := keys.DueRetention(keys.ShardOfStream(of, d.Shards), (now/bucket+1)*bucket, of)
	return core.Put(key, format.RetentionMarker{Policy: uint32(watermark)}.Encode())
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
