package plan

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Spec R19: One metastore write makes an output visible
// Spec R20: A settle's commit swaps the catalog row in and retires the covered span rows
// Spec R24: A tail-fill arms each old object's reap-check in its commit, because a retry could not
// find those objects
// Spec C37.
func TestCommitWrites(t *testing.T) {
	d, l := dials(), newLane(0)
	tail := l.catalogRow(100, 100)
	a, b, c := l.spanRow(4, 100), l.spanRow(4, 100), l.spanRow(4, 100)
	intent, lease := core.Version{Key: "intent", Rev: 70}, core.Version{Key: "lease", Rev: 60}
	commit := func(o *Output, rows int, lease core.Version) []core.Write {
		l, err := LayOut(o, "std", l.reads(o))
		if err != nil {
			t.Fatal(err)
		}
		du := DurableObject{Key: o.Key.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 70}), Window: l.Window, Size: l.Size, Rows: rows, LiveFrom: l.LiveFrom()}
		n := l.BaseChunks
		if rows > 0 {
			n = l.RowEnds[rows-1]
		}
		cs := l.Footer.Chunks()[:n-l.DeadChunks]
		du.Footer = format.EncodeFooter(cs)
		ws := CommitWrites(&d, o, &du, intent, lease, 5000)
		if err := core.CheckTxn(ws); err != nil {
			t.Fatal(err)
		}
		return ws
	}
	text := func(ws []core.Write) (s []string) {
		for i := range ws {
			s = append(s, ws[i].String())
		}
		return s
	}
	key := func(h RefRow) string { return h.Key }
	ifs := func(ms ...core.Version) (s []string) {
		for _, m := range ms {
			w := core.If(m)
			s = append(s, w.String())
		}
		return s
	}
	stream := core.Version{Key: keys.Stream(id), Rev: 9}

	w := choose(t, &d, l.choice(0, tail, a, b, c))
	old := w.Output.BaseKey().Key()
	arm := "put(" + keys.DueReap(keys.ShardOfObject(old, d.Shards), d.GraceEnd(5000), old) + ")"
	got := text(commit(&w.Output, 3, lease))
	want := append(ifs(stream, intent, lease, tail.Version, a.Version, c.Version), "del-range("+key(tail)+", "+key(c)+")", "put("+key(c)+")", arm)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("tail-fill: %s", diff)
	}
	got = text(commit(&w.Output, 1, lease))
	want = append(ifs(stream, intent, lease, tail.Version, a.Version), "del-range("+key(tail)+", "+key(a)+")", "put("+key(a)+")", arm)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("tail-fill, truncated: %s", diff)
	}
	got = text(commit(&w.Output, 0, lease))
	want = append(ifs(stream, intent, lease, tail.Version), "put("+key(tail)+")", arm)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("tail-fill, truncated to the tail alone: %s", diff)
	}
	gc := GCOutput(&stores, "b", id, stream, 0, tail, 0)
	if diff := cmp.Diff(want[0:2], text(commit(&gc, 0, core.Version{}))[0:2]); diff != "" {
		t.Errorf("GC: %s", diff)
	}

	d.OutputCap = 201 // no room in the tail object, but in its row
	w = choose(t, &d, l.choice(0, tail, a, b, c))
	ws := commit(&w.Output, 2, lease)
	want = append(ifs(stream, intent, lease, tail.Version, a.Version, b.Version), "del-range("+key(tail)+", "+key(b)+")", "put("+key(b)+")")
	if diff := cmp.Diff(want, text(ws)); diff != "" {
		t.Errorf("taken over: %s", diff)
	}
	row, err := format.DecodeRef(ws[len(ws)-1].Val)
	if err != nil || len(row.Entries) != 2 || row.Entries[0] != tail.Entries[0] {
		t.Errorf("%+v, %v", row, err)
	}
	d.EntriesPerRow = 1
	got = text(commit(&w.Output, 2, lease))
	want = append(ifs(stream, intent, lease, a.Version, b.Version), "del-range("+key(a)+", "+key(b)+")", "put("+key(b)+")")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("a full row: %s", diff)
	}
	got = text(commit(&w.Output, 1, lease))
	want = append(ifs(stream, intent, lease, a.Version), "put("+key(a)+")")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("one row: %s", diff)
	}

	for n, rows := range [][]RefRow{1: {a}, 2: {a, b}, 3: {a, b, c}} {
		if n == 0 {
			continue
		}
		ws := RetireWrites(stream, lease, rows)
		if err := core.CheckTxn(ws); err != nil {
			t.Error(err)
		}
		want := ifs(stream, lease, a.Version)
		if n > 1 {
			last := rows[n-1]
			want = append(append(want, ifs(last.Version)...), "del-range("+key(a)+", "+key(last)+")")
		}
		if diff := cmp.Diff(append(want, "del("+key(rows[n-1])+")"), text(ws)); diff != "" {
			t.Errorf("retire %d: %s", n, diff)
		}
	}
}

func TestHold(t *testing.T) {
	l := newLane(0)
	r := l.spanRow(4, 10)
	good := core.Row{Version: r.Version, Val: r.Ref.Encode()}
	if h, err := DecodeRefRow(good); err != nil || h.End != 3 {
		t.Errorf("%+v, %v", h, err)
	}
	other := good
	other.Key = keys.Ref(id, 9)
	if _, err := DecodeRefRow(other); !errors.Is(err, ErrContradiction) {
		t.Errorf("another end: %v", err)
	}
	other.Key = keys.Ref(id+1, 2)
	if _, err := DecodeRefRow(other); !errors.Is(err, ErrContradiction) {
		t.Errorf("another stream: %v", err)
	}
	other.Val = "x"
	if _, err := DecodeRefRow(other); !errors.Is(err, format.ErrDamaged) {
		t.Errorf("damaged: %v", err)
	}
}

// An object that another attempt wrote by an older watermark holds records that are dead. The
// commit arms its reap-check, which finds out whether a GC should move the rest out.
//
// Spec F17: The commit of an output that has a dead chunk arms its reap-check
func TestACommitArmsWhatIsDeadInPart(t *testing.T) {
	d, rows := dials(), newLane(0)
	a, b := rows.spanRow(4, 100), rows.spanRow(4, 100)
	w := choose(t, &d, rows.choice(0, RefRow{}, a, b))
	layout, err := LayOut(&w.Output, "std", rows.reads(&w.Output))
	if err != nil {
		t.Fatal(err)
	}
	du := DurableObject{Key: w.Output.Key.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 70}), Footer: layout.Footer, Window: layout.Window, Size: layout.Size, Rows: 2}
	reap := keys.DueReap(keys.ShardOfObject(du.Key.Key(), d.Shards), d.GraceEnd(5000), du.Key.Key())
	for i := range layout.Chunks {
		du.LiveFrom = layout.Chunks[i].First
		ws := CommitWrites(&d, &w.Output, &du, core.Version{Key: "intent", Rev: 70}, core.Version{}, 5000)
		if err := core.CheckTxn(ws); err != nil {
			t.Fatal(err)
		}
		if armed := ws[len(ws)-1].Version.Key == reap; armed != (i > 0) {
			t.Errorf("%d of %d chunks are dead: the reap-check is armed: %v", i, len(layout.Chunks), armed)
		}
		if armed := slices.Contains(ws, ArmDailyGC(&d, du.Key.Stream, 5000)); armed != (i > 0) {
			t.Errorf("%d of %d chunks are dead: the daily GC is armed: %v", i, len(layout.Chunks), armed)
		}
	}
}
