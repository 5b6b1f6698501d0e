package serve

import (
	"errors"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/wire"
)

// ErrRequest is wrapped by every error of the decoders in this file.
var ErrRequest = errors.New("no request or answer of this version")

const wireVersion = 1

const (
	leastChunk = 13 // bytes that a chunk has at least, encoded
	leastOrder = 3
	leastAck   = 4
	leastTail  = 2
)

// Encode is the request as a queue carries it.
func (r Request) Encode() string {
	w := wire.Writer{wireVersion, byte(r.Verb)}
	w.Uint(r.ID)
	switch r.Verb {
	case VerbOpen, VerbTail:
		w.Uint(r.Stream)
	case VerbTakeOver:
		w.Uint(r.Stream)
		w.Uint(r.Epoch)
	case VerbAppend:
		w.Uint(uint64(len(r.Chunks)))
		for i := range r.Chunks {
			r.Chunks[i].encode(&w)
		}
	case VerbTails:
		w.Uint(uint64(len(r.Tails)))
		for _, tail := range r.Tails {
			w.Uint(tail.ID)
			w.Uint(tail.Stream)
		}
	case VerbStores:
		w.Uint(r.Epoch)
		w.Uint(uint64(len(r.Answering)))
		for _, store := range r.Answering {
			w.Text(string(store))
		}
	case VerbExpire:
		if len(r.InUse) > 0 { // Older journals have no list.
			w.Uint(uint64(len(r.InUse)))
		}
		for _, stream := range r.InUse {
			w.Uint(stream)
		}
	}
	return string(w)
}

func (c *AppendChunk) encode(w *wire.Writer) {
	w.Uint(c.Stream)
	w.Uint(uint64(c.Count))
	w.Uint(uint64(c.CRC))
	w.Uint(uint64(c.Len))
	w.Uint(c.Blob)
	w.Int(int64(c.Oldest))
	w.Int(int64(c.Newest))
	w.Uint(c.FirstTimestamp)
	w.Uint(c.LastTimestamp)
	w.Uint(c.Session)
	if w.Byte(bits(c.Follows, c.Busy, c.Saved != 0)); c.Saved != 0 {
		w.Uint(uint64(c.Saved))
	}
	c.Condition.encode(w)
	w.Uint(uint64(len(c.Orders)))
	for _, o := range c.Orders {
		w.Uint(uint64(o.Record))
		if w.Flag(o.Fences); o.Fences {
			w.Text(o.Token)
		} else {
			w.Uint(o.Trim)
		}
	}
}

// bits packs booleans, the first in the lowest bit.
func bits(all ...bool) (packed byte) {
	for bit, set := range all {
		if set {
			packed |= 1 << bit
		}
	}
	return packed
}

func (c *Condition) encode(w *wire.Writer) {
	w.Byte(bits(c.HasNext, c.HasToken, c.Epoch != 0))
	if c.HasNext {
		w.Uint(c.Next)
	}
	if c.HasToken {
		w.Text(c.Token)
	}
	if c.Epoch != 0 {
		w.Uint(c.Epoch)
	}
}

// DecodeRequest decodes a request, strictly: every field in bounds, nothing left
// over. Of a request that does not decode it returns the ID as far as it is known.
func DecodeRequest(s string) (Request, error) {
	p := wire.Reader{Rest: s}
	var r Request
	p.Need(p.Byte() == wireVersion)
	r.Verb = Verb(p.Byte())
	r.ID = p.Uint()
	switch r.Verb {
	case VerbOpen, VerbTail:
		r.Stream = p.Uint()
	case VerbTakeOver:
		r.Stream, r.Epoch = p.Uint(), p.Uint()
	case VerbAppend:
		r.Chunks = wire.List(&p, leastChunk, func() AppendChunk { return decodeChunk(&p) })
		p.Need(len(r.Chunks) > 0 && len(r.Chunks) <= MaxChunks)
	case VerbTails:
		r.Tails = wire.List(&p, leastTail, func() TailRequest { return TailRequest{ID: p.Uint(), Stream: p.Uint()} })
	case VerbStores:
		r.Epoch = p.Uint()
		r.Answering = wire.List(&p, 1, func() core.Store { return core.Store(p.Text()) })
		p.Need(len(r.Answering) > 0)
	case VerbExpire:
		if p.Rest != "" {
			r.InUse = wire.List(&p, 1, p.Uint)
			p.Need(len(r.InUse) > 0)
		}
	case VerbClose, VerbRenew:
	default:
		p.Need(false)
	}
	if !p.Whole() {
		return Request{ID: r.ID}, fmt.Errorf("decode request %d of %d bytes: %w", r.ID, len(s), ErrRequest)
	}
	return r, nil
}

func decodeChunk(p *wire.Reader) (c AppendChunk) {
	c.Stream = p.Uint()
	c.Count = p.Uint32()
	c.CRC = p.Uint32()
	c.Len = int64(p.Uint())
	c.Blob = p.Uint()
	c.Oldest = core.Ms(p.Int())
	c.Newest = core.Ms(p.Int())
	c.FirstTimestamp = p.Uint()
	c.LastTimestamp = p.Uint()
	c.Session = p.Uint()
	is := p.Below(8)
	c.Follows, c.Busy = is&1 != 0, is&2 != 0
	if is&4 != 0 {
		c.Saved = int64(p.Uint())
		p.Need(c.Saved > 0 && c.Saved <= format.MaxSaved)
	}
	has := p.Below(8)
	if c.Condition.HasNext = has&1 != 0; c.Condition.HasNext {
		c.Condition.Next = p.Uint()
	}
	if c.Condition.HasToken = has&2 != 0; c.Condition.HasToken {
		c.Condition.Token = p.Text()
	}
	if has&4 != 0 {
		c.Condition.Epoch = p.Uint()
		p.Need(c.Condition.Epoch != 0)
	}
	c.Orders = wire.List(p, leastOrder, func() (o Order) {
		o.Record = p.Uint32()
		if o.Fences = p.Flag(); o.Fences {
			o.Token = p.Text()
		} else {
			o.Trim = p.Uint()
		}
		p.Need(o.Record < c.Count && len(o.Token) <= MaxToken)
		return o
	})
	p.Need(c.Count > 0 && c.Len > 0 && c.Len <= format.MaxChunkLen)
	return c
}

// MaxToken is how long a fencing token may be, in bytes.
const MaxToken = 36

// Encode is the answer as a queue carries it.
func (a Answer) Encode() string {
	w := wire.Writer{wireVersion, byte(a.Outcome)}
	w.Uint(a.ID)
	switch a.Outcome {
	case Opened, Tailed:
		w.Uint(a.Tail.Next)
		w.Uint(a.Tail.Timestamp)
	case Acked:
		w.Uint(uint64(len(a.Acks)))
		for _, k := range a.Acks {
			w.Byte(byte(k.Reason))
			w.Uint(k.First)
			w.Uint(k.Timestamp)
			w.Text(k.Token)
		}
		w.Uint(a.Place.Epoch)
		w.Uint(a.Place.Slot)
		w.Uint(a.Place.Checkpoint)
		w.Uint(uint64(len(a.Place.Stores)))
		for _, s := range a.Place.Stores {
			w.Text(string(s))
		}
	case Failed:
		w.Byte(byte(a.Reason))
	}
	return string(w)
}

// DecodeAnswer decodes an answer, strictly.
func DecodeAnswer(s string) (Answer, error) {
	p := wire.Reader{Rest: s}
	var a Answer
	p.Need(p.Byte() == wireVersion)
	a.Outcome = Outcome(p.Byte())
	a.ID = p.Uint()
	switch a.Outcome {
	case Opened, Tailed:
		a.Tail = Tail{Next: p.Uint(), Timestamp: p.Uint()}
	case Acked:
		a.Acks = wire.List(&p, leastAck, func() Ack {
			return Ack{Reason: Reason(p.Below(int(reasons))), First: p.Uint(), Timestamp: p.Uint(), Token: p.Text()}
		})
		a.Place = SlotPlace{Epoch: p.Uint(), Slot: p.Uint(), Checkpoint: p.Uint()}
		a.Place.Stores = wire.List(&p, 1, func() core.Store { return core.Store(p.Text()) })
	case Failed:
		a.Reason = Reason(p.Below(int(reasons)))
	case Closed:
	default:
		p.Need(false)
	}
	if !p.Whole() {
		return Answer{}, fmt.Errorf("decode answer %d of %d bytes: %w", a.ID, len(s), ErrRequest)
	}
	return a, nil
}
