package duty

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// recordSize is how long a record is: fixed, so that content follows from the
// sequence number.
const recordSize = 16

func record(stream, seq uint64) string { return fmt.Sprintf("s%05d#%09d", stream, seq)[:recordSize] }

// mintChain makes a chain in the stores of a class.
func (l *lab) mintChain(star string, epoch uint64, class core.Class) {
	l.PutRow(keys.ChainConst(star, epoch), format.ChainConst{Class: class, Stores: l.Stores.ByClass[class], Pipeline: 4, Birth: l.Now}.Encode())
	l.PutRow(keys.ChainHead(star, epoch), format.ChainHead{State: format.ChainOpen}.Encode())
	l.PutRow(keys.ChainTrim(star, epoch), format.ChainTrim{}.Encode())
}

// create makes a stream.
func (l *lab) create(id uint64, maxAge core.Ms) {
	if last, err := format.DecodeNumber(l.Row(keys.StreamCounter(id)).Val); err != nil || last < id {
		l.PutRow(keys.StreamCounter(id), format.EncodeNumber(id))
	}
	l.PutRow(keys.Stream(id), format.Stream{Bucket: "b", Name: fmt.Sprint("n", id), MaxAge: maxAge, Birth: l.Now}.Encode())
}

// append1 names what a slot holds of one stream: so many records.
type append1 struct {
	stream uint64
	count  int
}

// addBatch writes slots onto a chain and absorbs them as one batch: the objects, a
// batch marker, one span row a stream, the checkpoint.
func (l *lab) addBatch(star string, epoch uint64, crossing bool, slots ...[]append1) (marker string) {
	c, _ := format.DecodeChainConst(l.Row(keys.ChainConst(star, epoch)).Val)
	head, _ := format.DecodeChainHead(l.Row(keys.ChainHead(star, epoch)).Val)
	mark := format.BatchMarker{Class: c.Class, Birth: l.Now, Crossing: crossing, Ready: l.Now + l.Dials.AgeCap[c.Class]}
	if crossing {
		mark.Ready = l.Now + l.Dials.Linger[c.Class]
	}
	var order []uint64
	spans := map[uint64][]format.Span{}
	firstSlot := head.Checkpoint
	for i, ps := range slots {
		slot := firstSlot + uint64(i)
		var body strings.Builder
		var chunks []format.Chunk
		for _, p := range ps {
			at := uint64(len(l.want[p.stream]) / recordSize)
			data := ""
			for k := range uint64(p.count) {
				data += record(p.stream, at+k)
			}
			l.want[p.stream] += data
			chunks = append(chunks, format.Chunk{Stream: p.stream, First: at, Count: uint32(p.count), CRC: format.CRC([]byte(data)),
				Off: int64(body.Len()), Len: int64(len(data)), Oldest: l.Now, Newest: l.Now})
			body.WriteString(data)
		}
		tail, w := format.EncodeSlotTail(int64(body.Len()), chunks, format.Links{}, l.busyChunks)
		for _, st := range c.Stores {
			l.PutObject(core.Obj{Store: st, Key: keys.Slot(star, epoch, slot)}, body.String()+tail)
		}
		mark.Slots = append(mark.Slots, format.BatchSlot{Slot: slot, Footer: w})
		for _, ch := range chunks {
			if spans[ch.Stream] == nil {
				order = append(order, ch.Stream)
			}
			spans[ch.Stream] = append(spans[ch.Stream], format.Span{Slot: slot, Footer: w, Chunk: ch})
		}
	}
	shard := keys.ShardOfChain(star, epoch, l.Dials.Shards)
	marker = keys.DueDenorm(shard, star, epoch, firstSlot)
	l.PutRow(marker, mark.Encode())
	l.PutRow(keys.SchedDenorm(shard, mark.Ready, star, epoch, firstSlot), "")
	for _, id := range order {
		ss := spans[id]
		end := ss[len(ss)-1].Chunk.End()
		l.PutRow(keys.Ref(id, end-1), format.Ref{Kind: format.SpanRow, First: ss[0].Chunk.First, End: end, Star: star, Epoch: epoch,
			Class: c.Class, Stores: c.Stores, Spans: ss}.Encode())
		l.PutRow(keys.Writer(id), format.Writer{Star: star, Epoch: epoch, End: end}.Encode())
	}
	head.Checkpoint += uint64(len(slots))
	l.PutRow(keys.ChainHead(star, epoch), head.Encode())
	return marker
}

// settled puts a settled object and returns the entry that names it; the caller
// puts the row.
func (l *lab) settled(id uint64, chunks []int, times ...core.Ms) format.Entry {
	at := uint64(len(l.want[id]) / recordSize)
	l.Raise(l.Meta.Rev() + 1)
	e := format.Entry{Epoch: 1, First: at, LiveFrom: at, Generation: 1, CreatedRev: l.Meta.Rev()}
	var body string
	var cs []format.Chunk
	for i, n := range chunks {
		data := ""
		for k := range uint64(n) {
			data += record(id, at+k)
		}
		c := format.Chunk{Stream: id, First: at, Count: uint32(n), CRC: format.CRC([]byte(data)), Off: int64(len(body)), Len: int64(len(data)), Oldest: l.Now, Newest: l.Now}
		if len(times) > i {
			c.Oldest, c.Newest = times[i], times[i]
		}
		cs = append(cs, c)
		body += data
		at += uint64(n)
	}
	l.want[id] += body
	tail, w := format.EncodeTail(format.SettledObject, int64(len(body)), cs)
	e.Count, e.Footer, e.Bytes = at-e.First, w, int64(len(body)+len(tail))
	e.Oldest, e.Newest = cs[0].Oldest, cs[len(cs)-1].Newest
	l.PutObject(core.Obj{Store: "std", Key: objectKey(id, &e)}, body+tail)
	return e
}

func objectKey(id uint64, e *format.Entry) string {
	return keys.Settled{Bucket: "b", Stream: id, Epoch: e.Epoch, First: e.First, Revision: e.Revision,
		Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true}.Key()
}

// catalog puts a row of entries.
func (l *lab) catalog(id uint64, es ...format.Entry) {
	end := es[len(es)-1].End()
	l.PutRow(keys.Ref(id, end-1), format.Ref{Kind: format.CatalogRow, First: es[0].First, End: end, Entries: es}.Encode())
}

// readStream is what a reader gets of a stream from its watermark on.
func (l *lab) readStream(id uint64) string {
	_, at, live := l.stream(id)
	if !live {
		return ""
	}
	var b strings.Builder
	for _, k := range l.Keys(fmt.Sprintf("ref/%016x/", id)) {
		row, err := format.DecodeRef(l.Row(k).Val)
		if err != nil {
			return "damaged row " + k
		}
		for i := range row.Spans {
			c := &row.Spans[i].Chunk
			if o := l.Object(core.Obj{Store: row.Stores[0], Key: keys.Slot(row.Star, row.Epoch, row.Spans[i].Slot)}); c.End() > at && o != "" {
				skip := max(at, c.First) - c.First
				b.WriteString(o[c.Off+int64(skip*recordSize) : c.Off+c.Len])
			}
		}
		for i := range row.Entries {
			e := &row.Entries[i]
			if e.Lost {
				fmt.Fprintf(&b, "[lost %d-%d]", e.First, e.End())
				continue
			}
			o := l.Object(core.Obj{Store: "std", Key: objectKey(id, e)})
			tail, err := format.ParseTail(o, int64(len(o)))
			if err != nil {
				continue
			}
			for n := range tail.Footer.Len() {
				if c := tail.Footer.Chunk(n); c.End() > max(at, e.LiveFrom) {
					skip := max(at, c.First) - c.First
					b.WriteString(o[c.Off+int64(skip*recordSize) : c.Off+c.Len])
				}
			}
		}
	}
	return b.String()
}
