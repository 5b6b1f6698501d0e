package law

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core/format"
	"nova/core/keys"
)

// stream is everything that stands or is said about one stream.
type stream struct {
	id    uint64
	dirty bool

	desc        value[format.Stream]
	watermark   value[uint64]
	writer      value[format.Writer]
	refs        []*ref // by last
	damagedRefs int    // ref rows that do not decode

	teardownMarkers int // that stand or are parked
	markers         []streamMarker
	producer        bool    // the producer handle stands
	addresses       []*fact // name rows that hold the stream's id

	trimAsked     uint64 // clients asked for a trim up to here
	deleteAsked   bool   // a client asked for the deletion
	teardown      teardownProgress
	lastRetention *streamMarker // the retention marker that was written last, or nil
	hadRows       bool          // a ref row stood since lastRetention was written

	losses []reach       // records whose loss a person accepted
	acks   []*ackedChunk // by first

	judgedIn  rowContext // in which refs and acks were judged last
	staleRefs []*ref     // to be judged
	staleAcks []*ackedChunk
	badRefs   int         // rows with breaches
	badAcks   int         // acknowledged chunks with a breach
	dropped   []refTarget // named by rows until they changed or went; countRefsOut counts them
}

// rowContext is what the judgement of every row of a stream depends on.
type rowContext struct {
	live      bool
	bucket    string
	watermark uint64
}

// ref is one ref row of a stream.
type ref struct {
	fact    *fact
	stream  *stream
	last    uint64
	row     format.Ref
	damaged bool

	stale   bool        // in the stream's staleRefs
	gone    bool        // the row was deleted or replaced
	targets []refTarget // named by live refs in the row, as last judged
	bad     []Breach
}

func (s *stream) empty() bool {
	return !s.desc.present && !s.watermark.present && !s.writer.present && !s.producer && len(s.refs)+len(s.acks)+len(s.dropped)+len(s.addresses)+len(s.markers) == 0 && s.trimAsked == 0 && !s.deleteAsked
}

func (s *stream) findRef(last uint64) (int, bool) {
	return slices.BinarySearchFunc(s.refs, last, func(r *ref, last uint64) int { return cmp.Compare(r.last, last) })
}

// live reports whether a descriptor stands that is no tombstone.
func (s *stream) live() bool { return s.desc.ok() && !s.desc.v.Deleted }

// judgeStream judges laws 1, 2, 3, 5 and 8 on a stream, and dates the deaths of what
// its rows no longer name.
func (j *Judge) judgeStream(s *stream) (bad []Breach) {
	if j.scope == Chains {
		// This judge has only some rows of the stream. It judges whether their slots stand.
		if s.desc.damaged || s.watermark.damaged {
			return nil
		}
		return j.judgeRows(s, nil)
	}
	bad = j.judgeWalked(s, bad)
	bad = j.judgeMarkers(s, bad)
	bad = j.judgeServingRows(s, bad)
	for i := 1; i < len(s.refs); i++ {
		a, b := s.refs[i-1], s.refs[i]
		if !a.damaged && !b.damaged && b.row.First < a.row.End {
			bad = append(bad, Breach{2, b.fact.row.Key, "the row overlaps the one before it"})
		}
	}
	if s.desc.damaged || s.watermark.damaged {
		return bad // a breach of law 0; what the rows named stays named
	}
	bad = j.judgeRows(s, bad)
	if s.live() && s.damagedRefs == 0 {
		bad = j.judgeCover(s, bad)
		bad = j.judgeAcks(s, bad)
	}
	return bad
}

// judgeRows judges laws 2 and 3 on the rows that changed, and on those whose slots,
// objects, stream or watermark did.
func (j *Judge) judgeRows(s *stream, bad []Breach) []Breach {
	s.markAllAffected()
	for _, r := range s.staleRefs {
		if r.stale = false; !r.gone {
			j.judgeRow(s, r)
		}
	}
	clear(s.staleRefs)
	s.staleRefs = s.staleRefs[:0]
	j.countRefsOut(s)
	if s.live() && s.badRefs > 0 {
		for _, r := range s.refs {
			bad = append(bad, r.bad...)
		}
	}
	return bad
}

// markAllAffected has rows and acknowledged chunks judged anew if the descriptor or the
// watermark changed: all of them, or those that the watermark has passed.
func (s *stream) markAllAffected() {
	now := rowContext{s.live(), s.desc.v.Bucket, s.watermark.v}
	was := s.judgedIn
	if now == was {
		return
	}
	s.judgedIn = now
	lo, hi := min(was.watermark, now.watermark), max(was.watermark, now.watermark)
	if now.live != was.live || now.bucket != was.bucket {
		lo, hi = 0, 1<<64-1
	}
	for _, r := range s.refs { // all of them: rows that overlap need not be sorted by First
		if r.row.First < hi && r.row.End > lo {
			s.markRef(r)
		}
	}
	for _, p := range s.acks {
		if p.First < hi && p.End() > lo {
			s.markAck(p)
		}
	}
}

// judgeWalked judges law 1 on a stream's rows. The objects that they name go only
// after a duty has walked the rows, so a marker of such a duty must stand.
func (j *Judge) judgeWalked(s *stream, bad []Breach) []Breach {
	key := keys.Stream(s.id)
	switch {
	case s.desc.damaged:
	case !s.desc.present:
		if len(s.refs) > 0 {
			j.evaluated(1)
			bad = append(bad, Breach{1, s.refs[0].fact.row.Key, "the row's stream has neither descriptor nor tombstone: no walk comes for it"})
		}
	case s.desc.v.Deleted:
		j.evaluated(1)
		if s.teardownMarkers == 0 {
			bad = append(bad, Breach{1, key, "the stream is deleted, and no teardown marker exists"})
		}
	case s.desc.v.MaxAge > 0 && len(s.refs) > 0:
		j.evaluated(1)
		if !s.retentionStands() {
			bad = append(bad, Breach{1, key, "the stream has rows and an age policy, and no retention marker of that policy exists"})
		}
	}
	return bad
}

// retentionStands reports whether a retention marker of the stream's policy stands. A
// marker of an earlier policy never looks at a row. A marker that does not decode may
// be the one.
func (s *stream) retentionStands() bool {
	return slices.ContainsFunc(s.markers, func(m streamMarker) bool {
		_, kind := m.due.Retention()
		return m.due.Queue == keys.Retention && (m.damaged || (kind == keys.ByAge && m.policy == s.desc.v.Policy))
	})
}

// judgeRow judges laws 2 and 3 on one row, and counts the refs in it. Rows of a stream
// that does not live are no refs.
func (j *Judge) judgeRow(s *stream, r *ref) {
	if len(r.bad) > 0 {
		s.badRefs--
	}
	j.scratch, r.bad = j.scratch[:0], nil
	if s.live() && !r.damaged {
		j.scratch, r.bad = j.judgeReadable(s, r, j.scratch, nil)
	}
	if len(r.bad) > 0 {
		s.badRefs++
	}
	j.countRefsIn(r, j.scratch)
}

// judgeReadable appends to targets what a row of a live stream names, and to bad what
// cannot be read of it.
func (j *Judge) judgeReadable(s *stream, r *ref, targets []refTarget, bad []Breach) ([]refTarget, []Breach) {
	watermark := s.watermark.v
	if r.row.Kind == format.SpanRow {
		c := j.chain(r.row.Star, r.row.Epoch)
		for i := range r.row.Spans {
			sp := &r.row.Spans[i]
			if sp.Chunk.End() <= watermark {
				continue
			}
			targets = append(targets, slotTarget(r.row.Star, r.row.Epoch, sp.Slot))
			if j.scope == Streams {
				continue
			}
			j.evaluated(2)
			if why := j.spanBroken(c, &r.row, sp); why != "" {
				bad = append(bad, Breach{2, r.fact.row.Key, fmt.Sprintf("records [%d, %d) in slot %d: %s", sp.Chunk.First, sp.Chunk.End(), sp.Slot, why)})
			}
		}
		return targets, bad
	}
	for i := range r.row.Entries {
		e := &r.row.Entries[i]
		from := max(e.First, e.LiveFrom, watermark)
		if above := max(e.First, watermark); e.LiveFrom > above && !e.Lost {
			bad = append(bad, Breach{3, r.fact.row.Key, fmt.Sprintf("records [%d, %d) are not below the watermark, and the entry holds them no more", above, e.LiveFrom)})
		}
		if e.Lost || from >= e.End() {
			continue
		}
		targets = append(targets, entryTarget(s.id, e))
		j.evaluated(2)
		if why := j.entryBroken(s, e, from); why != "" {
			bad = append(bad, Breach{2, r.fact.row.Key, fmt.Sprintf("records [%d, %d): %s", from, e.End(), why)})
		}
	}
	return targets, bad
}

// spanBroken says why a span's bytes cannot be read, or will soon be deleted; "" if
// nothing is wrong.
func (j *Judge) spanBroken(c *chain, row *format.Ref, sp *format.Span) string {
	why := "no store of the set holds the slot"
	s := c.slot(sp.Slot)
	for _, st := range row.Stores {
		o := s.objectIn(st)
		if o == nil {
			continue
		}
		if why = j.chunkBroken(o, sp); why == "" {
			break
		}
	}
	if why == "" && !c.rewriteOwed(s) {
		why = "no batch marker exists for the slot, so it will be trimmed"
	}
	return why
}

func (j *Judge) chunkBroken(o *object, sp *format.Span) string {
	if !o.sound || o.tail.Kind != format.SlotObject {
		return "the object at the slot's key is no slot"
	}
	i := o.findChunk(sp.Chunk.Stream, sp.Chunk.First)
	switch {
	case i < 0 || o.chunks[i] != sp.Chunk:
		return "the slot's footer does not have the chunk"
	case o.tail.Window != sp.Footer:
		return "the slot's footer lies elsewhere"
	}
	return j.bytesBroken(o, i)
}

func (j *Judge) bytesBroken(o *object, i int) string {
	if o.chunks[i].Lost() {
		return ""
	}
	switch j.verify(o, i) {
	case differs:
		return fmt.Sprintf("the bytes of chunk %d in %s are not what the footer says", i, objectName(o.addr))
	case unreadable:
		return fmt.Sprintf("the bytes of chunk %d in %s could not be read", i, objectName(o.addr))
	}
	return ""
}

// settledObject is the object that an entry names, or nil if none stands.
func (j *Judge) settledObject(s *stream, e *format.Entry) *object {
	g := j.groups[groupID{s.id, e.Epoch, e.First, e.Revision}]
	if g == nil {
		return nil
	}
	inc, home := keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, j.home(e.Class)
	for _, o := range g.objects {
		if o.key.Inc == inc && o.addr.Store == home && o.key.Bucket == s.desc.v.Bucket {
			return o
		}
	}
	return nil
}

// entryBroken says why the records of an entry cannot be read, from the record from to
// the entry's end; "" if nothing is wrong.
func (j *Judge) entryBroken(s *stream, e *format.Entry, from uint64) string {
	o := j.settledObject(s, e)
	switch {
	case o == nil:
		return "the object does not exist"
	case !o.sound || o.tail.Kind != format.SettledObject:
		return "the object is no settled object"
	case o.tail.Window != e.Footer:
		return "the object's footer lies elsewhere"
	case o.size != e.Bytes:
		return "the object has another size"
	case savedBy(o.chunks) != e.Saved:
		return "the object has another size before compression"
	}
	for i := o.searchRecord(s.id, from); from < e.End(); i++ {
		var c format.Chunk
		if i < len(o.sorted) {
			c = o.chunks[o.sorted[i]]
		}
		if c.Stream != s.id || c.First > from || c.End() <= from {
			return fmt.Sprintf("the object does not hold record %d", from)
		}
		if why := j.bytesBroken(o, int(o.sorted[i])); why != "" {
			return why
		}
		from = c.End()
	}
	return ""
}

func savedBy(chunks []format.Chunk) (bytes int64) {
	for i := range chunks {
		bytes += chunks[i].Saved
	}
	return bytes
}

// judgeCover judges law 3 as far as that needs no knowledge of what was acknowledged:
// the rows of a live stream cover it from the watermark to the writer record's end.
func (j *Judge) judgeCover(s *stream, bad []Breach) []Breach {
	next := s.watermark.v
	for _, r := range s.refs {
		if r.row.End <= next {
			continue
		}
		j.evaluated(3)
		if r.row.First > next {
			bad = append(bad, Breach{3, r.fact.row.Key, fmt.Sprintf("records [%d, %d), before the row, are in no row", next, r.row.First)})
		}
		next = r.row.End
	}
	if !s.writer.ok() {
		return bad
	}
	end := s.writer.v.End
	j.evaluated(3)
	if next < end {
		bad = append(bad, Breach{3, keys.Writer(s.id), fmt.Sprintf("records [%d, %d) are absorbed, and in no row", next, end)})
	}
	if n := len(s.refs); n > 0 && s.refs[n-1].row.End > end {
		bad = append(bad, Breach{3, s.refs[n-1].fact.row.Key, fmt.Sprintf("the row reaches beyond the writer's end, %d", end)})
	}
	return bad
}
