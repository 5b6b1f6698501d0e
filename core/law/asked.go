package law

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Ask is a client's request to remove records of a stream.
type Ask struct {
	Stream uint64
	Trim   uint64 // remove the records below
	Delete bool   // delete the stream
}

// ExpectAsks promises the judge a change Asked for every request to remove records, before
// the request is carried out. From then on law 3 also judges why records went. A
// watermark may rise over records that a client asked to trim, or that are older
// than the age policy. A tombstone needs a client's request, or delete-on-empty. Only a host that plays
// the clients can keep this promise.
func (j *Judge) ExpectAsks() { j.hearsAsks = true }

func (j *Judge) noteAsk(a Ask) {
	s := j.stream(a.Stream)
	s.trimAsked = max(s.trimAsked, a.Trim)
	s.deleteAsked = s.deleteAsked || a.Delete
}

// judgeTrim judges law 3 as a watermark rises: records go only if a client asked for it,
// or if they are too old.
func (j *Judge) judgeTrim(was, is core.Row) {
	id, err := keys.ParseTrim(is.Key)
	to, err2 := format.DecodeNumber(is.Val)
	from := uint64(0)
	if was.Rev != 0 {
		from, _ = format.DecodeNumber(was.Val)
	}
	if err == nil && err2 == nil && to > from {
		j.evaluated(3)
		j.judgeWatermark(is.Key, j.stream(id), from, to)
	}
}

// judgeTombstone judges law 3 as a tombstone is written: a client must have asked for it, or
// the stream must have been empty for as long as its configuration says.
func (j *Judge) judgeTombstone(was, is core.Row) {
	id, err := keys.ParseStream(is.Key)
	a, b, ok := both(format.DecodeStream, was, is)
	if err != nil || !ok || a.Deleted || !b.Deleted {
		return
	}
	j.evaluated(3)
	switch s := j.stream(id); {
	case s.deleteAsked:
	case a.DeleteOnEmpty == 0:
		j.transient = append(j.transient, Breach{3, is.Key, "the stream is deleted, and no client asked for it"})
	case s.watermark.v < s.writer.v.End:
		j.transient = append(j.transient, Breach{3, is.Key, fmt.Sprintf("the stream is deleted as empty, and has records [%d, %d)", s.watermark.v, s.writer.v.End)})
	case max(a.Birth, s.writer.v.Newest)+a.DeleteOnEmpty > j.now+j.dials.Skew:
		j.transient = append(j.transient, Breach{3, is.Key, fmt.Sprintf("the stream is deleted as empty before its minimum age of %d ms", a.DeleteOnEmpty)})
	}
}

// judgeWatermark judges a watermark that rises from from to to: each chunk that it
// passes, in whole or in part. What counts is record time; the clock of the process
// that raised the watermark may be ahead by the skew.
func (j *Judge) judgeWatermark(key string, s *stream, from, to uint64) {
	if from = max(from, s.trimAsked); from >= to {
		return
	}
	refuse := func(first, end uint64, why string) {
		j.transient = append(j.transient, Breach{3, key, fmt.Sprintf("the watermark rises to %d over records [%d, %d): no client asked for it, and %s", to, first, end, why)})
	}
	if !s.live() || s.desc.v.MaxAge == 0 {
		refuse(from, to, "no age policy exists")
		return
	}
	age := s.desc.v.MaxAge
	judge := func(first, end uint64, newest core.Ms) {
		if first < to && end > from && newest+age > j.now+j.dials.Skew {
			refuse(max(first, from), min(end, to), fmt.Sprintf("the newest is of %d, the policy is %d ms, and it is %d", newest, age, j.now))
		}
	}
	for _, r := range s.refs {
		for i := range r.row.Spans {
			c := &r.row.Spans[i].Chunk
			judge(c.First, c.End(), c.Newest)
		}
		for i := range r.row.Entries {
			j.judgeEntryAge(s, &r.row.Entries[i], judge)
		}
	}
}

// judgeEntryAge calls judge for each chunk of an entry's object, or once for the whole
// entry if the object cannot be read.
func (j *Judge) judgeEntryAge(s *stream, e *format.Entry, judge func(first, end uint64, newest core.Ms)) {
	from := max(e.First, e.LiveFrom)
	o := j.settledObject(s, e)
	if e.Lost || o == nil || !o.sound {
		judge(from, e.End(), e.Newest)
		return
	}
	for i := o.searchRecord(s.id, from); i < len(o.sorted); i++ {
		c := &o.chunks[o.sorted[i]]
		if c.Stream != s.id || c.First >= e.End() {
			return
		}
		judge(max(c.First, from), c.End(), c.Newest)
	}
}
