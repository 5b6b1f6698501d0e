package law

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

var refBreaches = []breach{
	{"one replica is gone, and the other", 2, "no store of the set", func(w *world) {
		delete(w.bodies, w.slotObj("a", 3, 3))
		delete(w.bodies, w.slotObj("b", 3, 3))
		w.acks = nil
	}, func(w *world) { delete(w.bodies, w.slotObj("a", 3, 3)) }},
	{"the batch marker that owes the slot is gone", 2, "no batch marker exists for the slot", func(w *world) { w.batch(func(m *format.BatchMarker) { m.Slots = m.Slots[:1] }) }, nil},
	{"the slot's bytes are others", 2, "are not what the footer says", func(w *world) {
		for _, st := range both2 {
			b := []byte(w.bodies[w.slotObj(st, 3, 3)])
			b[0] ^= 1
			w.bodies[w.slotObj(st, 3, 3)] = string(b)
		}
	}, func(w *world) {
		b := []byte(w.bodies[w.slotObj("a", 3, 3)])
		b[0] ^= 1
		w.bodies[w.slotObj("a", 3, 3)] = string(b)
	}},
	{"the slot was replaced by another", 2, "does not have the chunk", func(w *world) { w.putSlot("s1", 3, 3, both2, chunk{9, 7, 8}, chunk{9, 8, 9}); w.acks = nil }, nil},
	{"a fence exists at the slot's key", 2, "is no slot", func(w *world) {
		w.bodies[w.slotObj("a", 3, 3)] = format.EncodeFence("s1", 3, 3)
		delete(w.bodies, w.slotObj("b", 3, 3))
		w.acks = nil
	}, nil},
	{"the span's window is another", 2, "lies elsewhere", func(w *world) { w.row(8, func(r *format.Ref) { r.Spans[1].Footer.Off++ }) }, nil},
	{"the chain of a row has nothing", 2, "no store of the set", func(w *world) { w.row(8, func(r *format.Ref) { r.Star = "s5" }); w.acks = nil }, nil},
	{"the settled object is gone", 2, "does not exist", func(w *world) { delete(w.bodies, w.obj(tailAt)); w.acks = nil }, func(w *world) {
		delete(w.bodies, w.obj(tailAt))
		w.put(keys.Trim(9), format.EncodeNumber(5))
	}},
	{"the settled object is another incarnation", 2, "does not exist", func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].CreatedRev = 54 })
		w.due(keys.Due{Queue: keys.Reap, Object: tailAt.Key()}, format.ReapMarker{}.Encode())
		w.acks = nil
	}, nil},
	{"what the entry names is a slot", 2, "no settled object", func(w *world) {
		w.bodies[w.obj(tailAt)], _, _ = build(format.SlotObject, []chunk{{9, 0, 2}, {9, 2, 5}})
	}, nil},
	{"the entry has another size", 2, "another size", func(w *world) { w.row(4, func(r *format.Ref) { r.Entries[0].Bytes++ }) }, nil},
	{"the entry has another window", 2, "lies elsewhere", func(w *world) { w.row(4, func(r *format.Ref) { r.Entries[0].Footer.Len++ }) }, nil},
	{"the object lacks a live record", 2, "does not hold record 2", func(w *world) {
		e := w.settledObj(tailAt, chunk{9, 0, 2}, chunk{9, 3, 5})
		e.LiveFrom = 2
		w.catalogRow(9, e)
		w.acks = nil
	}, func(w *world) { // the dead ones may be lacking
		e := w.settledObj(tailAt, chunk{9, 2, 5})
		e.Count, e.LiveFrom = 5, 2
		w.catalogRow(9, e)
	}},
	{"the object ends before its entry", 2, "does not hold record 4", func(w *world) {
		e := w.settledObj(tailAt, chunk{9, 0, 2}, chunk{9, 2, 4})
		e.Count++
		w.catalogRow(9, e)
		w.acks = nil
	}, nil},
	{"the object's bytes are others", 2, "are not what the footer says", func(w *world) {
		b := []byte(w.bodies[w.obj(tailAt)])
		b[8] ^= 1
		w.bodies[w.obj(tailAt)] = string(b)
	}, func(w *world) { // those of a dead chunk
		b := []byte(w.bodies[w.obj(tailAt)])
		b[0] ^= 1
		w.bodies[w.obj(tailAt)] = string(b)
	}},
	{"the lost range", 2, "", nil, func(w *world) {
		delete(w.bodies, w.obj(tailAt))
		w.row(4, func(r *format.Ref) { r.Entries[0].Lost = true })
		w.acks = nil
	}},
	{"two rows name one object", 6, "another entry", func(w *world) {
		r, _ := format.DecodeRef(w.rows[keys.Ref(9, 4)].Val)
		r.End, r.Entries[0].Count = 2, 2
		w.put(keys.Ref(9, 1), r.Encode()) // it overlaps as well
	}, nil},
	{"rows overlap", 2, "overlaps", func(w *world) {
		w.put(keys.Ref(9, 1), format.Ref{Kind: format.CatalogRow, First: 0, End: 2, Entries: []format.Entry{{First: 0, Count: 2, Lost: true}}}.Encode())
	}, func(w *world) {
		w.put(keys.Ref(8, 1), format.Ref{Kind: format.CatalogRow, First: 0, End: 2, Entries: []format.Entry{{First: 0, Count: 2, Lost: true}}}.Encode())
		w.put(keys.Stream(8), format.Stream{Bucket: "b"}.Encode())
	}},
}

var ackBreaches = []breach{
	{"a gap between rows", 3, "are in no row", func(w *world) {
		w.put(keys.Trim(9), format.EncodeNumber(1))
		w.row(4, func(r *format.Ref) { r.First = 2; r.Entries[0].First = 2; r.Entries[0].Count = 3 })
		w.bodies[w.obj(keys.Settled{Bucket: "b", Stream: 9, Epoch: 3, First: 2}.WithIncarnation(inc(50)))] = w.bodies[w.obj(tailAt)]
		delete(w.bodies, w.obj(tailAt))
		w.acks = nil
	},
		func(w *world) {
			w.row(4, func(r *format.Ref) { r.First = 2; r.Entries[0].First = 2; r.Entries[0].Count = 3 })
			w.bodies[w.obj(keys.Settled{Bucket: "b", Stream: 9, Epoch: 3, First: 2}.WithIncarnation(inc(50)))] = w.bodies[w.obj(tailAt)]
			delete(w.bodies, w.obj(tailAt))
		}},
	{"the last row goes", 3, "absorbed, and in no row", func(w *world) { w.del(keys.Ref(9, 8)); w.acks = w.acks[4:] },
		func(w *world) {
			w.del(keys.Ref(9, 8))
			w.put(keys.Trim(9), format.EncodeNumber(9))
			w.del(keys.Ref(9, 4))
			delete(w.bodies, w.obj(tailAt))
		}},
	{"a row beyond the writer's end", 3, "beyond the writer's end", func(w *world) { editRow(w, keys.Writer(9), format.DecodeWriter, func(x *format.Writer) { x.End = 7 }) }, nil},
	{"an acknowledged slot is gone", 3, "[9, 11)", func(w *world) {
		for _, st := range both2 {
			delete(w.bodies, w.slotObj(st, 3, 4))
		}
	}, func(w *world) { delete(w.bodies, w.slotObj("b", 3, 4)) }},
	{"an acknowledged slot is above the cut", 3, "[9, 11)", func(w *world) { w.head(3, func(h *format.ChainHead) { h.State, h.Cut = format.ChainCut, 4 }) },
		func(w *world) { w.head(3, func(h *format.ChainHead) { h.State, h.Cut = format.ChainCut, 5 }) }},
	{"the checkpoint passes an acknowledged slot", 3, "[9, 11)", func(w *world) { w.head(3, func(h *format.ChainHead) { h.Checkpoint = 5 }) }, nil},
	{"an acknowledged chunk with other bytes", 3, "[9, 11)", func(w *world) { w.acks[4].CRC++ }, nil},
	{"an absorbed chunk with other bytes", 3, "[5, 7)", func(w *world) { w.acks[2].CRC++ }, nil},
	{"a settled chunk with other bytes", 3, "[2, 5)", func(w *world) { w.acks[1].CRC++ }, func(w *world) { w.acks[0].CRC++ }},
	{"live-from is above the watermark", 3, "[2, 3)", func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].LiveFrom = 3 })
	}, func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].LiveFrom = 3 })
		w.put(keys.Trim(9), format.EncodeNumber(3))
	}},
	{"an acknowledged chunk below live-from", 3, "[2, 5)", func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].LiveFrom = 5 })
		w.due(keys.Due{Queue: keys.Reap, Object: tailAt.Key()}, format.ReapMarker{}.Encode())
	}, func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].LiveFrom = 5 })
		w.due(keys.Due{Queue: keys.Reap, Object: tailAt.Key()}, format.ReapMarker{}.Encode())
		w.put(keys.Trim(9), format.EncodeNumber(5))
	}},
	{"an object of which nothing is live", 1, "no ref, no intent", func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].LiveFrom = 5 })
		w.put(keys.Trim(9), format.EncodeNumber(5))
	}, nil},
	{"an acknowledged chunk that is lost", 3, "they are lost", func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].Lost = true })
		w.due(keys.Due{Queue: keys.Reap, Object: tailAt.Key()}, format.ReapMarker{}.Encode())
	}, nil},
	{"what was acknowledged of a deleted stream", 3, "", nil, func(w *world) { w.acks = append(w.acks, chunk{10, 0, 4}.ack()) }},
}

var cursorBreaches = []breach{
	{"trimmed above rewritten", 5, "trimmed is above", func(w *world) { w.cursors(2, func(c *format.ChainTrim) { c.Rewritten = 0 }) },
		nil},
	{"rewritten above the checkpoint", 5, "rewritten is above", func(w *world) { w.cursors(3, func(c *format.ChainTrim) { c.Rewritten = 5 }) },
		func(w *world) { w.cursors(3, func(c *format.ChainTrim) { c.Rewritten = 4 }) }},
	{"the checkpoint above the cut", 5, "checkpoint is above", func(w *world) {
		w.head(2, func(h *format.ChainHead) { h.Checkpoint = 3 })
		w.due(keys.Due{Queue: keys.TrimCheck, Star: "s1", Epoch: 2}, format.TrimCheckMarker{}.Encode())
	},
		func(w *world) { w.head(3, func(h *format.ChainHead) { h.Cut = 3 }) }}, // open: there is no cut
	{"swept, and not absorbed", 5, "not absorbed to its cut", func(w *world) { w.head(2, func(h *format.ChainHead) { h.State = format.ChainSwept }) }, func(w *world) {
		w.head(2, func(h *format.ChainHead) { h.State, h.Checkpoint = format.ChainSwept, 2 })
		w.due(keys.Due{Queue: keys.TrimCheck, Star: "s1", Epoch: 2}, format.TrimCheckMarker{}.Encode())
	}},
}

var streamBreaches = []breach{
	{"a watermark of a stream that is gone", 8, "neither descriptor", func(w *world) { w.put(keys.Trim(12), format.EncodeNumber(0)) }, func(w *world) {
		w.put(keys.Trim(12), format.EncodeNumber(0))
		w.put(keys.Stream(12), format.Stream{Bucket: "b"}.Encode())
	}},
	{"a last-writer record of a stream that is gone", 8, "neither descriptor", func(w *world) { w.put(keys.Writer(12), format.Writer{Star: "s1", Epoch: 3}.Encode()) }, nil},
	{"a producer handle of a stream that is gone", 8, "neither descriptor", func(w *world) { w.put(keys.Producer(12), "") }, func(w *world) { w.put(keys.Producer(10), "") }},
	{"an address of a stream that is gone", 8, "does not live", func(w *world) { w.put(keys.Name("b", "x"), format.Name{ID: 12}.Encode()) }, func(w *world) { w.del(keys.Name("b", "n")) }},
	{"an address of a tombstone", 8, "does not live", func(w *world) { w.put(keys.Name("b", "m"), format.Name{ID: 10}.Encode()) }, nil},
	{"an address of another's stream", 8, "has another", func(w *world) { w.put(keys.Name("b", "x"), format.Name{ID: 9}.Encode()) }, nil},
	{"a watermark above what is absorbed", 5, "is above the end 9", func(w *world) {
		w.put(keys.Trim(9), format.EncodeNumber(10))
		delete(w.bodies, w.obj(tailAt))
		w.acks = nil
	}, func(w *world) { w.put(keys.Trim(9), format.EncodeNumber(9)) }},
	{"a teardown that forgot when the stream was deleted", 8, "was deleted at 4", func(w *world) {
		w.put(w.keyWith("due/teardown/", ""), format.TeardownMarker{DeletedAt: 4}.Encode())
	}, func(w *world) {
		w.put(w.keyWith("due/teardown/", ""), format.TeardownMarker{DeletedAt: 3, Attempts: 2}.Encode())
	}},
	{"two retention markers of one policy", 8, "for the same policy", func(w *world) {
		w.due(keys.Due{Queue: keys.Retention, At: 901, Stream: 9}, format.RetentionMarker{Attempts: 1}.Encode())
	}, func(w *world) {
		w.due(keys.Due{Queue: keys.Retention, At: 901, Stream: 9}, format.RetentionMarker{Policy: 1}.Encode())
	}},
	{"a retention marker beside a parked one", 8, "for the same policy", func(w *world) {
		w.parkMarker(w.due(keys.Due{Queue: keys.Retention, At: 901, Stream: 9}, format.RetentionMarker{Attempts: 1}.Encode()))
	}, nil},
	{"two settle markers of a live head", 8, "2 settle markers", func(w *world) {
		w.put(keys.Mint("s1", core.Standard), format.EncodeNumber(3)) // minted since the star registered
		w.due(keys.Due{Queue: keys.Settle, At: 701, Star: "s1", Epoch: 3}, format.SettleMarker{}.Encode())
	}, func(w *world) {
		w.put(keys.Star("s1"), format.Star{Process: "p"}.Encode()) // it has come back, and will mint
		w.due(keys.Due{Queue: keys.Settle, At: 701, Star: "s1", Epoch: 3}, format.SettleMarker{}.Encode())
	}},
	{"a settled object of another class", 6, "not in standard storage", func(w *world) {
		w.row(4, func(r *format.Ref) { r.Entries[0].Class = core.Express })
		w.bodies[core.Obj{Store: "x", Key: tailAt.Key()}] = w.bodies[w.obj(tailAt)]
		delete(w.bodies, w.obj(tailAt))
	}, nil},
	{"an output that is announced in another class", 6, "elsewhere than in standard", func(w *world) {
		k := w.keyWith("due/orphan/", freshAt.Key())
		w.uploads = nil
		delete(w.bodies, w.obj(freshAt.WithIncarnation(inc(w.rows[k].Rev))))
		editRow(w, k, format.DecodeIntent, func(x *format.Intent) { x.Class, x.Store = core.Express, "x" })
	}, nil},
}
