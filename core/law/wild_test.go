package law

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// wild draws changes of a small and crowded world: three streams of thirteen records, two
// chains of five slots. Each change of the pool breaks one thing of a sound world. Here
// rows overlap, batch markers share slots, objects have wrong bytes, and chains have any
// state.
type wild struct{ t *rapid.T }

func (x wild) n(name string, lo, hi int) int { return rapid.IntRange(lo, hi).Draw(x.t, name) }

func (x wild) stream() uint64 { return uint64(x.n("stream", 7, 9)) }

func (x wild) epoch() uint64 { return uint64(x.n("epoch", 2, 3)) }

// drawChunks is records [first, end) of a stream in chunks. The same range is the same
// bytes everywhere.
func (x wild) drawChunks(stream, first, end uint64) (cs []chunk) {
	for first < end {
		to := min(end, first+uint64(x.n("records", 1, 3)))
		cs = append(cs, chunk{stream, first, to})
		first = to
	}
	return cs
}

func (x wild) reach() (first, end uint64) {
	first = uint64(x.n("first", 0, 11))
	return first, first + uint64(x.n("count", 1, 5))
}

// slotBody is a slot with chunks of any streams.
func (x wild) slotBody() (string, []format.Chunk, format.FooterWindow) {
	var cs []chunk
	for range x.n("runs", 0, 3) {
		s := x.stream()
		first, end := x.reach()
		cs = append(cs, x.drawChunks(s, first, end)...)
	}
	return build(format.SlotObject, cs)
}

// spanRow names what stands in slots, where it can.
func (x wild) spanRow(w *world, id uint64, first, end uint64) format.Ref {
	epoch := x.epoch()
	r := format.Ref{Kind: format.SpanRow, First: first, End: end, Star: "s1", Epoch: epoch, Stores: both2}
	for _, c := range x.drawChunks(id, first, end) {
		b := c.body()
		sp := format.Span{Slot: uint64(x.n("slot", 0, 4)), Chunk: format.Chunk{Stream: id, First: c.first, Count: uint32(c.end - c.first),
			CRC: format.CRC([]byte(b)), Len: int64(len(b)), Oldest: core.Ms(c.first), Newest: core.Ms(c.end)}}
		for n := range uint64(5) {
			o := w.object(core.Obj{Store: "a", Key: keys.Slot("s1", epoch, n)})
			t, err := format.ParseTail(o.Tail, o.Size)
			if err != nil {
				continue
			}
			for _, k := range t.Footer.Chunks() {
				if k.Stream == id && k.First == c.first && k.Count == sp.Chunk.Count {
					sp = format.Span{Slot: n, Footer: t.Window, Chunk: k}
				}
			}
		}
		r.Spans = append(r.Spans, sp)
	}
	return r
}

func (x wild) settledAt(id, first uint64) keys.Settled {
	return keys.Settled{Bucket: "b", Stream: id, Epoch: x.epoch(), First: first, Revision: uint32(x.n("revision", 0, 1))}.WithIncarnation(inc(int64(x.n("inc", 50, 52))))
}

func (x wild) catalogRow(id uint64, first, end uint64) format.Ref {
	r := format.Ref{Kind: format.CatalogRow, First: first, End: end}
	for first < end {
		to := min(end, first+uint64(x.n("entry", 1, 5)))
		at := x.settledAt(id, first)
		body, _, win := build(format.SettledObject, x.drawChunks(id, first, to))
		r.Entries = append(r.Entries, format.Entry{Epoch: at.Epoch, First: first, Count: to - first, LiveFrom: first + uint64(x.n("dead", 0, 1))*(to-first-1),
			Revision: at.Revision, Generation: 1, CreatedRev: at.Inc.CreatedRev, Footer: win, Bytes: int64(len(body)), Lost: x.n("lost", 0, 9) == 9})
		first = to
	}
	return r
}

// change makes one change, of any kind, of anything.
func (x wild) change(m *model) string {
	row := func(key, val string) string {
		m.w.rev++
		if x.n("again", 0, 7) == 7 {
			m.dropRow(key)
			return "drop " + key
		}
		m.setRow(core.Row{Version: core.Version{Key: key, Rev: m.w.rev}, Val: val})
		return "put " + key
	}
	if x.n("blind", 0, 39) == 39 {
		ks := slices.Sorted(maps.Keys(m.w.rows))
		if len(ks) > 0 {
			k := ks[x.n("key", 0, len(ks)-1)]
			m.w.rev++
			m.setRow(core.Row{Version: core.Version{Key: k, Rev: m.w.rev}, Val: "?"})
			return "blind " + k
		}
	}
	id := x.stream()
	switch x.n("kind", 0, 14) {
	case 0, 1:
		first, end := x.reach()
		return row(keys.Ref(id, end-1), x.spanRow(m.w, id, first, end).Encode())
	case 2:
		first, end := x.reach()
		return row(keys.Ref(id, end-1), x.catalogRow(id, first, end).Encode())
	case 3:
		d := format.Stream{Bucket: []string{"b", "c"}[x.n("bucket", 0, 7)/7], MaxAge: core.Ms(x.n("age", 0, 1)), Deleted: x.n("deleted", 0, 4) == 4}
		return row(keys.Stream(id), d.Encode())
	case 4:
		return row(keys.Trim(id), format.EncodeNumber(uint64(x.n("mark", 0, 12))))
	case 5:
		return row(keys.Writer(id), format.Writer{Star: "s1", Epoch: 3, End: uint64(x.n("end", 0, 14))}.Encode())
	case 6:
		h := format.ChainHead{State: format.ChainState(x.n("state", 1, 4)), Checkpoint: uint64(x.n("checkpoint", 0, 5)), Cut: uint64(x.n("cut", 0, 5))}
		return row(keys.ChainHead("s1", x.epoch()), h.Encode())
	case 7:
		c := format.ChainConst{Stores: [][]core.Store{both2, {"b"}}[x.n("set", 0, 3)/3], Pipeline: 2}
		return row(keys.ChainConst("s1", x.epoch()), c.Encode())
	case 8:
		return row(keys.ChainTrim("s1", x.epoch()), format.ChainTrim{Trimmed: uint64(x.n("trimmed", 0, 2)), Rewritten: uint64(x.n("rewritten", 0, 3))}.Encode())
	case 9:
		b := format.BatchMarker{Ready: core.Ms(x.n("ready", 0, 1)), Parked: x.n("parked", 0, 5) == 5}
		first := uint64(x.n("batch", 0, 4))
		for n := first; n < 5 && x.n("more", 0, 3) > 0; n++ {
			b.Slots = append(b.Slots, format.BatchSlot{Slot: n})
		}
		d := keys.Due{Queue: keys.Denorm, Sched: x.n("sched", 0, 2) == 2, Star: "s1", Epoch: x.epoch(), Slot: first}
		if d.Shard = keys.ShardOfChain("s1", d.Epoch, m.w.d.Shards); x.n("wrong", 0, 9) == 9 {
			d.Shard = (d.Shard + 1) % m.w.d.Shards
		}
		if d.Sched {
			d.At = b.Ready
			return row(d.Key(), "")
		}
		return row(d.Key(), b.Encode())
	case 10:
		q := []keys.Queue{keys.Settle, keys.TrimCheck}[x.n("queue", 0, 1)]
		d := keys.Due{Queue: q, At: core.Ms(x.n("at", 0, 1)), Star: "s1", Epoch: x.epoch()}
		d.Shard = keys.ShardOfChain("s1", d.Epoch, m.w.d.Shards)
		if q == keys.Settle {
			return row(d.Key(), format.SettleMarker{}.Encode())
		}
		return row(d.Key(), format.TrimCheckMarker{}.Encode())
	case 11, 12:
		o := core.Obj{Store: both2[x.n("store", 0, 1)], Key: keys.Slot("s1", x.epoch(), uint64(x.n("n", 0, 4)))}
		if _, ok := m.w.bodies[o]; ok {
			m.dropObject(o)
			return fmt.Sprint("drop ", o)
		}
		body, _, _ := x.slotBody()
		for _, other := range both2 { // a replica, mostly
			if b, ok := m.w.bodies[core.Obj{Store: other, Key: o.Key}]; ok && x.n("replica", 0, 7) < 7 {
				body = b
			}
		}
		m.setObject(o, body)
		return fmt.Sprint("set ", o)
	case 13:
		first, end := x.reach()
		o := m.w.obj(x.settledAt(id, first))
		if _, ok := m.w.bodies[o]; ok {
			m.dropObject(o)
			return fmt.Sprint("drop ", o)
		}
		body, _, _ := build(format.SettledObject, x.drawChunks(id, first, end))
		m.setObject(o, body)
		return fmt.Sprint("set ", o)
	}
	first, end := x.reach()
	a := x.drawChunks(id, first, end)[0].ack()
	if x.n("other", 0, 9) == 9 {
		a.CRC++ // other bytes than anything that stands
	}
	m.w.acks = append(m.w.acks, a)
	m.judge.Apply(Change{Kind: Acknowledged, Ack: a})
	return fmt.Sprint("ack ", a)
}

// TestJudgeAgreesInWildWorlds: in a world where most things are wrong, a judge that
// follows every change finds the same breaches as a new judge.
func TestJudgeAgreesInWildWorlds(t *testing.T) {
	breaches := map[Law]int{}
	missing := func() (laws []Law) {
		for _, law := range []Law{0, 1, 2, 3, 5, 8} {
			if breaches[law] == 0 {
				laws = append(laws, law)
			}
		}
		return laws
	}
	// A hundred drawn worlds rarely break law 8: draw more until each law was broken.
	for n := 0; n == 0 || n < 20 && len(missing()) > 0 && !t.Failed(); n++ {
		testJudgeAgreesInWildWorlds(t, breaches)
	}
	for _, law := range missing() {
		t.Errorf("no world broke law %d", law)
	}
}

// testJudgeAgreesInWildWorlds draws worlds, and counts which laws they break.
func testJudgeAgreesInWildWorlds(t *testing.T, breaches map[Law]int) {
	rapid.Check(t, func(t *rapid.T) {
		w := empty()
		for id := uint64(7); id <= 9; id++ {
			w.put(keys.Stream(id), format.Stream{Bucket: "b"}.Encode())
		}
		m := newModel(w)
		timed := rapid.Bool().Draw(t, "timed")
		for i := range rapid.IntRange(1, 80).Draw(t, "changes") {
			if timed && rapid.IntRange(0, 3).Draw(t, "tick") == 0 {
				m.judge.SetTime(core.Ms(1000 + i))
			}
			t.Log(wild{t}.change(m))
			if rapid.IntRange(0, 3).Draw(t, "check") > 0 {
				m.compareJudges(t)
				for _, b := range m.judge.Check() {
					breaches[b.Law]++
				}
			}
		}
		m.compareJudges(t)
		fresh := JudgeOf(m.w.snapshot(), &m.w.d, &m.w.st, m.w.checksum)
		for _, a := range m.w.acks {
			fresh.Apply(Change{Kind: Acknowledged, Ack: a})
		}
		if d := leftovers(m.judge, fresh); d != "" {
			t.Fatal(d)
		}
		m.livesAgree(t)
	})
}

// livesAgree checks that two judges count the same refs. The times of deaths may differ:
// only a judge that followed the changes knows them. A stream keeps its refs when its
// descriptor is damaged, so worlds with damaged descriptors are left out.
func (m *model) livesAgree(t *rapid.T) {
	fresh := JudgeOf(m.w.snapshot(), &m.w.d, &m.w.st, m.w.checksum)
	fresh.Check()
	for _, s := range m.judge.streams {
		if s.desc.damaged || s.watermark.damaged {
			return
		}
	}
	count := func(j *Judge) map[refTarget]int {
		n := map[refTarget]int{}
		for id, l := range j.refCounts {
			if l.Live > 0 {
				n[id] = l.Live
			}
		}
		return n
	}
	if a, b := count(fresh), count(m.judge); !maps.Equal(a, b) {
		t.Fatalf("the judge that followed counts the refs %v, a new one %v", b, a)
	}
}
