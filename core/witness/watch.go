// Package witness keeps the erasure time of a cluster: no object has a record of any stream that was deleted
// before that time (decision 0370). It is an addition to the specification. It only
// observes the duties, and writes one row, keys.ErasedKey, which holds no name.
//
//	watch.go    the loop: who looks, what holds the time back, and what is saved
//	objects.go  the time as far as settled objects go, by the rows that watch them
//	slots.go    the time as far as slots go, by the oldest slot of each chain
//	snapshot.go the scan of rows at one revision
package witness

import (
	"math"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// Watch raises the erasure time. Every auditor runs one, and the one that holds shard 0 looks. Its host must
// perform core.ScanAt, and must refuse transactions while its clock is wrong.
//
//   - watchReadAuditors finds out whether this auditor looks.
//   - watchCheckClock sends a transaction that changes nothing, so that the host vouches for the look's time.
//   - watchReadRows reads the erasure time, the generation, the cluster's row and the rows of restores. A retired
//     store, or a restore whose sweep has not ended, may have objects that no row names. Either ends the look.
//   - watchFindObjects and watchFindSlots each find a time. The earlier one is the result.
//   - watchAskVersions ends the turn, so that the host can set KeepsVersions.
//   - watchSave: { erased@, generation@ ; +erased }.
//
// A crash loses only which streams the objects' time waits for. The next look then waits for those of its own.
type Watch struct {
	// KeepsVersions says that a store may keep deleted objects as old versions. The host sets it whenever Step
	// has returned true, and then runs the machine again.
	KeepsVersions bool

	step       watchStep
	calls      fanout.Calls
	until      core.Ms // of the wait; 0: the process has just started
	began      core.Ms // of the look
	row        core.Version
	generation core.Version
	saved      core.Ms // the time in the row
	found      core.Ms // the time that this look has found so far
	objects    objectSearch
	slots      slotSearch
}

type watchStep uint8

const (
	watchWait watchStep = iota
	watchReadAuditors
	watchCheckClock
	watchReadRows
	watchFindObjects
	watchFindSlots
	watchAskVersions
	watchSave
)

// Interval is the time between two looks.
func Interval(d *core.Dials) core.Ms {
	const longest = 10 * 60 * 1000 // A long undo window is also the read grace.
	return min(d.ReadGrace, longest)
}

// margin is how far the erasure time stays behind the times that it rests on. That covers the skew of the clocks,
// and the appends that were under way at a deletion.
func margin(d *core.Dials) core.Ms { return d.RequestLife }

// Step reports whether the host must set KeepsVersions.
func (w *Watch) Step(t core.Turn, e *core.Env) bool {
	d := &e.Dials
	if w.until == 0 {
		w.until = t.Now + Interval(d)/2
	}
	for {
		next, v := w.step+1, core.Done
		switch core.AtStep(&t, w.step) {
		case watchWait:
			_, v = w.calls.One(t, func() core.Op { return core.Wait(w.until) })
			w.began = t.Now
		case watchReadAuditors:
			var page *core.Reply
			page, v = w.calls.One(t, duty.ScanAuditors)
			if v == core.Done && !duty.HoldsFirstShard(page.Rows, e.Process) {
				next = watchWait
			}
		case watchCheckClock:
			_, v = w.calls.One(t, core.ReadRevision)
			if t.Now < w.began { // The clock that the host has checked is not the one that gave the time.
				next = watchWait
			}
		case watchReadRows:
			var replies []core.Reply
			replies, v = w.calls.All(t, rowReads, readRow)
			if v == core.Done {
				next = w.takeRows(d, replies)
			}
		case watchFindObjects:
			v = w.objects.run(t, e, w.began-margin(d))
			w.found = w.objects.goneBefore
			if w.found <= w.saved {
				next = watchWait
			}
		case watchFindSlots:
			var oldest core.Ms
			oldest, v = w.slots.run(t, e)
			if v == core.Done {
				w.found = min(w.found, oldest-margin(d))
			}
			if w.found <= w.saved {
				next = watchWait
			}
		case watchAskVersions:
			w.KeepsVersions, w.step = true, watchSave
			return true
		case watchSave:
			next = watchWait
			if w.found == 0 || !w.KeepsVersions {
				_, v = w.calls.One(t, w.save)
			}
		}
		if v == core.Working {
			return false
		}
		w.step = next
		if v != core.Done || next == watchWait {
			w.rest(t.Now, d)
		}
	}
}

// rest ends a look. After a slow one the auditor rests longer, so that looks take little of its time.
func (w *Watch) rest(now core.Ms, d *core.Dials) {
	every := Interval(d)
	w.until, w.step = now+min(max(20*(now-w.began), every), 6*every), watchWait
}

const (
	readErased = iota
	readGeneration
	readCluster
	readRestores
	rowReads
)

func readRow(i int) core.Op {
	if i == readRestores {
		from, end := keys.RestoredRange()
		return core.Scan(from, end, 1)
	}
	return core.Get([...]string{readErased: keys.ErasedKey, readGeneration: keys.GenerationKey, readCluster: keys.ClusterKey}[i])
}

// takeRows returns the step that follows watchReadRows.
func (w *Watch) takeRows(d *core.Dials, replies []core.Reply) watchStep {
	row, generation := replies[readErased].Row(keys.ErasedKey), replies[readGeneration].Row(keys.GenerationKey).Version
	if generation != w.generation { // A restore can bring back the refs of a deleted stream, and have them rewritten.
		w.objects = objectSearch{}
	}
	w.row, w.generation, w.saved = row.Version, generation, TimeIn(row, math.MaxInt64)
	if w.saved > w.began+d.Skew { // A clock that was ahead has written it.
		w.found, w.objects = 0, objectSearch{}
		return watchSave
	}
	cluster, damaged := format.DecodeMembership(replies[readCluster].Val)
	if damaged != nil || len(cluster.Retired) > 0 || len(replies[readRestores].Rows) > 0 {
		return watchWait
	}
	return watchFindObjects
}

func (w *Watch) save() core.Op {
	return core.Txn(core.If(w.row), core.If(w.generation), core.Put(keys.ErasedKey, format.EncodeNumber(uint64(w.found))))
}

// TimeIn returns the erasure time that the row keys.ErasedKey holds. It is 0 if the row is absent or damaged, or if
// its time has not come yet, which means that a wrong clock has written it.
func TimeIn(row core.Row, now core.Ms) core.Ms {
	n, err := format.DecodeNumber(row.Val)
	if err != nil || n > uint64(max(now, 0)) {
		return 0
	}
	return core.Ms(n)
}
