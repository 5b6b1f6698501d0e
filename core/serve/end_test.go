package serve

import (
	"reflect"
	"testing"

	"nova/core"
	"nova/core/keys"
)

// unabsorbedStream is a stream of eight acknowledged slots in two stores, of a star that has crashed.
// It returns the tail after each slot.
func unabsorbedStream(t *testing.T) (w *world, id uint64, ends []uint64, slot func(core.Store, uint64) core.Obj) {
	w = newWorld(t, 5, "a", "b")
	w.Dials.Pipeline, w.Dials.AbsorbEvery = 2, 1<<30
	id = w.create("x")
	c, p := newClient(w), w.star("p1", "s1")
	c.mustOpen(p, id)
	var epoch uint64
	for range 8 {
		c.await(p, c.append(p, id))
		f := foundEnd(w, id, nil)
		ends, epoch = append(ends, f.Tail.Next), f.Footers.Epoch
	}
	p.Crash()
	return w, id, ends, func(store core.Store, n uint64) core.Obj {
		return core.Obj{Store: store, Key: keys.Slot("s1", epoch, n)}
	}
}

func foundEnd(w *world, id uint64, known KnownFooters) (f FindEnd) {
	w.T.Helper()
	if v := once(w, "reader", func(t core.Turn, e *core.Env) core.Verdict { return f.Step(t, e, id, known) }); v != core.Done {
		w.T.Fatalf("the search ends %s", v)
	}
	return f
}

func TestFindEndAfterALoss(t *testing.T) {
	for _, c := range []struct {
		name   string
		lost   map[uint64][]core.Store
		slots  int
		reason Reason
	}{
		{"nothing", nil, 8, None},
		{"a replica", map[uint64][]core.Store{5: {"a"}}, 8, None},
		{"a slot", map[uint64][]core.Store{5: {"a", "b"}}, 0, Missing},
		{"a replica and its first proof", map[uint64][]core.Store{3: {"b"}, 5: {"a", "b"}}, 0, Missing},
		{"a replica in the last pipeline, which is undecidable", map[uint64][]core.Store{6: {"b"}}, 6, None},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, id, ends, slot := unabsorbedStream(t)
			for n, stores := range c.lost {
				for _, store := range stores {
					w.DeleteObject(slot(store, n))
				}
			}
			f := foundEnd(w, id, nil)
			if f.Reason != c.reason || len(f.Extents) != c.slots || c.slots > 0 && f.Tail.Next != ends[c.slots-1] {
				t.Errorf("reason %s, %d extents, end %d; the slots end at %d", f.Reason, len(f.Extents), f.Tail.Next, ends)
			}
		})
	}
}

func TestFindEndReadsNoKnownSlot(t *testing.T) {
	w, id, _, slot := unabsorbedStream(t)
	first := foundEnd(w, id, nil)
	three := len(first.Footers.Footers[0] + first.Footers.Footers[1] + first.Footers.Footers[2])
	known := KnownFooters{{Star: "other", Footers: first.Footers.Footers}}.With(first.Footers, three)
	if len(known) != 1 || len(known[0].Footers) != 3 {
		t.Fatalf("room for three footers keeps %+v", known)
	}
	w.DeleteObject(slot("a", 2))
	w.DeleteObject(slot("b", 2))
	if again := foundEnd(w, id, known); !reflect.DeepEqual(again, first) {
		t.Errorf("found %+v, and before %+v", again, first)
	}
}
