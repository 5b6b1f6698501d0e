package serve

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// client remembers what it has sent to stars, and what became of it.
type client struct {
	w     *world
	ids   uint64
	sent  map[uint64]*appended
	acked []ackedChunk
}

type appended struct {
	p      *proc
	chunks []AppendChunk
	answer bool
}

type ackedChunk struct {
	stream, first uint64
	count         uint32
	bytes         string
}

func newClient(w *world) *client { return &client{w: w, sent: map[uint64]*appended{}} }

func (c *client) next() uint64 { c.ids++; return c.ids }

func (c *client) open(p *proc, stream uint64) uint64 {
	id := c.next()
	p.Queue = append(p.Queue, Request{Verb: VerbOpen, ID: id, Stream: stream}.Encode())
	return id
}

func (c *client) close(p *proc) uint64 {
	id := c.next()
	p.Queue = append(p.Queue, Request{Verb: VerbClose, ID: id}.Encode())
	return id
}

// append sends one chunk of a few records for each stream.
func (c *client) append(p *proc, streams ...uint64) uint64 { return c.appendOn(p, Terms{}, streams...) }

// appendOn is append on terms of the client's.
func (c *client) appendOn(p *proc, terms Terms, streams ...uint64) uint64 {
	id := c.next()
	r := Request{Verb: VerbAppend, ID: id}
	for k, s := range streams {
		count := uint32(1 + (id+uint64(k))%3)
		b := fmt.Sprintf("[stream %d append %d chunk %d: %d records]", s, id, k, count)
		blob := id<<16 | uint64(k)
		c.w.blobs[blob] = b
		r.Chunks = append(r.Chunks, AppendChunk{
			Stream: s, Count: count, CRC: format.CRC([]byte(b)), Len: int64(len(b)), Blob: blob,
			Oldest: c.w.Now, Newest: c.w.Now, Terms: terms,
		})
	}
	c.sent[id] = &appended{p: p, chunks: r.Chunks}
	p.Queue = append(p.Queue, r.Encode())
	return id
}

// hear notes the answers that have come.
func (c *client) hear() {
	for _, p := range c.w.Procs {
		for _, a := range answersOf(p) {
			s, ok := c.sent[a.ID]
			if !ok || s.answer {
				continue
			}
			s.answer = true
			if a.Outcome != Acked {
				continue
			}
			for i, k := range a.Acks {
				if k.Reason == None {
					ch := s.chunks[i]
					c.acked = append(c.acked, ackedChunk{ch.Stream, k.First, ch.Count, c.w.blobs[ch.Blob]})
				}
			}
		}
	}
}

// answersOf decodes what a star has given.
func answersOf(p *proc) []Answer {
	all := make([]Answer, len(p.Given))
	for i, given := range p.Given {
		var err error
		if all[i], err = DecodeAnswer(given); err != nil {
			panic(err)
		}
	}
	return all
}

func answerTo(p *proc, id uint64) (Answer, bool) {
	for _, a := range answersOf(p) {
		if a.ID == id {
			return a, true
		}
	}
	return Answer{}, false
}

// await runs the world until a request is answered.
func (c *client) await(p *proc, id uint64) Answer {
	c.w.T.Helper()
	c.w.Until(fmt.Sprintf("request %d answered", id), func() bool { _, ok := answerTo(p, id); return ok })
	a, _ := answerTo(p, id)
	return a
}

func (c *client) mustOpen(p *proc, stream uint64) Answer {
	c.w.T.Helper()
	a := c.await(p, c.open(p, stream))
	if a.Outcome != Opened {
		c.w.Failf("open of stream %d on %s: %+v", stream, p.Env.Process, a)
	}
	return a
}

// star starts a star in a process of its own.
func (w *world) star(process, name string) *proc {
	w.lastStar = &Star{Name: name}
	w.lastProcess = w.Start(process, w.lastStar.Step)
	return w.lastProcess
}

// auditor starts a process that settles, for ever, every chain that no live star
// can be appending to: what the settle duty decides from its markers, it reads
// off the world.
func (w *world) auditor(process string) *proc {
	var wait core.Call
	var settle protocol.Settlement
	star, epoch, busy := "", uint64(0), false
	return w.Start(process, func(t core.Turn, e *core.Env) bool {
		for {
			if !busy {
				if _, ok := wait.Await(t, core.Wait(t.Now+e.Dials.PollEvery)); !ok {
					return false
				}
				star, epoch, busy = w.dead()
				continue
			}
			v := settle.Step(t, e, star, epoch, true)
			if v == core.Working {
				return false
			}
			if v == core.Broken {
				w.Failf("settle %s/%d: %s", star, epoch, settle.Why)
			}
			if v == core.Done && settle.State == format.ChainSettled {
				for _, k := range w.Keys("due/settle/") {
					if d, _ := keys.ParseDue(k); d.Star == star && d.Epoch == epoch {
						w.DeleteRow(k)
					}
				}
			}
			settle, busy = protocol.Settlement{}, false
		}
	})
}

// dead is a chain that is not settled, and that no live star can be appending to.
func (w *world) dead() (star string, epoch uint64, ok bool) {
	var all []string
	for _, k := range w.Keys("chain/") {
		s, n, part, _ := keys.ParseChain(k)
		if part != keys.PartHead {
			continue
		}
		h, _ := format.DecodeChainHead(w.Row(k).Val)
		newest, _ := format.DecodeNumber(w.Row(keys.Mint(s, core.Standard)).Val)
		alive := w.HasRow(keys.Star(s))
		if h.State != format.ChainSettled && (h.State != format.ChainOpen || n < newest || !alive) {
			all = append(all, k)
		}
	}
	if len(all) == 0 {
		return "", 0, false
	}
	star, epoch, _, _ = keys.ParseChain(all[w.Rand.IntN(len(all))])
	return star, epoch, true
}

// create creates a stream. If the last star runs, the stream is claimed for it, as at a first append.
func (w *world) create(name string) uint64 {
	w.T.Helper()
	if w.lastStar == nil || w.lastProcess.Over() || !w.HasRow(keys.Notices) {
		return w.createFor(Leader{}, name)
	}
	w.Until("the star has a chain", func() bool { return w.lastStar.chain.Epoch != 0 })
	return w.createFor(Leader{w.lastStar.Name, w.lastStar.chain.Epoch}, name)
}

func (w *world) createFor(leader Leader, name string) uint64 {
	w.T.Helper()
	var c Create
	if v := once(w, "creator", func(t core.Turn, e *core.Env) core.Verdict {
		return c.Step(t, e, Spec{Bucket: "b", Name: name, Leader: leader})
	}); v != core.Done || c.Reason != None {
		w.Failf("create %s: %s, %s", name, v, c.Reason)
	}
	return c.ID
}

// content is a stream's records as its rows have them: every chunk once, in
// order, and every replica that stands with the bytes that the row says.
func (w *world) content(id uint64) (out []ackedChunk) {
	w.T.Helper()
	at := uint64(0)
	for _, k := range w.Keys(fmt.Sprintf("ref/%016x/", id)) {
		row, err := format.DecodeRef(w.Row(k).Val)
		if err != nil || row.First != at {
			w.Failf("row %s begins at %d, not %d: %v", k, row.First, at, err)
		}
		at = row.End
		for _, s := range row.Spans {
			found := false
			for _, store := range row.Stores {
				at := core.Obj{Store: store, Key: keys.Slot(row.Star, row.Epoch, s.Slot)}
				body, ok := w.Object(at), w.HasObject(at)
				if tail, err := format.ParseTail(body, int64(len(body))); !ok || err != nil || tail.Kind != format.SlotObject {
					continue
				}
				b := body[s.Chunk.Off : s.Chunk.Off+s.Chunk.Len]
				if format.CRC([]byte(b)) != s.Chunk.CRC {
					w.Failf("row %s: slot %d of %s/%d has other bytes", k, s.Slot, row.Star, row.Epoch)
				}
				if !found {
					out = append(out, ackedChunk{id, s.Chunk.First, s.Chunk.Count, b})
				}
				found = true
			}
			if !found {
				w.Failf("row %s: no replica of slot %d of %s/%d", k, s.Slot, row.Star, row.Epoch)
			}
		}
	}
	return out
}

// verify holds the world to what was acknowledged: every chunk stands once, under
// the number that was given out, and nothing stands twice.
func (c *client) verify(deleted ...uint64) {
	c.w.T.Helper()
	c.hear()
	gone := map[uint64]bool{}
	for _, id := range deleted {
		gone[id] = true
	}
	by := map[uint64]map[uint64]ackedChunk{}
	seen := map[string]int{}
	for _, s := range c.w.Keys("stream/") {
		id, _ := keys.ParseStream(s)
		by[id] = map[uint64]ackedChunk{}
		for _, x := range c.w.content(id) {
			by[id][x.first] = x
			if seen[x.bytes]++; seen[x.bytes] > 1 {
				c.w.Failf("%s stands twice", x.bytes)
			}
		}
	}
	for _, a := range c.acked {
		if !gone[a.stream] && by[a.stream][a.first] != a {
			c.w.Failf("acknowledged %+v, stands %+v", a, by[a.stream][a.first])
		}
	}
}

// settled runs auditors until every chain is settled.
func (w *world) settled() {
	w.T.Helper()
	w.Until("every chain settled", func() bool {
		for _, k := range w.Keys("chain/") {
			if _, _, part, _ := keys.ParseChain(k); part == keys.PartHead {
				if h, _ := format.DecodeChainHead(w.Row(k).Val); h.State != format.ChainSettled {
					return false
				}
			}
		}
		return true
	})
}
