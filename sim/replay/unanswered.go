package replay

import (
	"math"
	"slices"

	"nova/core"
	"nova/core/transcript"
)

// unanswered is a transaction that is in flight, or has got no definite answer. If a read shows one of
// its writes, all of them have landed.
type unanswered struct {
	begin  *transcript.Begin
	path   core.Path
	serial uint64 // of the turn that sent it
	op     core.Op
	unsure bool // it counts among knowledge.unsureWrites
}

// noteSent notes an effect that a turn has sent.
func (k *knowledge) noteSent(b *transcript.Begin, e *core.Effect, serial uint64) {
	if e.Op.Kind == core.KTxn {
		k.unanswered = append(k.unanswered, unanswered{begin: b, path: e.Path, serial: serial, op: e.Op})
	}
}

// noteOutcome notes how an effect has ended.
func (k *knowledge) noteOutcome(b *transcript.Begin, at core.Path, e *sentEffect, outcome core.Outcome) {
	i := slices.IndexFunc(k.unanswered, func(u unanswered) bool { return u.begin == b && u.serial == e.serial && u.path == at })
	switch {
	case i < 0:
		if e.op.Kind != core.KTxn && e.op.Mutates() && outcome == core.Unknown {
			k.unsureWrites++
		}
	case outcome == core.Unknown || outcome == core.NoSpace:
		k.unanswered[i].unsure = true
		k.unsureWrites++
	default:
		k.unanswered = slices.Delete(k.unanswered, i, i+1)
	}
}

// rowRead notes a row that a read has found.
func (k *knowledge) rowRead(row core.Row, serial uint64) {
	if row.Rev > k.lastChange(row.Key) {
		puts := func(w core.Write) bool { return isPut(w) && w.Version.Key == row.Key && w.Val == row.Val }
		if u, found := k.takeUnanswered(puts, row.Rev); found {
			k.learnTxn(u.begin, &u.op, row.Rev, serial)
		}
	}
	k.rowStands(row, "", serial)
}

// rowVanished notes that a row has gone, which no answered transaction has deleted.
func (k *knowledge) rowVanished(key string, serial uint64) {
	deletes := func(w core.Write) bool {
		return w.Verb == core.VDel && w.Version.Key == key || w.Verb == core.VDelRange && w.Version.Key <= key && key < w.Val
	}
	u, found := k.takeUnanswered(deletes, math.MaxInt64)
	if !found {
		return
	}
	// The revision is not known. The lowest possible one gives way to the true one, if that is seen later.
	rev := k.lastChange(key)
	for _, w := range u.op.Txn {
		rev = max(rev, w.Version.Rev)
	}
	k.learnTxn(u.begin, &u.op, rev+1, serial)
}

// takeUnanswered removes and returns the newest transaction that has a certain write, and whose
// compares may have held at a revision.
func (k *knowledge) takeUnanswered(has func(core.Write) bool, rev int64) (unanswered, bool) {
	fails := func(w core.Write) bool {
		f := k.rows[w.Version.Key]
		if w.Verb != core.VIf || f == nil || w.Version.Rev == 0 && f.row.Rev == 0 {
			return false
		}
		changed := k.lastChange(w.Version.Key)
		return w.Version.Rev < changed && changed < rev
	}
	for i, u := range slices.Backward(k.unanswered) {
		if slices.ContainsFunc(u.op.Txn, has) && !slices.ContainsFunc(u.op.Txn, fails) {
			if k.unanswered = slices.Delete(k.unanswered, i, i+1); u.unsure {
				k.unsureWrites--
			}
			return u, true
		}
	}
	return unanswered{}, false
}

// lastChange returns the highest revision at which a row is known to have been written, or 0.
func (k *knowledge) lastChange(key string) int64 {
	if f := k.rows[key]; f != nil {
		return max(f.row.Rev, k.goneRevs[key])
	}
	return 0
}
