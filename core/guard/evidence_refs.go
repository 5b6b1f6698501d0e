package guard

import (
	"slices"
	"sort"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// stream is what a job knows of one stream.
type stream struct {
	deleted   bool
	watermark uint64

	// A settle rewrite keeps these for the whole era.
	owed   ranges // records that the slots of the current batch hold
	looked ranges // records whose refs were read after they had been absorbed
	spans  ranges // records that were last seen in a span row of the era's chain

	*detail // nil: the job has not begun with the stream, or is through with it
}

// detail is what a job knows of a stream while it works on it.
type detail struct {
	rows     []string // the stream's keys in evidence.rows
	refs     []ref    // ascending
	seen     ranges   // refs has every ref whose last record is in these
	folded   uint64   // the refs of all records below were read, and dropped from refs
	newest   core.Ms  // of those records
	objects  []*settled
	accepted ranges // records whose loss a person has accepted
}

type ref struct {
	format.Ref
	rev     int64
	damaged bool // it does not decode
}

func (e *evidence) stream(id uint64) *stream {
	s := e.streams[id]
	if s == nil {
		s = &stream{}
		set(&e.streams, id, s)
	}
	return s
}

func (s *stream) details() *detail {
	if s.detail == nil {
		s.detail = &detail{}
	}
	return s.detail
}

// dropDetail keeps of a stream only what the close of a batch marker needs.
func (e *evidence) dropDetail(id uint64) {
	if s := e.streams[id]; s != nil && s.detail != nil {
		for _, key := range s.rows {
			delete(e.rows, key)
		}
		s.detail = nil
	}
}

func (e *evidence) forgetStream(id uint64) {
	e.dropDetail(id)
	delete(e.streams, id)
}

// forgetRefs makes the job look again.
func (s *stream) forgetRefs() {
	if s.detail == nil {
		return
	}
	s.refs, s.seen = nil, nil
	for _, o := range s.objects {
		o.dead = false
	}
}

// find returns the index of the first ref that ends above a record.
func (d *detail) find(record uint64) int {
	return sort.Search(len(d.refs), func(i int) bool { return d.refs[i].End > record })
}

// refAt returns the ref with a last record, or nil.
func (d *detail) refAt(last uint64) *ref {
	if i := d.find(last); i < len(d.refs) && d.refs[i].End == last+1 {
		return &d.refs[i]
	}
	return nil
}

// dropRefs drops the refs whose last record is in a range, because they are gone or replaced.
func (s *stream) dropRefs(from, end uint64) {
	i, k := s.find(from), s.find(max(from, end))
	for n := i; n < k; n++ {
		s.spans.remove(s.refs[n].First, s.refs[n].End)
	}
	s.refs = slices.Delete(s.refs, i, k)
}

// decodeRef decodes a row of a stream, unless the same revision of it is known.
func (d *detail) decodeRef(r *core.Row) ref {
	_, last, _ := keys.ParseRef(r.Key)
	if known := d.refAt(last); known != nil && known.rev == r.Rev && !known.damaged {
		return *known
	}
	x, err := format.DecodeRef(r.Val)
	if err != nil || x.End != last+1 {
		return ref{format.Ref{First: last, End: last + 1}, r.Rev, true}
	}
	return ref{x, r.Rev, false}
}

// learnRefs takes a page of refs.
func (e *evidence) learnRefs(op *core.Op, r *core.Reply) {
	id, from, end, ok := rangeOfStream(op)
	if !ok {
		e.learnSearch(op, r)
		return
	}
	s := e.stream(id)
	d, page := s.details(), make([]ref, len(r.Rows))
	known := from // No ref appears below one that exists.
	for i := range r.Rows {
		page[i] = d.decodeRef(&r.Rows[i])
		known = page[i].End
	}
	if r.More {
		end = known
	}
	s.dropRefs(from, end)
	d.seen.add(from, end)
	if e.isOf(keys.Denorm) {
		s.spans.remove(from, end)
		s.looked.add(from, max(known, min(end, s.owedEnd())))
	}
	if e.isOf(keys.Retention) && len(page) > 0 && page[0].First < from {
		d.fold(from, endless, 0) // A rewrite has replaced the earlier pages' refs, but their records keep their times.
	}
	for i := range page {
		e.putRef(s, &page[i])
	}
	d.judgeObjects()
	d.fold(from, max(end, known), e.refsKept())
}

// rangeOfStream returns the stream of a scan, and the last records of the refs that it asks for.
func rangeOfStream(op *core.Op) (id, from, end uint64, ok bool) {
	id, from, err := keys.ParseRef(op.Key)
	if err != nil {
		return 0, 0, 0, false
	}
	if _, all := keys.RefRange(id, 0); op.End == all {
		return id, from, endless, true
	}
	lastKey, includes := strings.CutSuffix(op.End, "\x00")
	endID, last, err := keys.ParseRef(lastKey)
	return id, from, last + 1, includes && err == nil && endID == id
}

func (e *evidence) putRef(s *stream, x *ref) {
	d := s.details()
	s.dropRefs(x.First, x.End)
	d.refs = slices.Insert(d.refs, d.find(x.First), *x)
	d.seen.add(x.First, x.End)
	if !e.isOf(keys.Denorm) {
		return
	}
	s.looked.add(x.First, x.End)
	if x.damaged || e.chain.isNamedBy(&x.Ref) {
		s.spans.add(x.First, x.End)
	} else {
		s.spans.remove(x.First, x.End)
	}
}

// learnRefWrite takes the job's own write of a ref.
func (e *evidence) learnRefWrite(w *core.Write, r core.Row) {
	id, last, _ := keys.ParseRef(r.Key)
	s := e.stream(id)
	d := s.details()
	if w.Verb == core.VPut {
		if d.seen != nil { // An absorb has read no refs, and needs none.
			x := d.decodeRef(&r)
			e.putRef(s, &x)
			d.judgeObjects()
		}
		return
	}
	end := last + 1
	if w.Verb == core.VDelRange {
		_, end, _ = keys.ParseRef(w.Val)
	}
	s.dropRefs(last, end)
}

// refsKept is how many spans and entries a job keeps of a stream before its last page.
func (e *evidence) refsKept() int {
	const rows = 2 * core.MaxEntriesPerRow
	if d := &e.env.Dials; e.isOf(keys.Denorm) {
		return d.OutputChunks + d.SpansPerRow + rows
	}
	return rows
}

// fold bounds the refs around the page [from, end). Those behind it are of an earlier pass, and go. Of
// those before it, the ones beyond a number of spans and entries leave only their newest time.
func (d *detail) fold(from, end uint64, kept int) {
	if i := d.find(end); i < len(d.refs) {
		d.refs = slices.Delete(d.refs, i, len(d.refs))
		d.seen.remove(end, endless)
	}
	n := d.find(from)
	for ; n > 0 && kept > 0; n-- {
		kept -= max(len(d.refs[n-1].Spans)+len(d.refs[n-1].Entries), 1)
	}
	if n == 0 {
		return
	}
	for i := range d.refs[:n] {
		if x := &d.refs[i]; !x.damaged && x.End > d.folded && d.seen.cover(d.folded, x.End) {
			d.folded, d.newest = x.End, max(d.newest, newestOf(&x.Ref))
		}
	}
	d.seen.remove(0, d.refs[n-1].End)
	d.refs = slices.Delete(d.refs, 0, n)
}

func newestOf(x *format.Ref) (newest core.Ms) {
	for i := range x.Spans {
		newest = max(newest, x.Spans[i].Chunk.Newest)
	}
	for i := range x.Entries {
		newest = max(newest, x.Entries[i].Newest)
	}
	return newest
}

// isLive reports whether an entry keeps its object alive.
func isLive(n *format.Entry) bool { return !n.Lost && n.LiveFrom < n.End() }

// objectOf returns the name of the object of an entry.
func objectOf(bucket string, id uint64, n *format.Entry) keys.Settled {
	return keys.Settled{Bucket: bucket, Stream: id, Epoch: n.Epoch, First: n.First, Revision: n.Revision,
		Inc: keys.Incarnation{Generation: n.Generation, CreatedRev: n.CreatedRev}, HasInc: true}
}

// entryAt returns the entry of some refs that begins with a record, or nil.
func entryAt(refs []ref, first uint64) *format.Entry {
	for i := range refs {
		if x := &refs[i]; x.First <= first && first < x.End {
			k := sort.Search(len(x.Entries), func(k int) bool { return x.Entries[k].First >= first })
			if k < len(x.Entries) && x.Entries[k].First == first {
				return &x.Entries[k]
			}
		}
	}
	return nil
}

// entryOf returns the entry of some refs that names an object, or nil.
func entryOf(refs []ref, name keys.Settled) *format.Entry {
	if n := entryAt(refs, name.First); n != nil && !n.Lost && objectOf(name.Bucket, name.Stream, n) == name {
		return n
	}
	return nil
}
