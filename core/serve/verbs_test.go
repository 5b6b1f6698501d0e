package serve

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

func creating(c *Create, s Spec) func(t core.Turn, e *core.Env) core.Verdict {
	return func(t core.Turn, e *core.Env) core.Verdict { return c.Step(t, e, s) }
}

func TestCreateRefuses(t *testing.T) {
	w := newWorld(t, 1, "a")
	for _, x := range []struct {
		spec Spec
		want Reason
	}{
		{Spec{Bucket: "", Name: "n"}, BadName},
		{Spec{Bucket: "b", Name: ""}, BadName},
		{Spec{Bucket: "b", Name: "n", MaxAge: -1}, BadPolicy},
		{Spec{Bucket: "b", Name: "n", MaxAge: maxPolicy + 1}, BadPolicy},
		{Spec{Bucket: "b", Name: "n", Class: 9}, Malformed},
		{Spec{Bucket: "b", Name: "n"}, None},
		{Spec{Bucket: "b", Name: "n"}, NameTaken},
	} {
		var c Create
		if v := once(w, "c", creating(&c, x.spec)); v != core.Done || c.Reason != x.want {
			t.Errorf("%+v: %s, %s; want %s", x.spec, v, c.Reason, x.want)
		}
	}
}

// Creators race, and replies are lost: every name has one stream, every id one
// name, and a creator that is told "created" was.
//
// Spec G6: An address is taken again: ids are never reused, absorb drops spans of ids that no
// longer exist
func TestCreateRaces(t *testing.T) {
	for seed := range uint64(200) {
		w := newWorld(t, seed, "a")
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			return []machinetest.Fault{machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.NoFault, machinetest.ReplyLost, machinetest.Dropped, machinetest.Delayed}[w.Rand.IntN(7)]
		}
		made := map[string]int{}
		var procs []*proc
		for i := range 5 {
			var c Create
			name := fmt.Sprint("n", i%3)
			v := core.Working
			procs = append(procs, w.Start(fmt.Sprint("p", i), func(t core.Turn, e *core.Env) bool {
				if v == core.Working {
					if v = c.Step(t, e, Spec{Bucket: "b", Name: name, MaxAge: core.Ms(1000 + i)}); v == core.Done && c.Reason == None {
						made[name]++
						d, err := format.DecodeStream(w.Row(keys.Stream(c.ID)).Val)
						if err != nil || d.MaxAge != core.Ms(1000+i) {
							w.Failf("created %d, stands %+v: %v", c.ID, d, err)
						}
					}
				}
				return v != core.Working
			}))
		}
		for w.Step() {
		}
		_ = procs
		for n, k := range made {
			if k > 1 {
				w.Failf("seed %d: %s was created %d times", seed, n, k)
			}
		}
		ids := map[uint64]bool{}
		for _, k := range w.Keys("name/") {
			name, _ := format.DecodeName(w.Row(k).Val)
			id := name.ID
			if ids[id] {
				w.Failf("seed %d: two names of stream %d", seed, id)
			}
			ids[id] = true
			d, err := format.DecodeStream(w.Row(keys.Stream(id)).Val)
			if err != nil || keys.Name(d.Bucket, d.Name) != k {
				w.Failf("seed %d: %s names %+v", seed, k, d)
			}
		}
		if len(ids) != len(w.Keys("stream/")) {
			w.Failf("seed %d: %d names, %d streams", seed, len(ids), len(w.Keys("stream/")))
		}
	}
}

// C19, C44: the tombstone, the free address and the teardown come together; the
// address can be taken at once, under another id.
//
// Spec TD1: Deleting a stream arms its teardown marker, due at once; every later marker keeps the
// time of the deletion
// Spec C44: Delete a stream, create the same address at once: the new stream never shows an old
// byte, and neither waits for the other.
// Spec G6.
func TestDelete(t *testing.T) {
	w := newWorld(t, 1, "a")
	x := w.create("x")
	deleting := func() Reason {
		var d Delete
		if v := once(w, "d", func(t core.Turn, e *core.Env) core.Verdict { return d.Step(t, e, x) }); v != core.Done {
			t.Fatalf("delete: %s", v)
		}
		return d.Reason
	}
	if r := deleting(); r != None {
		t.Fatalf("delete: %s", r)
	}
	at := keys.DueTeardown(keys.ShardOfStream(x, w.Dials.Shards), w.Now, x, false)
	m, err := format.DecodeTeardownMarker(w.Row(at).Val)
	if err != nil || m.DeletedAt != w.Now {
		t.Fatalf("teardown marker: %+v, %v", m, err)
	}
	if y := w.create("x"); y == x {
		t.Fatal("the id was given out twice")
	}
	if r := deleting(); r != Deleted {
		t.Fatalf("a second delete: %s", r)
	}
	if len(w.Keys("name/")) != 1 {
		t.Fatal("the second delete took the new stream's name")
	}
	x = 77
	if r := deleting(); r != NoStream {
		t.Fatalf("delete of nothing: %s", r)
	}
}

// Spec RT14 (decision 0041): Each stream has its own age limit, which defaults to its basin's
func TestSetPolicy(t *testing.T) {
	w := newWorld(t, 1, "a")
	x := w.create("x")
	set := func(age core.Ms) Reason {
		var p SetPolicy
		if v := once(w, "p", func(t core.Turn, e *core.Env) core.Verdict { return p.Step(t, e, x, age, format.Timestamps{}) }); v != core.Done {
			t.Fatalf("policy: %s", v)
		}
		return p.Reason
	}
	if r := set(5000); r != None || len(w.Keys("due/retention/")) != 0 {
		t.Fatalf("policy of an empty stream: %s; %v", r, w.Keys("due/retention/"))
	}
	c, p := newClient(w), w.star("p1", "s1")
	c.mustOpen(p, x)
	c.append(p, x)
	c.await(p, c.close(p))
	if r := set(0); r != None {
		t.Fatalf("lifting: %s", r)
	}
	if r := set(5000); r != None || w.Row(keys.DueRetention(keys.ShardOfStream(x, w.Dials.Shards), w.Now+5000, x)).Rev == 0 {
		t.Fatalf("policy: %s; %v", r, w.Keys("due/retention/"))
	}
	rev := w.Meta.Rev()
	if r := set(5000); r != None || w.Meta.Rev() != rev {
		t.Fatalf("the same policy again: %s, wrote %v", r, w.Meta.Rev() != rev)
	}
	if r := set(-1); r != BadPolicy {
		t.Fatalf("a negative policy: %s", r)
	}
	if r := set(0); r != None {
		t.Fatalf("lifting: %s", r)
	}
	if d, _ := format.DecodeStream(w.Row(keys.Stream(x)).Val); d.MaxAge != 0 {
		t.Fatalf("lifted, and it is %d", d.MaxAge)
	}
}

func trimTo(w *world, id, to uint64) (Trim, core.Verdict) {
	var m Trim
	v := once(w, "trim", func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, id, to) })
	return m, v
}

// Every verb, with each reply lost, dropped or late in turn: it ends as it says.
func TestTrim(t *testing.T) {
	w := newWorld(t, 1, "a")
	c := newClient(w)
	x := w.create("x")
	if m, v := trimTo(w, x, 1); v != core.Done || m.Reason != BeyondEnd || m.Watermark != 0 {
		t.Fatalf("trim of an empty stream: %s %+v", v, m)
	}
	p := w.star("p1", "s1")
	c.mustOpen(p, x)
	for range 5 {
		c.append(p, x)
	}
	c.await(p, c.close(p))
	for _, k := range []struct {
		to, mark uint64
		want     Reason
	}{{3, 3, None}, {2, 3, None}, {5, 5, None}, {1000, 10, BeyondEnd}} {
		m, v := trimTo(w, x, k.to)
		if v != core.Done || m.Reason != k.want || m.Watermark != k.mark {
			t.Fatalf("trim to %d: %s %+v, want %s at %d", k.to, v, m, k.want, k.mark)
		}
	}
	for _, f := range []machinetest.Fault{machinetest.ReplyLost, machinetest.Dropped} {
		once1 := false
		w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
			if op.Kind == core.KTxn && !once1 {
				once1 = true
				return f
			}
			return machinetest.NoFault
		}
		n, _ := format.DecodeNumber(w.Row(keys.Trim(x)).Val)
		if m, v := trimTo(w, x, n+1); v != core.Done || m.Reason != None || m.Watermark != n+1 {
			t.Fatalf("trim with a reply %d: %s %+v", f, v, m)
		}
	}
}
