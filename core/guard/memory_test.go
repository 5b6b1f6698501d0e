package guard

import (
	"runtime"
	"testing"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// longStream is a metastore with one stream of full catalog rows, and a marker for it.
type longStream struct {
	descriptor format.Stream
	marker     core.Row
	first, end uint64 // records, each in an entry of its own
	watermark  core.Reply
}

const perRow = 64

func (s *longStream) answer(op *core.Op) core.Reply {
	switch {
	case op.Kind == core.KGet && op.Key == keys.Stream(1):
		return core.Reply{Rev: 3, Val: s.descriptor.Encode()}
	case op.Kind == core.KGet:
		return s.watermark
	case op.Kind == core.KScan && kindOf(op.Key) == "ref":
		return s.refs(op)
	case op.Kind == core.KScan && op.Key <= s.marker.Key && s.marker.Key < op.End:
		return core.Reply{Rows: []core.Row{s.marker}}
	}
	for _, w := range op.Txn {
		if _, last, err := keys.ParseRef(w.Version.Key); err == nil && w.Verb == core.VDel {
			s.first = last + 1
		}
	}
	return core.Reply{Rev: 100}
}

func (s *longStream) refs(op *core.Op) (page core.Reply) {
	_, from, _ := keys.ParseRef(op.Key)
	for from = max(from/perRow*perRow, s.first); from < s.end && len(page.Rows) < int(op.Num); from += perRow {
		x := format.Ref{Kind: format.CatalogRow, First: from, End: from + perRow}
		for i := range uint64(perRow) {
			window := format.FooterWindow{Off: 100, Len: format.FooterSize(1)}
			x.Entries = append(x.Entries, format.Entry{Epoch: 1, First: from + i, Count: 1, LiveFrom: from + i, Generation: 1, CreatedRev: 7,
				Footer: window, Bytes: window.Off + window.Len + format.TrailerSize})
		}
		page.Rows = append(page.Rows, rowOf(keys.Ref(1, x.End-1), 9, x.Encode()))
	}
	page.More = from < s.end
	return page
}

func heap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// removeAll runs one pass of a duty under a guard that keeps evidence. It returns the most memory
// that both have held.
func removeAll(t *testing.T, q keys.Queue, s *longStream) (most int64) {
	env, before := newEnv(), heap()
	g, drains, x := New(env, Options{Reports: true}), duty.Drains{}, core.Exchange{Now: 1_000_000}
	for n, turn := 0, x.Start(); !drains.Pass(turn.Branch(core.Branch(q)), env, q); n++ {
		e := x.Effects[0]
		if o := g.Sent(x.Now, e.Path, &e.Op); o != nil {
			t.Fatal(o)
		}
		reply := s.answer(&e.Op)
		g.Replied(e.Path, &reply)
		if turn = x.Deliver(e.Path, reply); n%200 == 0 {
			most = max(most, heap()-before)
		}
	}
	if s.first != s.end {
		t.Fatalf("the refs from %d on are left", s.first)
	}
	return most
}

func TestAMillionEntriesGoWithinBoundedMemory(t *testing.T) {
	tier.Soak(t)
	const most = 8 << 20
	teardown := &longStream{descriptor: format.Stream{Bucket: "b", Name: "n", Deleted: true}, marker: teardownOf(1), end: 1_000_000}
	if held := removeAll(t, keys.Teardown, teardown); held > most {
		t.Errorf("a teardown holds %d bytes", held)
	}
	marker := rowOf(keys.DueRetention(0, 5, 1), 7, format.RetentionMarker{}.Encode())
	retention := &longStream{descriptor: format.Stream{Bucket: "b", Name: "n", MaxAge: 1000}, marker: marker, end: 128_000, watermark: absent}
	if held := removeAll(t, keys.Retention, retention); held > most {
		t.Errorf("retention holds %d bytes", held)
	}
}

// An era keeps little of a stream whose member has ended.
func TestAnEraKeepsLittleOfEachStream(t *testing.T) {
	tier.Long(t)
	const streams = 20_000
	r, era := newRig(t, Options{}), core.Path{}.Then(core.Branch(keys.Denorm)).Then(0)
	r.Sent(r.now, era.Then(0).Then(0), new(core.Stage(core.Obj{}, 1))) // It keeps the job alive.
	live, rows, before := core.Reply{Rev: 3, Val: format.Stream{Bucket: "b", Name: "n"}.Encode()}, longStream{end: perRow}, heap()
	for id := range uint64(streams) {
		member := era.Then(1).Then(core.Branch(id))
		from, end := keys.RefRange(id+1, 0)
		scan := core.Scan(from, end, 8)
		r.read(member, core.Get(keys.Stream(id+1)), live)
		r.read(member, scan, rows.refs(&scan))
	}
	if each := (heap() - before) / streams; each > 250 || len(r.jobs[jobID{era.Branch(0), 0}].streams) != streams {
		t.Errorf("%d bytes for each stream", each)
	}
}
