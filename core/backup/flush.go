package backup

import (
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// Flush writes the copies under keys.ChangePrefix to one object of the change log, and then deletes
// them. Any number of flushes may run at once, in any processes: a copy goes only once it is
// logged, so whatever an object lacks is in another one, which it names: see names.go.
//
// The object goes to every standard store, and one is enough. Logged is set as soon as one has it,
// so that a store that hangs delays nobody.
type Flush struct {
	step      flushStep
	calls     fanout.Calls
	creates   core.Group[core.Call]
	rows      []core.Row       // the copies, at one revision; immutable
	names     []format.LogName // at that revision, ascending; immutable
	own       format.LogName   // of the flush's object
	stamp     core.Version
	term      keys.LogTerm
	repeated  bool // a store had the object already
	cleared   bool
	divided   bool
	overtaken bool // the process has written a later stamp, whose flush deletes the stamp's copy
	// The copies with a revision in (logged, shared] are another flush's to delete. Those up to
	// logged may be, and so must not share a transaction with the newer ones.
	logged, shared int64

	Covers int64 // every change up to this revision is in the log, if Logged
	Logged bool
}

type flushStep uint8

const (
	flushReadChanges flushStep = iota
	flushWriteLog
)

// ScanChanges reads the copies, with the row before them and the row after them.
func ScanChanges() core.Op { return core.Scan(keys.TermKey, keys.ClusterKey+"\x00", math.MaxInt32) }

// Step reports whether the flush has ended. The generation was confirmed at a time.
func (f *Flush) Step(t core.Turn, e *core.Env, confirmed core.Ms) bool {
	for {
		switch core.AtStep(&t, f.step) {
		case flushReadChanges: // In one page, for one revision. Gate.Admit bounds it.
			page, v := f.calls.One(t, ScanChanges)
			if v != core.Done || page.More {
				return v != core.Working
			}
			if !slices.ContainsFunc(page.Rows, func(r core.Row) bool { return r.Key == keys.ClusterKey }) {
				return true // The prefix was emptied, perhaps with copies that are not logged.
			}
			rows := page.Rows
			if rows[0].Key == keys.TermKey {
				f.term, rows = keys.LogTermOf(termOf(rows[0].Val).Current), rows[1:]
			}
			copies := slices.IndexFunc(rows, func(r core.Row) bool { return !strings.HasPrefix(r.Key, keys.ChangePrefix) })
			f.take(rows[:copies])
			f.own, f.step = format.LogName{Key: f.key(e.Generation), At: t.Now}, flushWriteLog
			f.Covers, f.Logged = max(f.Covers, f.stamp.Rev), f.stamp.Rev == 0
		case flushWriteLog:
			if f.stamp.Rev == 0 { // Any copies are logged. They stay for a flush that has an object to name.
				return true
			}
			written := f.write(t.Branch(0), e, confirmed)
			if f.Logged && !f.cleared {
				f.cleared = f.clear(t.Branch(1))
			}
			return written && f.cleared == f.Logged
		}
	}
}

// take sorts the rows under keys.ChangePrefix by their kind.
func (f *Flush) take(rows []core.Row) {
	for _, row := range rows {
		switch name, isName := nameIn(row); {
		case row.Key == stampCopy:
			f.stamp = row.Version
		case isName:
			f.names = append(f.names, name)
		default:
			f.rows = append(f.rows, row)
		}
	}
}

// key returns the key of the flush's object. Flushes with one key must have read the same copies and names. While the
// stamp stays, each transaction that changes them deletes a copy and adds at most one name, so this sum only falls.
func (f *Flush) key(generation uint32) string {
	return keys.LogInTerm(generation, f.stamp.Rev, f.term, 2*len(f.rows)+len(f.names))
}

// write reports whether every store has answered.
func (f *Flush) write(t core.Turn, e *core.Env, confirmed core.Ms) bool {
	stores := e.Stores.ByClass[core.Standard]
	return f.creates.Run(t, len(stores), len(stores), func(i int, c *core.Call, t core.Turn) bool {
		reply, answered := c.AwaitFunc(t, func() core.Op {
			object := format.LogObject{Copies: f.rows, Earlier: f.names}
			if len(f.rows) > 0 {
				object.At = f.own.At
			}
			return create(stores[i], f.own.Key, format.Seal(f.own.Key, object.Encode()), expiry(&e.Dials, confirmed, t.Now))
		})
		if answered && reply.Outcome == core.Exists { // Another flush has written it, perhaps much earlier.
			f.repeated = true
		}
		// A restore may have missed an object that landed after the confirmation ran out.
		if answered && stored(reply) && t.Now <= expiry(&e.Dials, confirmed, t.Now)+e.Dials.Service {
			f.Logged = true
		}
		return answered
	})
}

// clear deletes the copies that have not changed since. The next flush takes those that stay. The
// stamp's copy changes most often, and so has a transaction of its own.
func (f *Flush) clear(t core.Turn) bool {
	batches := slices.Concat(f.batchesOf(0, f.logged), f.batchesOf(f.shared, math.MaxInt64))
	ofCopies := len(batches)
	if !f.overtaken {
		batches = append(batches, []core.Row{{Version: f.stamp}})
	}
	_, answered := f.calls.Run(t, len(batches), func(i int) core.Op {
		var writes []core.Write
		for _, row := range batches[i] {
			writes = append(writes, core.If(row.Version), core.Del(row.Key))
		}
		if i < ofCopies {
			writes = append(writes, f.putOwnName())
		}
		if i == ofCopies-1 {
			writes = append(writes, f.deleteNames()...)
		}
		return core.Txn(writes...)
	})
	return answered
}

// batchesOf returns the copies with a revision in (after, upTo], by transaction.
func (f *Flush) batchesOf(after, upTo int64) [][]core.Row {
	rows := slices.DeleteFunc(slices.Clone(f.rows), func(r core.Row) bool { return r.Rev <= after || r.Rev > upTo })
	return slices.Collect(slices.Chunk(rows, core.TxnOps-1-namesPerClear))
}
