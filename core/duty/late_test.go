package duty

import (
	"slices"
	"strconv"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// lateHost runs one part of the sweep over a lab's rows, with a store of the test's own.
func lateHost(l *lab, step func(core.Turn, *core.Env) bool, store func(*core.Op) core.Reply) {
	env, x := &core.Env{Dials: l.Dials, Stores: l.Stores}, core.Exchange{Now: l.Now}
	for t := x.Start(); !step(t, env); {
		e := x.Effects[0]
		var r core.Reply
		if e.Op.IsMeta() {
			r = l.Land(e.Op)
		} else {
			r = store(&e.Op)
		}
		x.Now = max(x.Now, e.Op.Until)
		t = x.Deliver(e.Path, r)
	}
}

// Spec C1, ND5.
func TestLateSlots(t *testing.T) {
	l := newLab(t)
	l.Dials.LateSweep, l.Dials.BackupEvery = 60_000, 1000
	for star, state := range map[string]format.ChainState{"settled": format.ChainSettled, "swept": format.ChainSwept} {
		l.PutRow(keys.ChainHead(star, 1), format.ChainHead{State: state, Checkpoint: 1000, Cut: 1000}.Encode())
		l.PutRow(keys.ChainTrim(star, 1), format.ChainTrim{Trimmed: 10, Rewritten: 20}.Encode())
	}
	l.PutRow(keys.Decommission("gone"), format.Decommission{Phase: format.DecommissionDone, Stores: []core.Store{"std"}}.Encode())
	stragglers := []string{keys.Slot("gone", 1, 0), keys.Slot("settled", 1, 9), keys.Slot("settled", 1, 1000), keys.Slot("swept", 1, 9)}
	objects := append([]string{"chain/notes", keys.Slot("swept", 1, 1000), keys.Slot("unrecorded", 1, 0)}, stragglers...)
	for slot := uint64(10); slot < 1000; slot++ {
		objects = append(objects, keys.Slot("settled", 1, slot), keys.Slot("swept", 1, slot))
	}
	slices.Sort(objects)
	for _, backupComes := range []bool{true, false} {
		var m lateSlots
		var deleted, want []string
		floor, lists := int64(0), 0
		lateHost(l, func(t core.Turn, e *core.Env) bool { return m.Step(t, e, "std", l.Now+l.Dials.LateSweep) }, func(op *core.Op) (r core.Reply) {
			switch op.Kind {
			case core.KList:
				lists++
				if i, _ := slices.BinarySearch(objects, op.End+"\x00"); i < len(objects) {
					r.Items = []core.Item{{Key: objects[i]}}
				}
			case core.KDelete:
				deleted = append(deleted, op.Key)
			case core.KTake:
				r.Val = strconv.FormatInt(floor, 10)
			default:
				if backupComes {
					floor = l.Meta.Rev()
				}
			}
			return r
		})
		if backupComes {
			want = stragglers
		}
		if !slices.Equal(deleted, want) || lists != 9 {
			t.Errorf("%d listings deleted %v, want 9 and %v", lists, deleted, want)
		}
	}
}

// The oldest rows go, but not before their keys were seen empty.
//
// Spec C14.
func TestLateRowsAreBounded(t *testing.T) {
	l := newLab(t)
	l.Dials.LateRows = 2
	object := func(rev int64) keys.Settled {
		return keys.Settled{Bucket: "b", Stream: 1}.WithIncarnation(keys.Incarnation{CreatedRev: rev})
	}
	for rev := int64(1); rev <= 6; rev++ {
		l.PutRow(keys.Late(object(rev)), format.Intent{Store: "std", Condemned: true, CreatedRev: rev}.Encode())
	}
	var m lateOutputs
	lateHost(l, m.Step, func(op *core.Op) (r core.Reply) {
		switch {
		case op.Key == object(1).Key():
			r.Outcome = core.Unknown
		case op.Kind == core.KReadTail:
			r.Outcome = core.Absent
		case op.Key == object(2).Key():
			r.Items = []core.Item{{Key: op.Key, Upload: "late"}}
		}
		return r
	})
	want := []string{keys.Late(object(6)), keys.Late(object(5)), keys.Late(object(2)), keys.Late(object(1))}
	if got := l.Keys("late/"); !slices.Equal(got, want) || len(l.Keys("due/orphan/")) != 1 {
		t.Errorf("rows %v, want %v; intents %v, want one", got, want, l.Keys("due/orphan/"))
	}
}

// Spec C14, OR5.
func TestAResolvedIntentLeavesItsKeyWatched(t *testing.T) {
	l := newLab(t)
	l.Dials.LateSweep = 60_000
	key := keys.Settled{Bucket: "b", Stream: 1}.Key()
	shard := keys.ShardOfObject(key, l.Dials.Shards)
	l.PutRow(keys.DueOrphan(shard, key), format.Intent{Store: "std", Birth: l.Now}.Encode())
	l.PutRow(keys.SchedOrphan(shard, l.Now, key), "")
	if drainOrphans(l); len(l.Keys("late/")) != 1 {
		t.Errorf("the rows are %v", l.Keys("late/"))
	}
}

// Spec C14.
func TestADeadObjectAtAWatchedKeyGetsItsIntentBack(t *testing.T) {
	l := newLab(t)
	l.Dials.LateRows = 1
	object := keys.Settled{Bucket: "b", Stream: 1}.WithIncarnation(keys.Incarnation{CreatedRev: 1})
	l.PutRow(keys.Late(object), format.Intent{Store: "std", Condemned: true, CreatedRev: 1}.Encode())
	tail, _ := format.EncodeTail(format.SettledObject, 1, []format.Chunk{{Stream: 1, Count: 1, Len: 1}})
	var m lateOutputs
	lateHost(l, m.Step, func(op *core.Op) (r core.Reply) {
		if op.Kind == core.KReadTail {
			r.Val, r.Size = "x"+tail, int64(1+len(tail))
		}
		return r
	})
	if intents := l.Keys("due/orphan/"); len(intents) != 1 {
		t.Errorf("intents %v, want one", intents)
	}
}

// A probe that meets a damaged row has not shown that a ref names the object.
func TestALateRowStaysWhileItsStreamDoesNotDecode(t *testing.T) {
	l := newLab(t)
	l.Dials.LateRows = 0
	object := keys.Settled{Bucket: "b", Stream: 1}.WithIncarnation(keys.Incarnation{CreatedRev: 1})
	l.PutRow(keys.Late(object), format.Intent{Store: "std", Condemned: true, CreatedRev: 1}.Encode())
	l.PutRow(keys.Stream(1), "damaged")
	tail, _ := format.EncodeTail(format.SettledObject, 1, []format.Chunk{{Stream: 1, Count: 1, Len: 1}})
	var m lateOutputs
	lateHost(l, m.Step, func(op *core.Op) (r core.Reply) {
		if op.Kind == core.KReadTail {
			r.Val, r.Size = "x"+tail, int64(1+len(tail))
		}
		return r
	})
	if rows := l.Keys("late/"); len(rows) != 1 {
		t.Errorf("rows %v, want one", rows)
	}
}
