package world

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
)

// Object is one whole object; immutable, shared by clones.
type Object struct {
	Key    string
	Body   Body
	Born   core.Ms // true time at which it landed
	upload string  // that made it
}

// Size is the object's size in bytes.
func (o *Object) Size() int64 { return o.Body.size }

// Tail is the object's last n bytes, or all of them.
func (o *Object) Tail(n int64) string {
	n = min(n, o.Body.size)
	return o.Body.Read(o.Body.size-n, n)
}

// Upload is one unfinished multipart upload; immutable, shared by clones.
type Upload struct {
	ID    string
	Key   string
	Parts []Part  // sorted by number
	ended bool    // it was aborted or completed, and stands again only because a late part came
	when  core.Ms // when it began, or, if it has ended, when it ended
}

// Part is one part of an upload.
type Part struct {
	Num  int32
	Tag  string
	Body Body
}

// Bucket is one store: objects that are whole, and uploads that are not.
type Bucket struct {
	Name    core.Store
	Down    bool               // every request is lost: Unknown, and nothing happens
	Retired bool               // every request gets core.RetiredReply; what counts as removed is removed
	harmed  map[string]*Object // what readers get instead of an object; nil: nothing
	objects []*Object          // sorted by key
	uploads []*Upload          // sorted by key, then id
	ended   []*Upload          // aborted or completed: a part in flight may still find them
}

// Len is the number of objects.
func (b *Bucket) Len() int { return len(b.objects) }

// Object is object i, in key order.
func (b *Bucket) Object(i int) *Object { return b.objects[i] }

// Uploads is the unfinished uploads; the caller must not change it.
func (b *Bucket) Uploads() []*Upload { return b.uploads }

// Lookup is the object at key, or nil.
func (b *Bucket) Lookup(key string) *Object {
	if i, ok := b.find(key); ok {
		return b.objects[i]
	}
	return nil
}

func (b *Bucket) find(key string) (int, bool) {
	lo, hi := 0, len(b.objects)
	for lo < hi {
		h := int(uint(lo+hi) >> 1)
		switch strings.Compare(b.objects[h].Key, key) {
		case 0:
			return h, true
		case -1:
			lo = h + 1
		default:
			hi = h
		}
	}
	return lo, false
}

func absent() core.Reply { return core.Reply{Outcome: core.Absent} }

func refused(format string, args ...any) core.Reply {
	return core.Reply{Outcome: core.Refused, Val: fmt.Sprintf(format, args...)}
}

func (b *Bucket) stat(op *core.Op) core.Reply {
	o := b.Served(op.Key)
	if o == nil {
		return absent()
	}
	return core.Reply{Size: o.Size()}
}

func (b *Bucket) readRange(op *core.Op) core.Reply {
	o := b.Served(op.Key)
	switch {
	case o == nil:
		return absent()
	case op.Off >= o.Size():
		return core.Reply{Outcome: core.OutOfRange, Size: o.Size()}
	}
	return core.Reply{Val: o.Body.Read(op.Off, min(op.Len, o.Size()-op.Off)), Size: o.Size()}
}

// readTail answers a read of the last bytes. It returns the whole of a shorter object. Of an
// empty one no server returns a range.
func (b *Bucket) readTail(op *core.Op) core.Reply {
	o := b.Served(op.Key)
	switch {
	case o == nil:
		return absent()
	case o.Size() == 0 || op.Len <= 0:
		return core.Reply{Outcome: core.OutOfRange, Size: o.Size()}
	}
	return core.Reply{Val: o.Tail(op.Len), Size: o.Size()}
}

// fetch checks the bytes that a sink would get.
func (b *Bucket) fetch(op *core.Op) core.Reply {
	o := b.Served(op.Key)
	switch {
	case o == nil:
		return absent()
	case op.Off >= o.Size():
		return core.Reply{Outcome: core.OutOfRange, Size: o.Size()}
	case op.Off+op.Len > o.Size() || o.Body.CRC(op.Off, op.Len) != op.CRC:
		return core.Reply{Outcome: core.Damaged}
	}
	return core.Reply{Size: op.Len}
}

func (b *Bucket) list(op *core.Op) (r core.Reply) {
	i, _ := b.find(max(op.Key, op.End))
	for ; i < len(b.objects) && strings.HasPrefix(b.objects[i].Key, op.Key); i++ {
		if b.objects[i].Key <= op.End {
			continue
		}
		if len(r.Items) == int(op.Num) {
			r.More = true
			break
		}
		r.Items = append(r.Items, core.Item{Key: b.objects[i].Key, Size: b.objects[i].Size()})
	}
	return r
}

// create is a PUT with If-None-Match.
func (w *World) create(b *Bucket, op *core.Op, at When) core.Reply {
	body, bad := w.assemble(op.Body)
	if at.Received != nil {
		body = *at.Received
	} else if bad.Outcome != core.OK {
		return bad
	}
	if late := expired(op, at); late.Outcome != core.OK {
		return late
	}
	return w.stand(b, &Object{Key: op.Key, Body: body, Born: at.Now})
}

// Receive reads the body of a Create that lands later, when its sources may be gone. It returns nil
// for another operation, or if the body cannot be read.
func (w *World) Receive(op *core.Op) *Body {
	if op.Kind != core.KCreate {
		return nil
	}
	if body, bad := w.assemble(op.Body); bad.Outcome == core.OK {
		return &body
	}
	return nil
}

// stand puts an object under its key, unless one stands there.
func (w *World) stand(b *Bucket, o *Object) core.Reply {
	i, ok := b.find(o.Key)
	if ok && b.Served(o.Key) == nil && strings.HasPrefix(o.Key, keys.SlotsPrefix) { // The key of a lost slot is free.
		if b.harm(o.Key, o); o.Body.Equal(&b.objects[i].Body) {
			b.Restore(o.Key)
		}
		return core.Reply{}
	}
	if ok {
		return core.Reply{Outcome: core.Exists}
	}
	b.objects = slices.Insert(b.objects, i, o)
	w.Changes = append(w.Changes, Change{Kind: ObjectPut, Store: b.Name, Key: o.Key, Object: o})
	return core.Reply{}
}

func (w *World) delete(b *Bucket, op *core.Op) core.Reply {
	if i, ok := b.find(op.Key); ok {
		o := b.objects[i]
		b.objects = slices.Delete(b.objects, i, i+1)
		b.Restore(op.Key)
		w.Changes = append(w.Changes, Change{Kind: ObjectDel, Store: b.Name, Key: op.Key, Object: o})
	}
	return core.Reply{}
}

// expired refuses a request that was admitted after its NotAfter.
func expired(op *core.Op, at When) core.Reply {
	if at.Admitted > op.Until {
		return refused("request has expired")
	}
	return core.Reply{}
}

// assemble makes the bytes of a body, as a driver does before it sends them. It reads the
// sources of the pieces, and compares checksums. If a source is missing, the write is not sent:
// the reply is Refused, with "source absent", or "source unavailable" if no store could say.
func (w *World) assemble(pieces []core.Piece) (body Body, bad core.Reply) {
	for i := range pieces {
		p := &pieces[i]
		var got Body
		switch p.Kind {
		case core.Literal:
			got = Literal(p.Bytes)
		case core.Blob:
			got = BlobRange(p.Blob, p.Off, p.Len)
			if w.Blob != nil {
				got = w.Blob(p)
			}
		case core.Range:
			if got, bad = w.source(p); bad.Outcome != core.OK {
				return Body{}, bad
			}
		}
		if p.Kind != core.Literal && !p.NoCRC && got.CRC(0, got.size) != p.CRC {
			return Body{}, core.Reply{Outcome: core.Damaged, Val: "checksum of a piece"}
		}
		body.join(got)
	}
	return body, core.Reply{}
}

// source reads a piece from the first store that has it intact.
func (w *World) source(p *core.Piece) (Body, core.Reply) {
	unsure, damage := false, ""
	for k := -1; k < len(p.Also); k++ {
		from := p.From
		if k >= 0 {
			from = p.Also[k]
		}
		b := w.Bucket(from.Store)
		if b == nil || b.Down || b.Retired {
			unsure = true
			continue
		}
		if o := b.Served(from.Key); o != nil {
			switch {
			case p.Off < 0 || p.Len < 0 || p.Off+p.Len > o.Size():
				damage = "source shorter than its range"
			case !p.NoCRC && o.Body.CRC(p.Off, p.Len) != p.CRC:
				damage = "checksum of a piece"
			default:
				return o.Body.Slice(p.Off, p.Len), core.Reply{}
			}
		}
		unsure = unsure || w.unlit(b, from.Key)
	}
	if unsure {
		return Body{}, refused(SourceUnavailable)
	}
	if damage != "" {
		return Body{}, core.Reply{Outcome: core.Damaged, Val: damage}
	}
	return Body{}, refused(SourceAbsent)
}

// Reasons in Reply.Val of a write that was not sent because of a piece's source.
const (
	SourceAbsent      = "source absent"
	SourceUnavailable = "source unavailable"
)
