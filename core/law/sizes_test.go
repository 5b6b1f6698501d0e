package law

import (
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// TestSizes: rows, batches and outputs are no larger than the dials say; one chunk may be.
//
// Spec L7.
func TestSizes(t *testing.T) {
	long := func(n int) (s []format.BatchSlot) {
		for i := range n {
			s = append(s, format.BatchSlot{Slot: 2 + uint64(i)})
		}
		return s
	}
	three := []chunk{{9, 5, 6}, {9, 6, 7}, {9, 7, 8}}
	for _, c := range []struct {
		name, what string
		dials      func(d *core.Dials)
		do         func(m *model)
	}{
		{"a batch", "it has 33 slots", func(d *core.Dials) { d.BacklogSlots = 2 }, func(m *model) {
			m.put(keys.DueDenorm(keys.ShardOfChain("s1", 3, 4), "s1", 3, 2), format.BatchMarker{Slots: long(33)}.Encode())
		}},
		{"a long batch", "it has 33 slots", func(d *core.Dials) { d.SettleBatch, d.BacklogSlots = 2, 32 }, func(m *model) {
			m.put(keys.DueDenorm(keys.ShardOfChain("s1", 3, 4), "s1", 3, 2), format.BatchMarker{Slots: long(33)}.Encode())
		}},
		{"a batch as large as it may be", "", func(d *core.Dials) { d.SettleBatch, d.BacklogSlots = 2, 32 }, func(m *model) {
			m.put(keys.DueDenorm(keys.ShardOfChain("s1", 3, 4), "s1", 3, 2), format.BatchMarker{Slots: long(32)}.Encode())
		}},
		{"the spans of a row", "it has 2 spans", func(d *core.Dials) { d.SpansPerRow = 1 }, func(m *model) { m.writeAgain(keys.Ref(9, 8)) }},
		{"the bytes of a row", "bytes in its spans", func(d *core.Dials) { d.OutputCap = 20 }, func(m *model) { m.writeAgain(keys.Ref(9, 8)) }},
		{"the entries of a row", "it has 1 entries", func(d *core.Dials) { d.EntriesPerRow = 0 }, func(m *model) { m.writeAgain(keys.Ref(9, 4)) }},
		{"the chunks of an output", "it has 3 chunks", func(d *core.Dials) { d.OutputChunks, d.SpansPerRow = 2, 2 }, func(m *model) { m.output(three...) }},
		{"the bytes of an output", "bytes of records", func(d *core.Dials) { d.OutputCap = 11 }, func(m *model) { m.output(three...) }},
		{"an output as large as it may be", "", func(d *core.Dials) { d.OutputCap = 12 }, func(m *model) { m.output(three...) }},
		{"an output of one large chunk", "", func(d *core.Dials) { d.OutputCap = 1 }, func(m *model) { m.output(three[0]) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkBreaches(t, passing(t, 1000, Budget, func(m *model) {
				c.dials(&m.w.d)
				m.judge.ExpectSizes()
				c.do(m)
			}), c.what)
		})
	}
}

// writeAgain writes a row anew.
func (m *model) writeAgain(key string) {
	r := m.w.rows[key]
	m.dropRow(key)
	m.put(key, r.Val)
}

// output puts a settled object that an intent watches.
func (m *model) output(cs ...chunk) {
	body, _, _ := build(format.SettledObject, cs)
	m.setObject(m.w.obj(freshAt.WithIncarnation(inc(99))), body)
}

// TestRecordTimesNeverFall: by no more than the clocks of the run are apart.
func TestRecordTimesNeverFall(t *testing.T) {
	for _, c := range []struct {
		name, what string
		spread     core.Ms
		times      [4]core.Ms // of the row's two chunks
	}{
		{"they rise", "", 0, [4]core.Ms{5, 7, 7, 9}},
		{"they fall between two chunks", "record times fell", 0, [4]core.Ms{5, 7, 6, 9}},
		{"they fall as far as clocks differ", "", 1, [4]core.Ms{5, 7, 6, 9}},
		{"they fall within a chunk", "record times fell", 0, [4]core.Ms{5, 7, 7, 6}},
		{"they fall behind the row before", "record times fell", 0, [4]core.Ms{3, 7, 7, 9}},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkBreaches(t, passing(t, 1000, Cursors, func(m *model) {
				m.judge.AllowSpread(c.spread)
				editRow(m.w, keys.Ref(9, 4), format.DecodeRef, func(r *format.Ref) { r.Entries[0].Newest = 4 })
				m.writeAgain(keys.Ref(9, 4))
				editRow(m.w, keys.Ref(9, 8), format.DecodeRef, func(r *format.Ref) {
					a, b := &r.Spans[0].Chunk, &r.Spans[1].Chunk
					a.Oldest, a.Newest, b.Oldest, b.Newest = c.times[0], c.times[1], c.times[2], c.times[3]
				})
				m.writeAgain(keys.Ref(9, 8))
			}), c.what)
		})
	}
}

// TestAGateHoldsTheWalk: no row of a deleted stream goes while a batch marker stands at or
// below the last slot that the stream's rows name.
func TestAGateHoldsTheWalk(t *testing.T) {
	for _, c := range []struct {
		name, what string
		first      uint64 // slot of the batch marker
	}{
		{"below the last slot", "at or below its last slot 3", 2},
		{"at the last slot", "at or below its last slot 3", 3},
		{"above the last slot", "", 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkBreaches(t, passing(t, 1000, Drains, func(m *model) {
				m.put(keys.Stream(9), format.Stream{Bucket: "b", Name: "n", Deleted: true}.Encode())
				m.put(keys.DueTeardown(keys.ShardOfStream(9, 4), 5, 9, false), format.TeardownMarker{}.Encode())
				m.dropRow(keys.Name("b", "n"))
				m.dropRow(denormSched.Key())
				key := m.w.keyWith("due/denorm/", "")
				val := m.w.rows[key].Val
				m.dropRow(key)
				shard := keys.ShardOfChain("s1", 3, 4)
				m.put(keys.DueDenorm(shard, "s1", 3, c.first), val)
				m.put(keys.SchedDenorm(shard, 500, "s1", 3, c.first), "")
				m.dropRow(keys.Ref(9, 4))
			}), c.what)
		})
	}
}

// TestAGCHasToBeWorthIt: as much of its object is dead as the dials say.
func TestAGCHasToBeWorthIt(t *testing.T) {
	for _, c := range []struct {
		name, what string
		least      int64
		part       int64
	}{
		{"enough is dead", "", 7, 3},
		{"too few bytes", "7 of 17 bytes are dead", 8, 3},
		{"too small a share", "7 of 17 bytes are dead", 7, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			checkBreaches(t, passing(t, 1000, Drains, func(m *model) {
				m.w.d.GCMinDead, m.w.d.GCDeadPart = c.least, c.part
				m.put(keys.DueGC(keys.ShardOfObject(tailAt.Key(), 4), 7, tailAt.Key()), format.ReapMarker{Dead: 7}.Encode())
			}), c.what)
		})
	}
}
