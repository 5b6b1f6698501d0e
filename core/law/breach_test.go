package law

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// breach is one way to break a law, and a near miss that breaks none.
type breach struct {
	name string
	law  Law    // of the one breach that is found
	what string // part of what it says
	bad  func(w *world)
	near func(w *world) // nil: none
}

func (w *world) slotObj(store core.Store, epoch, n uint64) core.Obj {
	return core.Obj{Store: store, Key: keys.Slot("s1", epoch, n)}
}

func (w *world) head(epoch uint64, change func(*format.ChainHead)) {
	editRow(w, keys.ChainHead("s1", epoch), format.DecodeChainHead, change)
}

func (w *world) cursors(epoch uint64, change func(*format.ChainTrim)) {
	editRow(w, keys.ChainTrim("s1", epoch), format.DecodeChainTrim, change)
}

func (w *world) gone(star string, p format.DecommissionPhase) {
	w.put(keys.Decommission(star), format.Decommission{Phase: p, Since: 1, Stores: both2}.Encode())
}

func (w *world) stream9(change func(*format.Stream)) {
	editRow(w, keys.Stream(9), format.DecodeStream, change)
}

func (w *world) row(last uint64, change func(*format.Ref)) {
	editRow(w, keys.Ref(9, last), format.DecodeRef, change)
}

func (w *world) batch(change func(*format.BatchMarker)) {
	editRow(w, w.keyWith("due/denorm/", ""), format.DecodeBatchMarker, change)
}

var decodeBreaches = []breach{
	{"a row that does not decode", 0, "damaged", func(w *world) { w.put(keys.Name("b", "n"), "?") }, nil},
	{"a damaged number", 0, "damaged", func(w *world) { w.put(keys.CounterEpoch, "?") }, nil},
	{"a damaged mint", 0, "damaged", func(w *world) { w.put(keys.Mint("s1", core.Standard), "?") }, nil},
	{"a row of no kind", 0, "not a key", func(w *world) { w.put("refs/9", "") }, nil},
	{"a counter of no kind", 0, "no row of nova", func(w *world) { w.put("counter/x", format.EncodeNumber(1)) }, nil},
	{"a chain part of no kind", 0, "not a key", func(w *world) { w.put(keys.ChainPrefix("s1", 3)+"tail", "") }, nil},
	{"a lease of no kind", 0, "not a key", func(w *world) { w.put("lease/x", "") }, func(w *world) { w.put(keys.StreamLease(77), "anything") }},
	{"a due key of no kind", 0, "not a key", func(w *world) { w.put("due/settle/0000/soon", "") }, nil},
	{"a parked key of no kind", 0, "not a key", func(w *world) { w.put("park/gc/soon", "") }, nil},
	{"parked in another queue", 0, "another queue", func(w *world) {
		w.put(keys.Park(keys.GC, keys.DueReap(keys.ShardOfObject(oldAt.Key(), 4), 1, oldAt.Key())), format.Parked{}.Encode())
	}, nil},
	{"a foreign object", 0, "not Nova's: move or delete it", func(w *world) { w.bodies[core.Obj{Store: "a", Key: "hello"}] = "" }, nil},
	{"a foreign object in a chain", 0, "not Nova's: move or delete it", func(w *world) { w.bodies[core.Obj{Store: "a", Key: "chain/s1/x"}] = "" }, nil},
	{"an object without an incarnation", 0, "no incarnation", func(w *world) { w.bodies[w.obj(tailAt.Derived())] = "" }, nil},
	{"a reap marker without an incarnation", 0, "no incarnation", func(w *world) {
		w.due(keys.Due{Queue: keys.Reap, Object: tailAt.Derived().Key()}, format.ReapMarker{}.Encode())
	}, nil},
	{"a damaged marker", 0, "damaged", func(w *world) { w.put(w.keyWith("due/reap/", ""), "?") }, nil},
	{"a damaged intent", 0, "damaged", func(w *world) { w.put(w.keyWith("due/orphan/", condemnedAt.Key()), "?") }, nil},
	{"a damaged batch marker", 0, "damaged", func(w *world) { w.put(w.keyWith("due/denorm/", ""), "?") }, nil},
	{"a damaged irrevocable record", 0, "damaged", func(w *world) { w.put(keys.Decommission("s1"), "?") }, func(w *world) { w.gone("s1", format.DecommissionDraining) }},
	{"a damaged descriptor", 0, "damaged", func(w *world) { w.put(keys.Stream(9), "?") }, nil},
	{"a damaged watermark", 0, "damaged", func(w *world) { w.put(keys.Trim(9), "?") }, nil},
	{"a damaged head", 0, "damaged", func(w *world) { w.put(keys.ChainHead("s1", 3), "?") }, nil},
	{"a damaged row", 0, "damaged", func(w *world) { w.put(keys.Ref(9, 4), "?") }, nil}, // and its object is not unwatched
	{"a row that ends elsewhere", 0, "ends elsewhere", func(w *world) {
		w.put(keys.Ref(9, 5), w.rows[keys.Ref(9, 4)].Val)
		w.del(keys.Ref(9, 4))
	}, nil},
	{"a row of another stream", 0, "another stream", func(w *world) {
		w.put(keys.Ref(11, 8), w.rows[keys.Ref(9, 8)].Val)
		w.put(keys.Stream(11), format.Stream{Bucket: "b"}.Encode())
	},
		nil},
	{"a condemned intent at a derived key", 0, "disagree", func(w *world) {
		w.intent(format.Intent{Store: "a", Condemned: true}, keys.Settled{Bucket: "b", Stream: 9}.Key())
	}, nil},
	{"a condemned intent of another incarnation", 0, "disagree on the incarnation", func(w *world) {
		editRow(w, w.keyWith("due/orphan/", condemnedAt.Key()), format.DecodeIntent, func(x *format.Intent) { x.CreatedRev++ })
	}, nil},
}

var watchBreaches = []breach{
	{"an object that nobody names", 1, "no ref, no intent", func(w *world) { w.settledObj(tailAt.WithIncarnation(inc(99)), chunk{9, 0, 2}) }, nil},
	{"the entry names another incarnation's object", 1, "no ref, no intent",
		func(w *world) {
			w.settledObj(keys.Settled{Bucket: "b", Stream: 9, Epoch: 3}.WithIncarnation(keys.Incarnation{Generation: 2, CreatedRev: 50}), chunk{9, 0, 2})
		}, nil},
	{"an object in another store than its class's", 1, "no ref, no intent", func(w *world) { w.bodies[core.Obj{Store: "b", Key: tailAt.Key()}] = w.bodies[w.obj(tailAt)] }, nil},
	{"the intent was announced anew", 1, "no ref, no intent", func(w *world) {
		delete(w.uploads, Upload{"a", freshAt.WithIncarnation(inc(w.rows[w.keyWith("due/orphan/", freshAt.Key())].Rev)).Key(), "u1"})
		w.put(w.keyWith("due/orphan/", freshAt.Key()), format.Intent{Store: "a"}.Encode())
	}, func(w *world) {
		k := w.keyWith("due/orphan/", freshAt.Key())
		w.put(k, format.Intent{Store: "a", Shared: true, Generation: 1, CreatedRev: w.rows[k].Rev}.Encode())
	}},
	{"an upload whose intent is another's", 1, "no intent watches", func(w *world) { w.uploads[Upload{"a", sharedAt.WithIncarnation(inc(40)).Key(), "u"}] = true },
		func(w *world) { w.uploads[Upload{"a", sharedAt.Key(), "u"}] = true }},
	{"an upload in another store than its intent's", 1, "no intent watches", func(w *world) { w.uploads[Upload{"b", sharedAt.Key(), "u"}] = true }, nil},
	{"an upload that only a ref names", 1, "no intent watches", func(w *world) { w.uploads[Upload{"a", tailAt.Key(), "u"}] = true }, nil},
	{"an upload that only a reap marker names", 1, "no intent watches", func(w *world) { w.uploads[Upload{"a", oldAt.Key(), "u"}] = true }, nil},
	{"an upload of a slot", 1, "no settled object", func(w *world) { w.uploads[Upload{"a", keys.Slot("s1", 3, 4), "u"}] = true }, nil},
	{"the cluster's generation moved on", 1, "no ref, no intent", func(w *world) {
		delete(w.uploads, Upload{"a", freshAt.WithIncarnation(inc(w.rows[w.keyWith("due/orphan/", freshAt.Key())].Rev)).Key(), "u1"})
		w.put(keys.GenerationKey, format.EncodeNumber(2))
	}, func(w *world) { w.put(keys.GenerationKey, format.EncodeNumber(1)) }},
	{"a condemned intent is relieved too early", 1, "no ref, no intent", func(w *world) {
		delete(w.uploads, Upload{"a", condemnedAt.Key(), "u2"})
		w.del(w.keyWith("due/orphan/", condemnedAt.Key()))
		w.del(w.keyWith("sched/orphan/", condemnedAt.Key()))
	}, func(w *world) {
		delete(w.uploads, Upload{"a", condemnedAt.Key(), "u2"})
		delete(w.bodies, w.obj(condemnedAt))
		w.del(w.keyWith("due/orphan/", condemnedAt.Key()))
		w.del(w.keyWith("sched/orphan/", condemnedAt.Key()))
	}},
	{"an intent off the schedule", 1, "no schedule row", func(w *world) { w.del(w.keyWith("sched/orphan/", condemnedAt.Key())) }, func(w *world) {
		w.del(w.keyWith("sched/orphan/", condemnedAt.Key()))
		w.parkMarker(w.keyWith("due/orphan/", condemnedAt.Key()))
	}},
	{"a schedule row without an intent", 1, "no intent exists", func(w *world) {
		w.due(keys.Due{Queue: keys.Orphan, Sched: true, Object: tailAt.Key()}, "")
	}, nil},
	{"two schedule rows of one intent", 8, "more than one row", func(w *world) {
		w.due(keys.Due{Queue: keys.Orphan, Sched: true, At: 77, Object: condemnedAt.Key()}, "")
	}, nil},
	{"a reap marker is resolved too early", 1, "no ref, no intent", func(w *world) { w.del(w.keyWith("due/reap/", "")) }, func(w *world) { w.parkMarker(w.keyWith("due/reap/", "")) }},
	{"a GC marker is resolved too early", 1, "no ref, no intent", func(w *world) { w.del(w.keyWith("due/gc/", "")) }, func(w *world) { w.parkMarker(w.keyWith("due/gc/", "")) }},
	{"a reap marker of another class", 1, "no ref, no intent", func(w *world) { w.put(w.keyWith("due/reap/", ""), format.ReapMarker{Class: core.Express}.Encode()) }, nil},
	{"a parked marker goes", 1, "no ref, no intent", func(w *world) { w.del(w.keyWith("park/reap", "")) }, nil},
	{"a marker in a shard where nobody looks", 1, "in a shard", func(w *world) {
		w.put(keys.DueSettle(1+keys.ShardOfChain("s1", 3, 4)%3, 1, "s1", 3), format.SettleMarker{}.Encode())
	}, func(w *world) {
		w.due(keys.Due{Queue: keys.Settle, Star: "s1", Epoch: 3}, format.SettleMarker{}.Encode())
	}},
	{"the rows of a stream that is gone", 1, "neither descriptor nor tombstone", func(w *world) { w.del(keys.Stream(10)) }, func(w *world) {
		w.del(keys.Stream(10))
		w.del(keys.Ref(10, 3))
		delete(w.bodies, w.obj(buriedAt))
	}},
	{"a tombstone without a teardown", 1, "no teardown", func(w *world) { w.del(w.keyWith("due/teardown/", "")) }, func(w *world) { w.parkMarker(w.keyWith("due/teardown/", "")) }},
	{"a retention marker of an earlier policy only", 1, "of that policy", func(w *world) {
		editRow(w, keys.Stream(9), format.DecodeStream, func(x *format.Stream) { x.Policy++ })
	}, func(w *world) {
		editRow(w, keys.Stream(9), format.DecodeStream, func(x *format.Stream) { x.Policy++ })
		w.due(keys.Due{Queue: keys.Retention, At: 901, Stream: 9}, format.RetentionMarker{Policy: 1}.Encode())
	}},
	{"an age policy without a retention marker", 1, "no retention", func(w *world) { w.del(w.keyWith("due/retention/", "")) }, func(w *world) {
		w.del(w.keyWith("due/retention/", ""))
		w.stream9(func(s *format.Stream) { s.MaxAge = 0 })
	}},
	{"an age policy, and no rows yet", 1, "", nil, func(w *world) {
		w.put(keys.Stream(12), format.Stream{Bucket: "b", MaxAge: 5}.Encode())
	}},
}

var slotBreaches = []breach{
	{"a slot of a chain without a record", 1, "no record", func(w *world) { w.bodies[core.Obj{Store: "a", Key: keys.Slot("s9", 3, 1)}] = "" }, func(w *world) {
		w.bodies[core.Obj{Store: "a", Key: keys.Slot("s9", 3, 1)}] = ""
		w.gone("s9", format.DecommissionDraining)
	}},
	{"a slot that comes back once the star is decommissioned", 1, "no record", func(w *world) {
		w.bodies[core.Obj{Store: "a", Key: keys.Slot("s9", 3, 1)}] = ""
		w.gone("s9", format.DecommissionDone)
	}, func(w *world) {
		w.bodies[core.Obj{Store: "a", Key: keys.Slot("s9", 3, 1)}] = ""
		w.gone("s9", format.DecommissionSwept)
	}},
	{"a slot below trimmed of a star under decommission", 1, "below trimmed", func(w *world) {
		w.putSlot("s1", 3, 0, both2[:1], chunk{8, 0, 2}) // the chain is not settled: the sweep is not its watcher
		w.gone("s1", format.DecommissionDraining)
	}, func(w *world) {
		w.bodies[core.Obj{Store: "a", Key: keys.Slot("s0", 1, 0)}] = format.EncodeFence("s0", 1, 0)
		w.gone("s0", format.DecommissionDraining)
	}},
	{"an incomplete record", 1, "incomplete", func(w *world) { w.del(keys.ChainTrim("s0", 1)) }, func(w *world) {
		for _, k := range []string{keys.ChainTrim("s0", 1), keys.ChainHead("s0", 1), keys.ChainConst("s0", 1)} {
			w.del(k)
		}
	}},
	{"a slot in a store outside of the set", 1, "bucket set", func(w *world) { w.bodies[w.slotObj("x", 3, 4)] = w.bodies[w.slotObj("a", 3, 4)] }, nil},
	{"no settle marker, and nothing above the checkpoint", 1, "no settle marker exists", func(w *world) {
		w.del(w.keyWith("due/settle/", "0000000000000003"))
		for _, st := range both2 {
			delete(w.bodies, w.slotObj(st, 3, 4))
		}
		w.acks = nil
	}, func(w *world) { w.parkMarker(w.keyWith("due/settle/", "0000000000000003")) }},
	{"a slot that comes back below trimmed", 1, "below trimmed", func(w *world) { w.putSlot("s1", 3, 0, both2[:1], chunk{8, 0, 2}) },
		func(w *world) { w.putSlot("s1", 3, 1, both2[:1], chunk{8, 0, 2}) }},
	{"a trim-check is resolved too early", 1, "neither a batch marker nor a trim-check", func(w *world) {
		w.del(w.keyWith("due/trimcheck/", ""))
		delete(w.bodies, w.slotObj("b", 3, 1))
	}, func(w *world) { w.parkMarker(w.keyWith("due/trimcheck/", "")) }},
	{"a slot that is too far above the cut", 1, "no sweep", func(w *world) { w.putSlot("s1", 2, 6, both2[:1], chunk{8, 0, 2}) },
		func(w *world) { w.putSlot("s1", 2, 5, both2[1:], chunk{8, 0, 2}) }},
	{"a slot of a settled chain", 1, "is settled", func(w *world) {
		w.bodies[core.Obj{Store: "a", Key: keys.Slot("s0", 1, 2)}] = format.EncodeFence("s0", 1, 2)
	}, func(w *world) {
		w.bodies[core.Obj{Store: "a", Key: keys.Slot("s0", 1, 2)}] = format.EncodeFence("s0", 1, 2)
		w.gone("s0", format.DecommissionDraining)
	}},
	{"a chain of a star that is decommissioned", 8, "a row of the chain exists", func(w *world) { w.gone("s0", format.DecommissionDone) }, func(w *world) { w.gone("s0", format.DecommissionSwept) }},
	{"a batch marker off the schedule", 1, "no schedule row", func(w *world) { w.del(w.keyWith("sched/denorm/", "")) }, func(w *world) {
		w.del(w.keyWith("sched/denorm/", ""))
		w.batch(func(m *format.BatchMarker) { m.Parked = true })
	}},
	{"a schedule row without a batch marker", 1, "no batch marker", func(w *world) {
		w.due(keys.Due{Queue: keys.Denorm, Sched: true, Star: "s1", Epoch: 2, Slot: 1}, "")
	}, nil},
	{"a schedule row for another time", 8, "another time", func(w *world) {
		w.due(keys.Due{Queue: keys.Denorm, Sched: true, At: 501, Star: "s1", Epoch: 3, Slot: 2}, "")
	}, nil},
	{"a parked batch marker on the schedule", 8, "parked", func(w *world) { w.batch(func(m *format.BatchMarker) { m.Parked = true }) }, nil},
	{"a damaged batch marker that is parked", 0, "damaged", func(w *world) {
		w.put(w.keyWith("due/denorm/", ""), "?")
		w.parkMarker(w.keyWith("due/denorm/", ""))
		w.del(w.keyWith("sched/denorm/", ""))
	}, nil},
}

func allBreaches() (all []breach) {
	for _, t := range [][]breach{decodeBreaches, watchBreaches, slotBreaches, refBreaches, ackBreaches, cursorBreaches, streamBreaches} {
		all = append(all, t...)
	}
	return all
}

// TestBreaches: a judge finds each breach and nothing else, and nothing in the near miss.
// A judge that follows the change finds the same, and nothing once the world is sound
// again.
//
// Spec L1: No bytes without a watcher: objects and unfinished upload parts
// Spec L2: No ref without bytes that match it, for live streams above their watermark, unless a store
// has lost or damaged them
// Spec L3: Every acknowledged record of a live stream above its watermark, unless its loss was accepted,
// is in refs or in a committed slot at or above the checkpoint of an unsettled chain, and reads back
// once, in order, with the same bytes
// Spec L13: Teardown leaves no row, deletion frees the address; the deletion time travels with the
// marker, and the final walk comes a quiesce after the first, less the skew
// Spec L6, L12, L5, G8.
func TestBreaches(t *testing.T) {
	for _, c := range allBreaches() {
		t.Run(c.name, func(t *testing.T) {
			if c.bad != nil {
				w := soundWorld()
				c.bad(w)
				got := w.judge()
				found := false
				for _, b := range got {
					found = found || b.Law == c.law
					if b.Law != c.law && !strings.Contains(b.What, "overlaps") || b.Law == c.law && !strings.Contains(b.What, c.what) {
						t.Errorf("found %s", b)
					}
				}
				if !found {
					t.Fatal("it was not found")
				}
				follow(t, w)
			}
			if c.near != nil {
				w := soundWorld()
				c.near(w)
				for _, b := range w.judge() {
					t.Errorf("near miss: %s", b)
				}
				follow(t, w)
			}
		})
	}
}

// follow has a judge follow the changes from the sound world to w and back.
func follow(t *testing.T, w *world) {
	t.Helper()
	was := soundWorld()
	m := newModel(was)
	m.become(w)
	m.compareJudges(t)
	m.become(was)
	if bs := m.judge.standingNow(); len(bs) > 0 {
		t.Errorf("after going back: %v", bs)
	}
}
