package status

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/auditlog"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/star"
	"nova/prod/store"
)

// why explains a thing until the explanation has what is wanted.
func (b *bench) why(o *Overview, what, want string) Explanation {
	b.t.Helper()
	for {
		e, err := o.Why(b.ctx, what)
		if b.ctx.Err() != nil {
			b.t.Fatalf("%s never became %q: %+v", what, want, e)
		}
		b.must(err)
		if strings.Contains(text(&e), want) {
			return e
		}
		time.Sleep(10 * time.Second)
	}
}

// create puts an object of some size into a store.
func (b *bench) create(store *store.Store, key string, size int) {
	b.t.Helper()
	body := strings.Repeat("x", size)
	op := core.Create(core.Obj{Store: store.Name(), Key: key}, core.LiteralBody(body), cluster.WallClock()+10_000)
	r, err := store.Do(b.ctx, op, &driver.Body{N: int64(size), Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(body)) }})
	if err != nil || r.Outcome != core.OK {
		b.t.Fatalf("create %s: %s, %v", key, r.Outcome, err)
	}
}

func text(e *Explanation) string {
	var b strings.Builder
	_ = e.Print(&b)
	return b.String()
}

// found is the first word of an explanation that begins like this.
func found(t *testing.T, e *Explanation, prefix string) string {
	t.Helper()
	for _, word := range strings.FieldsFunc(text(e), func(r rune) bool { return r == ' ' || r == '\n' || r == ',' }) {
		if strings.HasPrefix(word, prefix) {
			return strings.TrimSuffix(word, ":")
		}
	}
	t.Fatalf("nothing begins with %q:\n%s", prefix, text(e))
	return ""
}

// A record is followed from its slot into its stream's object, until its stream is deleted and
// nothing of it is left. The explanation says at each stop what is true, and writes nothing.
func TestWhyThroughTheLifeOfARecord(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, testWhyThroughTheLifeOfARecord)
}
func testWhyThroughTheLifeOfARecord(t *testing.T) {
	b := newBench(t)
	id := b.append("n", "one", "two")
	o := b.open()
	before := b.newest()
	e := b.why(o, "b/n@1", "in use: its records wait for compaction")
	slot := found(t, &e, "chain/")
	b.why(o, slot, "records 1 to 1 of b/n were written into it")
	b.why(o, "b/n", "no server has it open now")
	b.why(o, "b/n@2", "never written")
	b.why(o, "s1", "the background job settle ends write-ahead log")
	b.why(o, "b/other", "there is nothing of this name")
	if now := b.newest(); now != before {
		t.Errorf("to explain wrote something: revision %d, and %d before", now, before)
	}

	a, err := auditor.Start(b.cluster, auditor.Config{ID: "a"})
	b.must(err)
	e = b.why(o, "b/n@1", "in object data/")
	object := found(t, &e, "data/")
	b.why(o, o.Identity().ID+"/"+object, "in use: b/n reads its records 0 to 1 there")
	b.why(o, slot, "garbage: it goes")
	s, err := star.NewSession(b.cluster, nil)
	b.must(err)
	b.must(s.Delete(b.ctx, id))
	e = b.why(o, object, "the background job reap checks")
	b.why(o, found(t, &e, "due/reap/"), "it is a task of the background job reap, which deletes compacted objects that no stream needs. It concerns object "+object)
	b.why(o, "b/n", "stream b/n: gone")
	b.why(o, slot, "deleted by the background job trimcheck of auditor a")
	b.why(o, object, "deleted by the background job reap of auditor a")
	b.must(a.Close(b.ctx))
	b.must(s.Close(b.ctx))

	d := Deletions{}
	d.All, d.Begins, err = auditlog.Deleted(b.ctx, b.cluster.Meta, 0)
	b.must(err)
	var out strings.Builder
	b.must(d.Print(&out, true))
	for _, want := range []string{"reap       1 ", "teardown   1 stream", object, slot, "stream b/n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the deletions do not have %q:\n%s", want, &out)
		}
	}
}

// What is parked, condemned or missing is explained by its marker.
func TestWhyOfMarkers(t *testing.T) { synctest.Test(t, testWhyOfMarkers) }
func testWhyOfMarkers(t *testing.T) {
	b := newBench(t)
	o := b.open()
	object := keys.Settled{Bucket: "b", Stream: 7, Epoch: 1, First: 3}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 9}).Key()
	shard, now := keys.ShardOfObject(object, o.Dials.Shards), cluster.WallClock()
	gone := keys.DueReap(shard, now-5000, "data/b/x")
	gc := keys.DueGC(shard, 1<<20, object)
	batch := keys.DueDenorm(keys.ShardOfChain("s", 1, o.Dials.Shards), "s", 1, 4)
	b.put(core.Put(gc, format.ReapMarker{Attempts: 3, Dead: 1 << 20, NotBefore: now + 60_000}.Encode()),
		core.Put(keys.Park(keys.Reap, gone), format.Parked{Reason: "the footer is damaged", At: now}.Encode()),
		core.Put(keys.ChainConst("s", 1), format.ChainConst{Stores: []core.Store{"nova-standard"}, Pipeline: 1}.Encode()),
		core.Put(keys.ChainHead("s", 1), format.ChainHead{State: format.ChainOpen, Checkpoint: 8}.Encode()),
		core.Put(keys.ChainTrim("s", 1), format.ChainTrim{}.Encode()),
		core.Put(batch, format.BatchMarker{Missing: now, Ready: now, Slots: []format.BatchSlot{{Slot: 4}, {Slot: 5, State: format.SlotMissing}}}.Encode()))
	store, err := o.endpoint.Store("nova-standard", store.Bucket{Name: "nova-standard"})
	b.must(err)
	for slot, size := range map[uint64]int{0: 1000, 1: 10, 2: 500, 3: 7, 4: 80_000, 6: 90_000} {
		b.create(store, keys.Slot("s", 1, slot), size)
	}
	b.create(store, keys.Slot("lost", 7, 3), 10)
	partlyDead := keys.Settled{Bucket: "b", Stream: 8, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 9}).Key()
	entry := format.Entry{Epoch: 1, Count: 5, LiveFrom: 1, Generation: 1, CreatedRev: 9}
	b.put(core.Put(keys.Stream(8), format.Stream{Bucket: "b", Name: "n"}.Encode()),
		core.Put(keys.Ref(8, 4), format.Ref{Kind: format.CatalogRow, End: 5, Entries: []format.Entry{entry}}.Encode()))
	for _, c := range []struct{ what, want string }{
		{gone, "the footer is damaged"},
		{"park/reap/" + gone, "nova parked retry " + gone},
		{gc, "its work failed 3 times"},
		{object, "mostly dead"},
		{partlyDead, "within 24h of a trim, or once half of it and 64"},
		{"s/1/5", "are missing or damaged in every store"},
		{keys.Slot("s", 1, 9), "the server has not indexed it yet"},
		{keys.Slot("s", 1, 2), "garbage: it goes in"},
		{keys.Slot("s", 1, 6), "it goes when shared object 4 of its write-ahead log has gone"},
		{strings.Repeat("0f", 16) + "/" + keys.Slot("s", 1, 2), "another cluster's, which shares the bucket: never delete it"},
		{b.cluster.Identity().ID + "/nova/cluster", "never delete it"},
		{keys.Slot("lost", 7, 3), "the metastore knows nothing of it: do not delete it by hand"},
		{keys.Slot("lost", 7, 4), "gone: its write-ahead log does not exist"},
		{batch, "the shared objects from number 4 on of server s, write-ahead log 1"},
	} {
		e, err := o.Why(b.ctx, c.what)
		if err != nil || !strings.Contains(text(&e), c.want) {
			t.Errorf("%s: no %q (%v):\n%s", c.what, c.want, err, text(&e))
		}
	}
	s := StatusOf(b.ctx, b.config)
	reasonWith(t, &s, "1 shared object is missing in every store")
	if g := s.Space.Garbage; len(g) == 0 || g[0].Objects != 4 || g[0].Bytes != 1517 || !s.Space.Exact {
		t.Errorf("slots 0 to 3 are dead, with 1517 bytes: %+v", s.Space)
	}
}

// Of a large range a few rows are read, and stand for the others.
func TestASampleStandsForAll(t *testing.T) { synctest.Test(t, testASampleStandsForAll) }
func testASampleStandsForAll(t *testing.T) {
	b := newBench(t)
	o := b.open()
	for i := range 6 {
		b.put(core.Put(keys.Diary("a", i), ""))
	}
	from, end := keys.DiariesRange()
	for _, c := range []struct {
		most, read int
		exact      bool
	}{{4, 4, false}, {6, 6, true}, {9, 6, true}} {
		read, sum := 0, 0.0
		exact, err := o.sample(b.ctx, from, end, c.most, func(_ core.Row, share float64) { read++; sum += share })
		if err != nil || exact != c.exact || read != c.read || sum != 6 {
			t.Errorf("at most %d: read %d, which stand for %g, exact %v, %v", c.most, read, sum, exact, err)
		}
	}
}
