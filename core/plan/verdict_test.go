package plan

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Spec R41: A probe leaves an object alone if a chunk is live, and under 64 MiB or under half of its
// chunks' bytes are dead
// Spec R42: A probe asks for GC if a chunk is live, and at least 64 MiB and half of the chunks' bytes
// are dead
// Spec R43: A probe finds an object deletable if no chunk is live
// Spec RC11.
func TestFold(t *testing.T) {
	d := core.SpecDials()
	for _, c := range []struct {
		spans      int
		live, dead int64
		want       Finding
	}{
		{0, 0, 0, Reapable},
		{0, 0, 900 * mib, Reapable},
		{1, 0, 0, Stand}, // a live span of no bytes is live
		{1, 1, 64*mib - 1, Stand},
		{1, 1, 64 * mib, GCWorthy},
		{1, 64 * mib, 64 * mib, GCWorthy},
		{1, 64*mib + 2, 64 * mib, Stand},
		{1, 200 * mib, 199 * mib, Stand},
		{1, 200 * mib, 200 * mib, GCWorthy},
	} {
		if got := JudgeCounts(&d, c.spans, c.live, c.dead); got != c.want {
			t.Errorf("%d spans, %d live, %d dead: %v, want %v", c.spans, c.live, c.dead, got, c.want)
		}
	}
}

// Spec R2: Only an object's footer and the metastore decide what is live: a chunk is live exactly if a
// ref has live records in it and its stream is not deleted
// Spec R45: A probe looks up each chunk's first record, and counts the chunk dead unless that ref
// covers it in this object
// Spec G7.
func TestLives(t *testing.T) {
	e := format.Entry{Epoch: 1, First: 10, Count: 20, LiveFrom: 14, Revision: 2, Generation: 3, CreatedRev: 44}
	before := format.Entry{Epoch: 1, First: 0, Count: 10, Generation: 3, CreatedRev: 40}
	row := format.Ref{Kind: format.CatalogRow, First: 0, End: 30, Entries: []format.Entry{before, e}}
	o := ObjectOf("b", id, &e)
	chunk := func(first uint64, n uint32) format.Chunk { return format.Chunk{Stream: id, First: first, Count: n} }
	lives := func(r format.Ref, o keys.Settled, c format.Chunk) bool { return ChunkLives(&r, &o, &c) }
	if !lives(row, o, chunk(14, 3)) || !lives(row, o, chunk(12, 3)) || !lives(row, o, chunk(29, 1)) {
		t.Error("live chunks")
	}
	if lives(row, o, chunk(10, 4)) {
		t.Error("a chunk below what is live of the entry")
	}
	if lives(row, o, chunk(5, 3)) {
		t.Error("a chunk that another entry of the row covers")
	}
	if lives(row, o, chunk(30, 3)) {
		t.Error("a chunk beyond the row")
	}
	other := chunk(14, 3)
	other.Stream++
	if lives(row, o, other) {
		t.Error("another stream's chunk")
	}
	for i, change := range []func(*keys.Settled){
		func(o *keys.Settled) { o.Epoch++ }, func(o *keys.Settled) { o.First++ }, func(o *keys.Settled) { o.Revision++ },
		func(o *keys.Settled) { o.Inc.CreatedRev++ }, func(o *keys.Settled) { o.Inc.Generation++ },
	} {
		o := o
		if change(&o); lives(row, o, chunk(14, 3)) {
			t.Errorf("another object (%d)", i)
		}
	}
	lost := row
	lost.Entries = []format.Entry{before, e}
	lost.Entries[1].Lost = true
	if lives(lost, o, chunk(14, 3)) {
		t.Error("a lost range names no object")
	}

	span := format.Ref{Kind: format.SpanRow, First: 10, End: 13, Star: "s", Epoch: 2, Spans: []format.Span{{Slot: 4, Chunk: chunk(10, 3)}}}
	if lives(span, o, chunk(10, 3)) {
		t.Error("a span row names no settled object")
	}
}

// Spec SR5: A batch is due at the latest after its age cap (SR27), or after the linger (5 min) if one
// of its streams reached 8 MiB
func TestReady(t *testing.T) {
	d := core.SpecDials()
	b := format.BatchMarker{Class: core.Express, Birth: 1000, Crossing: true}
	if got := Ready(&d, core.Express, 1000, true); got != 1000+d.Linger[core.Express] {
		t.Error(got)
	}
	cap := 1000 + d.AgeCap[core.Express]
	if r := Residue(&d, b); r.Crossing || r.Ready != cap || r.Birth != 1000 {
		t.Errorf("%+v", r)
	}
	if !RipeByLinger(&d, &b, cap-1) || RipeByLinger(&d, &b, cap) {
		t.Error("a marker at its age cap takes everything")
	}
	if b.Crossing = false; RipeByLinger(&d, &b, 0) {
		t.Error("a marker that crossed nothing did not ripen by linger")
	}
}

func TestBackoff(t *testing.T) {
	d := core.SpecDials()
	last := core.Ms(0)
	for a := range format.Attempts(100) {
		w := Backoff(&d, a)
		if w < last || w > d.BackoffMax || a == 0 && w != d.BackoffFirst || a < 9 && a > 0 && w != 2*last {
			t.Errorf("attempt %d: %d after %d", a, w, last)
		}
		last = w
	}
	if last != d.BackoffMax {
		t.Error(last)
	}
}

// Spec OR4: An intent is due after `--auditor-orphan-grace` (1 h); a younger one holds up no other
func TestOrphanTimes(t *testing.T) {
	d := core.SpecDials()
	x := format.Intent{Birth: 9_000_000}
	ripe := func(now core.Ms) bool { return OrphanRipe(&d, &x, now) }
	if at := OrphanAt(&d, &x) + d.OrphanGrace; !ripe(at) || ripe(at-1) {
		t.Error("an intent ripens one orphan grace after its birth")
	}
	x.Condemned, x.JudgedAt = true, 20_000_000
	if !ripe(x.JudgedAt) {
		t.Error("its first look is due at once")
	}
	x.Look = format.LookDead
	if at := OrphanAt(&d, &x) + d.OrphanGrace; at != x.JudgedAt+d.ReadGrace || !ripe(at) || ripe(at-1) {
		t.Error("its second look is due one read grace after the first")
	}
}
