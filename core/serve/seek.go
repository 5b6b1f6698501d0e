package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Seek finds where a read by time begins: at the first absorbed chunk that has a record with a
// timestamp or a later one, but not below the watermark. Without such a chunk the read begins where
// the absorbed records end. The host reads on from there, for the core does not look into chunks.
//
// Timestamps never fall within a stream, so Seek bisects the refs, one row a step.
type Seek struct {
	verb
	step   seekStep
	bucket string
	high   uint64       // the chunk begins here or before, or lies in entry
	entry  format.Entry // the catalog entry that holds the record high, if one was seen
	gapEnd uint64       // no ref held the record before this one: a trim or a deletion must explain that

	// SeqNum is the result. At every step, each record below it is trimmed or older than the timestamp.
	SeqNum uint64
}

type seekStep uint8

const (
	seekReadWatermark seekStep = iota
	seekReadWriter
	seekReadStream
	seekBisectRefs
	seekReadFooter
	seekDone
)

// Step seeks a timestamp in stream id.
func (s *Seek) Step(t core.Turn, e *core.Env, id, timestamp uint64) core.Verdict {
	for {
		switch core.AtStep(&t, s.step) {
		case seekReadWatermark:
			watermark, reason, v := lookup(&s.call, t, keys.Trim(id), format.DecodeNumber)
			if reason != None {
				return s.end(reason, v)
			}
			s.SeqNum, s.step = watermark.Val, seekReadWriter
		case seekReadWriter:
			writer, reason, v := lookup(&s.call, t, keys.Writer(id), format.DecodeWriter)
			if reason != None {
				return s.end(reason, v)
			}
			s.high, s.step = writer.Val.End, seekReadStream
		case seekReadStream: // The descriptor comes last: a live stream shows that no teardown had purged the other rows.
			stream, reason, v := readStream(&s.call, t, id)
			switch {
			case reason != None:
				return s.end(reason, v)
			case s.SeqNum < s.gapEnd:
				return s.end(Missing, v)
			}
			s.bucket, s.step = stream.Val.Bucket, seekBisectRefs
		case seekBisectRefs:
			if s.SeqNum >= s.high {
				s.step = seekReadFooter
				continue
			}
			middle := s.SeqNum + (s.high-s.SeqNum)/2
			reply, answered := s.call.AwaitFunc(t, func() core.Op {
				from, end := keys.RefRange(id, middle)
				return core.Scan(from, end, 1)
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome != core.OK:
				return core.Again
			}
			if reason := s.narrow(reply.Rows, middle, timestamp); reason == Missing {
				*s = Seek{step: seekReadWatermark, gapEnd: middle + 1}
			} else if reason != None {
				return s.end(reason, core.Done)
			}
		case seekReadFooter:
			if s.entry.Count == 0 || s.entry.Lost {
				return s.end(None, core.Done)
			}
			reply, answered := s.call.AwaitFunc(t, func() core.Op {
				object := core.Obj{Store: e.Stores.Home(s.entry.Class), Key: plan.ObjectOf(s.bucket, id, &s.entry).Key()}
				return core.ReadRange(object, s.entry.Footer.Off, s.entry.Footer.Len)
			})
			if !answered {
				return core.Working
			}
			// Without a footer the read begins at the entry, and finds out what is wrong.
			footer := footerOf(reply).footer
			for i := 0; i < footer.Len() && footer.Chunk(i).LastTimestamp < timestamp; i++ {
				chunk := footer.Chunk(i)
				s.SeqNum = max(s.SeqNum, chunk.End())
			}
			return s.end(None, core.Done)
		case seekDone:
			return core.Done
		}
	}
}

// narrow moves a bound past the middle, by the ref that holds it. The reason says why there is none.
func (s *Seek) narrow(rows []core.Row, middle, timestamp uint64) Reason {
	if len(rows) == 0 {
		return Missing
	}
	ref, err := plan.DecodeRefRow(rows[0])
	switch {
	case err != nil:
		return Damaged
	case ref.First > middle:
		return Missing
	}
	span := slices.IndexFunc(ref.Spans, func(x format.Span) bool { return x.Chunk.LastTimestamp >= timestamp })
	entry := slices.IndexFunc(ref.Entries, func(x format.Entry) bool { return x.LastTimestamp >= timestamp })
	switch {
	case span >= 0:
		s.high, s.entry = ref.Spans[span].Chunk.First, format.Entry{}
	case entry >= 0:
		s.high, s.entry = ref.Entries[entry].First, ref.Entries[entry]
	default:
		s.SeqNum = ref.End
	}
	if span > 0 || entry > 0 { // The part before it is too old.
		s.SeqNum = max(s.SeqNum, s.high)
	}
	return None
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (s *Seek) end(r Reason, v core.Verdict) core.Verdict {
	if v == core.Done {
		*s = Seek{step: seekDone, verb: verb{Reason: r}, SeqNum: s.SeqNum}
	}
	return v
}
