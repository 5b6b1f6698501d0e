package admin

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// writes reports whether an operation is a transaction that puts a key.
func writes(op *core.Op, key string) bool {
	return op.Kind == core.KTxn && slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Version.Key == key && w.Verb == core.VPut })
}

// The star comes back between the gate and the record, and stays, or closes again
// and leaves an epoch behind: the record is not written over either.
//
// Spec ND1.
func TestTheStarComesBackBeforeTheRecord(t *testing.T) {
	for _, closes := range []bool{false, true} {
		r := newRig(t)
		a, b := drained(r)
		r.decommission(Order{Star: "s1"}) // settles
		r.passTime(r.Dials.RequestLife)
		back := (*serving)(nil)
		r.Deny = func(p *machinetest.Process, op *core.Op) (core.Outcome, bool) {
			if writes(op, keys.Decommission("s1")) && back == nil {
				p.Paused = true
				back = r.star("s1")
				back.open(a)
				if closes {
					back.close()
				}
				p.Paused = false
			}
			return 0, false
		}
		d, v := r.decommission(Order{Star: "s1"})
		want := NotDrained
		if closes {
			want = Unsettled
		}
		if back == nil || v != core.Again || !slices.Equal(r.reasons(d), []Reason{want}) || d.Report.Phase != 0 {
			r.Failf("closes=%v: %s %+v", closes, v, d.Report)
		}
		r.Deny = nil
		if !closes {
			back.close()
		}
		r.auditor()
		d, v = r.decommission(Order{Star: "s1", Wait: true})
		r.finished(d, v, a, b)
	}
}

// It has registered, and not minted yet: the record compares the registration.
func TestTheStarRegistersBeforeTheRecord(t *testing.T) {
	r := newRig(t)
	drained(r)
	r.decommission(Order{Star: "s1"})
	r.passTime(r.Dials.RequestLife)
	r.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
		if writes(op, keys.Decommission("s1")) {
			r.PutRow(keys.Star("s1"), format.Star{Process: "another process"}.Encode())
		}
		return 0, false
	}
	if d, v := r.decommission(Order{Star: "s1"}); v != core.Again || !slices.Equal(r.reasons(d), []Reason{NotDrained}) || d.Report.Phase != 0 {
		r.Failf("%s %+v", v, d.Report)
	}
}

// A record that stands over a chain which is not settled (nobody writes one) lets
// nothing go all the same.
func TestNoUnsettledChainIsReaped(t *testing.T) {
	r := newRig(t)
	epoch := uint64(4)
	shard := keys.ShardOfChain("s1", epoch, r.Dials.Shards)
	head := format.ChainHead{State: format.ChainSwept, CutAt: r.Now, SweptAt: r.Now}
	r.Edit(core.Put(keys.ChainConst("s1", epoch), format.ChainConst{Stores: r.Stores.ByClass[0], Pipeline: 2}.Encode()),
		core.Put(keys.ChainHead("s1", epoch), head.Encode()), core.Put(keys.ChainTrim("s1", epoch), format.ChainTrim{}.Encode()),
		core.Put(keys.DueSettle(shard, r.Now+r.Dials.RequestLife, "s1", epoch), format.SettleMarker{}.Encode()))
	reaped(r)
	if d, v := r.decommission(Order{Star: "s1"}); v != core.Again || !slices.Equal(r.reasons(d), []Reason{Untrimmed}) || d.Report.Resolved != 0 {
		t.Fatalf("%s %+v", v, d.Report)
	}
	r.auditor()
	if d, v := r.decommission(Order{Star: "s1", Wait: true}); v != core.Done || d.Report.Reaped != 1 {
		t.Fatalf("%s %+v", v, d.Report)
	}
}

// through is a rig whose star's one chain has nothing left to do, and stands.
func through(r *rig) (epoch uint64, shard int) {
	epoch = 4
	r.Edit(core.Put(keys.ChainConst("s1", epoch), format.ChainConst{Stores: r.Stores.ByClass[0], Pipeline: 2}.Encode()),
		core.Put(keys.ChainHead("s1", epoch), format.ChainHead{State: format.ChainSettled, Checkpoint: 3, Cut: 3}.Encode()),
		core.Put(keys.ChainTrim("s1", epoch), format.ChainTrim{Trimmed: 3, Rewritten: 3}.Encode()))
	reaped(r)
	return epoch, keys.ShardOfChain("s1", epoch, r.Dials.Shards)
}

func (r *rig) onlyTheRecord(d *Decommission, v core.Verdict) {
	r.T.Helper()
	if ks := r.keysOf("s1"); v != core.Done || !slices.Equal(ks, []string{keys.Decommission("s1")}) {
		r.Failf("%s %+v left %v", v, d.Report, ks)
	}
}

// Leases that a living process has forgotten, and markers that would ripen in a
// hundred years, parked ones too, go with the record. What names another star
// stays.
//
// Spec C45.
func TestWhatStandsOfTheStarGoes(t *testing.T) {
	r := newRig(t)
	epoch, shard := through(r)
	var c, w core.Call
	put := false
	r.start("forgetful", func(t core.Turn, _ *core.Env) bool {
		if !put {
			_, put = c.Await(t, core.Txn(core.PutLeased(keys.ChainLease("s1", epoch), "x"), core.PutLeased(keys.SettleClaim("s1", epoch), "x")))
		}
		if put {
			w.Await(t, core.Wait(1<<60))
		}
		return false
	})
	mark := format.SettleMarker{}.Encode()
	others := []string{keys.DueSettle(keys.ShardOfChain("s10", 4, r.Dials.Shards), 5, "s10", 4)}
	for i := range core.Ms(7) {
		others = append(others, keys.DueTrimCheck(keys.ShardOfChain("t", uint64(i), r.Dials.Shards), 10+i, "t", uint64(i)))
		r.PutRow(keys.DueSettle(shard, r.Now+i<<40, "s1", epoch), mark)
		r.PutRow(keys.DueTrimCheck(shard, r.Now+i<<40, "s1", epoch), format.TrimCheckMarker{}.Encode())
		for _, key := range []string{keys.DueSettle(shard, i, "s1", epoch), keys.DueTrimCheck(shard, i, "s1", epoch)} {
			d, _ := keys.ParseDue(key)
			r.PutRow(keys.Park(d.Queue, key), format.Parked{Reason: "it fails"}.Encode())
		}
	}
	for _, k := range others {
		val := mark
		if d, _ := keys.ParseDue(k); d.Queue == keys.TrimCheck {
			val = format.TrimCheckMarker{}.Encode()
		}
		r.PutRow(k, val)
	}
	d, v := r.decommission(Order{Star: "s1", Wait: true})
	r.onlyTheRecord(d, v)
	if d.Report.Resolved != 28 {
		t.Errorf("%d markers were resolved", d.Report.Resolved)
	}
	for _, k := range others {
		if _, ok := r.row(k); !ok {
			t.Errorf("%s is gone", k)
		}
	}
}

// A duty moves a marker on while the walk has it in hand: it is met at its new
// place, within the page as well. And one that a duty puts back after the records
// went is resolved by the last walk.
func TestMarkersThatMove(t *testing.T) {
	r := newRig(t)
	epoch, shard := through(r)
	r.Dials.ScanPage = 5
	key := func(at core.Ms) string { return keys.DueSettle(shard, at, "s1", epoch) }
	val := format.SettleMarker{}.Encode()
	for _, at := range []core.Ms{1, 2, 3, 9} {
		r.PutRow(key(at), val)
	}
	moved, late := 0, false
	r.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
		if op.Kind == core.KTxn && len(op.Txn) == 2 && op.Txn[1].Verb == core.VDel && op.Txn[1].Version.Key == key(core.Ms(1+moved)) && moved < 2 {
			moved++
			r.Land(core.Txn(core.Del(op.Txn[1].Version.Key), core.Put(key(4+core.Ms(moved)), val)))
		}
		return 0, false
	}
	r.AfterWrite = func(op *core.Op) {
		if _, ok := r.row(keys.ChainConst("s1", epoch)); !ok && !late {
			if n := len(r.Keys("due/settle/")); n > 0 {
				r.Failf("the record went under %d markers", n)
			}
			late = true
			r.PutRow(key(r.Now+7), val)
		}
	}
	d, v := r.decommission(Order{Star: "s1", Wait: true})
	r.onlyTheRecord(d, v)
	if moved != 2 || !late || d.Report.Resolved != 5 {
		t.Errorf("%d moved, %+v", moved, d.Report)
	}
}

// The force-drain ripens what the armed clocks hold back, not what backs off.
func TestRipenLeavesTheBackoff(t *testing.T) {
	t.Run("failed", func(t *testing.T) { testRipenLeaves(t, func(m *format.BatchMarker) { m.Attempts = 3 }) })
	t.Run("a slot is missing", func(t *testing.T) {
		testRipenLeaves(t, func(m *format.BatchMarker) { m.Missing, m.Slots[0].State = m.Birth, format.SlotMissing })
	})
}

func testRipenLeaves(t *testing.T, holdBack func(*format.BatchMarker)) {
	r := newRig(t)
	drained(r)
	r.decommission(Order{Star: "s1"})
	r.passTime(r.Dials.RequestLife)
	failing := r.first("due/denorm/")
	d, _ := keys.ParseDue(failing)
	val, _ := r.row(failing)
	m, _ := format.DecodeBatchMarker(val)
	was := keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot)
	holdBack(&m)
	m.Ready = r.Now + 5000
	r.Land(core.Txn(core.Put(failing, m.Encode()), core.Del(was), core.Put(keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot), "")))
	n := len(r.Keys("due/denorm/"))
	rep, v := r.decommission(Order{Star: "s1"})
	if got, _ := r.row(failing); got != m.Encode() || v != core.Again || rep.Report.Ripened != int64(n-1) {
		t.Errorf("%s %+v of %d markers", v, rep.Report, n)
	}
	for i := range rep.Report.Blockers {
		if b := &rep.Report.Blockers[i]; b.Key == failing && b.Until != m.Ready {
			t.Errorf("it is said to be ripe at %d, not %d", b.Until, m.Ready)
		}
	}
}

// Spec ND2.
func TestADueMarkerLosesItsCrossing(t *testing.T) {
	r := newRig(t)
	drained(r)
	r.decommission(Order{Star: "s1"})
	r.passTime(r.Dials.RequestLife)
	key := r.first("due/denorm/")
	d, _ := keys.ParseDue(key)
	m, _ := format.DecodeBatchMarker(r.Row(key).Val)
	was := keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot)
	m.Crossing, m.Ready = true, r.Now-1
	r.Edit(core.Put(key, m.Encode()), core.Del(was), core.Put(keys.SchedDenorm(d.Shard, m.Ready, d.Star, d.Epoch, d.Slot), ""))
	r.decommission(Order{Star: "s1"})
	if m, _ = format.DecodeBatchMarker(r.Row(key).Val); m.Crossing {
		t.Errorf("small streams would wait for the age cap: %+v", m)
	}
}
