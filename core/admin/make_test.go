package admin

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/testkit/machinetest"
	"nova/sim/world"
)

// serving is a star that runs, and the client that uses it.
type serving struct {
	r    *rig
	p    *machinetest.Process
	ids  uint64
	blob uint64
}

func (r *rig) star(name string) *serving {
	s := &serving{r: r, blob: uint64(r.starts) << 20}
	s.p = r.start(name, (&serve.Star{Name: name}).Step)
	return s
}

func (s *serving) ask(q serve.Request) serve.Answer {
	s.r.T.Helper()
	s.ids++
	q.ID = s.ids
	s.p.Queue = append(s.p.Queue, q.Encode())
	given := len(s.p.Given)
	s.r.Until(fmt.Sprintf("an answer to %+v", q), func() bool { return len(s.p.Given) > given })
	a, err := serve.DecodeAnswer(s.p.Given[given])
	if err != nil || a.ID != q.ID {
		s.r.Failf("the answer to %+v is %+v: %v", q, a, err)
	}
	return a
}

func (s *serving) open(id uint64) {
	s.r.T.Helper()
	if a := s.ask(serve.Request{Verb: serve.VerbOpen, Stream: id}); a.Outcome != serve.Opened {
		s.r.Failf("open stream %d: %+v", id, a)
	}
}

// append gives a slot with one chunk of each stream.
func (s *serving) append(ids ...uint64) {
	s.r.T.Helper()
	q := serve.Request{Verb: serve.VerbAppend}
	for _, id := range ids {
		s.blob++
		q.Chunks = append(q.Chunks, serve.AppendChunk{Stream: id, Count: 2, CRC: world.BlobCRC(s.blob, 0, 30), Len: 30, Blob: s.blob, Oldest: s.r.Now, Newest: s.r.Now})
	}
	a := s.ask(q)
	if a.Outcome != serve.Acked {
		s.r.Failf("append: %+v", a)
	}
	for i, k := range a.Acks {
		if k.Reason != serve.None {
			s.r.Failf("append: %+v", a)
		}
		s.r.Acknowledge(law.Ack{Stream: ids[i], First: k.First, Count: 2, CRC: q.Chunks[i].CRC})
	}
}

func (s *serving) close() {
	s.r.T.Helper()
	if a := s.ask(serve.Request{Verb: serve.VerbClose}); a.Outcome != serve.Closed {
		s.r.Failf("close: %+v", a)
	}
	s.r.Until("the star ends", func() bool { return s.p.Done })
}

func (r *rig) create(name string) uint64 {
	r.T.Helper()
	var c serve.Create
	p := r.start("client", func(t core.Turn, e *core.Env) bool {
		return c.Step(t, e, serve.Spec{Bucket: "b", Name: name}) != core.Working
	})
	r.Until("create "+name, func() bool { return p.Done })
	return c.ID
}

// drained is a cluster with one star, s1, of two epochs: the first was left by a
// crash, the second was closed. Two streams, a few slots on each, nothing settled.
func drained(r *rig) (a, b uint64) {
	a, b = r.create("a"), r.create("b")
	s := r.star("s1")
	s.open(a)
	s.open(b)
	s.append(a, b)
	s.append(a)
	s.append(b)
	s.p.Exit()
	s = r.star("s1")
	s.open(a)
	s.append(a)
	s.append(a)
	s.close()
	return a, b
}

// content is the bytes of a stream, as the rows say; the laws have compared them
// with what was acknowledged.
func (r *rig) content(id uint64) (n uint64, spans int) {
	from, end := keys.RefRange(id, 0)
	r.Meta.Range(from, end, func(row core.Row) bool {
		x, err := format.DecodeRef(row.Val)
		if err != nil {
			r.Failf("%s: %v", row.Key, err)
		}
		n += x.End - x.First
		spans += len(x.Spans)
		return true
	})
	return n, spans
}

func (r *rig) first(prefix string) (key string) {
	r.Meta.Range(prefix, keys.PrefixEnd(prefix), func(x core.Row) bool { key = x.Key; return false })
	return key
}

// parkBatch parks a batch marker, as a drain does; unparkBatch puts it back.
func (r *rig) parkBatch(key string) {
	d, _ := keys.ParseDue(key)
	val, _ := r.row(key)
	m, _ := format.DecodeBatchMarker(val)
	sched := keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot)
	m.Parked = true
	r.Land(core.Txn(core.Put(key, m.Encode()), core.Del(sched), core.Put(keys.Park(keys.Denorm, key), format.Parked{Reason: "it fails", Value: val}.Encode())))
}

func (r *rig) unparkBatch(key, val string) {
	d, _ := keys.ParseDue(key)
	m, _ := format.DecodeBatchMarker(val)
	r.Land(core.Txn(core.Put(key, val), core.Put(keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot), ""), core.Del(keys.Park(keys.Denorm, key))))
}

// intent puts a write intent, as a publish does.
func (r *rig) intent(at keys.Settled, condemned bool) string {
	shard := keys.ShardOfObject(at.Key(), r.Dials.Shards)
	x := format.Intent{Store: "std-a", Birth: r.Now, Attempt: "p/1", Condemned: condemned, Generation: at.Inc.Generation, CreatedRev: at.Inc.CreatedRev}
	key := keys.DueOrphan(shard, at.Key())
	r.Land(core.Txn(core.Put(key, x.Encode()), core.Put(keys.SchedOrphan(shard, r.Now, at.Key()), "")))
	return key
}

func (r *rig) head(epoch uint64) format.ChainHead {
	v, _ := r.row(keys.ChainHead("s1", epoch))
	h, _ := format.DecodeChainHead(v)
	return h
}
