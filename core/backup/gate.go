package backup

import (
	"fmt"

	"nova/core"
	"nova/core/keys"
)

// MaxWaiting is how many changes may wait for a log that cannot be written. Further ones are
// refused, which bounds a flush.
const MaxWaiting = 1000

// Gate is what one process knows of its generation and of the change log. It decides which
// operations the host sends, and which replies the machines see.
type Gate struct {
	confirmed core.Ms // when a store was last asked that knew of no later generation
	listed    Instant // when a standard store was last asked that knew of no other metastore's term
	seen      int64   // the highest revision in any reply
	logged    int64   // every change up to this revision is in the log; at most seen
	read      int64   // flushes have read every change up to this revision; 0 after one has failed
	stamp     int64   // the newest that the process has written
	waiting   int     // changes that the last flush failed to log
	newest    string  // the key of the newest log object with a change that is known to count
}

// Confirm takes Check.Confirmed.
func (g *Gate) Confirm(asked, now core.Ms) {
	if asked != 0 && (asked > g.confirmed || g.confirmed > now) {
		g.confirmed = asked
	}
}

// Confirmed is when the generation was last confirmed.
func (g *Gate) Confirmed() core.Ms { return g.confirmed }

// Current reports whether no restore can have finished its full wait yet, which is one request lifetime
// after it has written its generation to the buckets.
func (g *Gate) Current(d *core.Dials, now core.Ms) bool {
	return g.confirmed-d.Skew <= now && now < d.NotAfter(g.confirmed)
}

// Admit prepares an operation, and reports whether it may be sent. A transaction is amended, and
// a write to a store expires with the confirmation of the generation.
func (g *Gate) Admit(d *core.Dials, now core.Ms, op *core.Op) bool {
	if op.Kind == core.KTxn {
		var stamped bool
		op.Txn, stamped = Amend(op.Txn)
		return !stamped || !g.Backlogged()
	}
	if op.IsStore() {
		op.Until = min(op.Until, d.NotAfter(g.confirmed))
	}
	return g.Trusts(d, now, op)
}

// Backlogged reports whether Admit refuses changes until a flush succeeds.
func (g *Gate) Backlogged() bool { return g.waiting > MaxWaiting }

// Trusts reports whether the reply to an operation counts. The metastore of an ended generation
// still says that its chains are open, and a restore does not see what lands after its wait.
func (g *Gate) Trusts(d *core.Dials, now core.Ms, op *core.Op) bool {
	return g.Current(d, now) || !op.IsStore() && (op.Kind != core.KGet || !isHead(op.Key))
}

// Holds returns the revision up to which the log must be complete before a machine may see a
// reply, or 0 if it may now. The operation is the one that Admit prepared.
func (g *Gate) Holds(op *core.Op, reply *core.Reply) (rev int64) {
	if !op.IsMeta() || reply.Outcome != core.OK {
		return 0
	}
	g.seen = max(g.seen, reply.Rev)
	stamped := op.Kind == core.KTxn && op.Txn[len(op.Txn)-1].Version.Key == keys.StampKey
	if stamped {
		g.stamp = max(g.stamp, reply.Rev)
	}
	if reply.Rev > g.logged && (stamped || op.Kind == core.KGet && mustBeLogged(op.Key, reply.Val)) {
		return reply.Rev
	}
	for i := range reply.Rows {
		row := &reply.Rows[i]
		g.seen = max(g.seen, row.Rev)
		if row.Rev > max(rev, g.logged) && mustBeLogged(row.Key, row.Val) {
			rev = row.Rev
		}
	}
	return rev
}

// BeginFlush returns a flush for every reply that is held now.
func (g *Gate) BeginFlush() Flush { return Flush{Covers: g.seen} }

// Divide leaves the copies that two flushes of the process have read to the first one for deletion:
// otherwise each would fail the compares of the other. The host calls it after every step of a flush.
// A call before the step may save a transaction.
func (g *Gate) Divide(f *Flush) {
	if f.step == flushWriteLog && !f.Logged {
		f.overtaken = g.stamp > f.stamp.Rev
	}
	if f.step == flushWriteLog && !f.divided && !f.Logged {
		f.divided, f.logged, f.shared = true, g.logged, max(g.logged, g.read)
		g.read = max(g.read, f.Covers)
	}
}

// Instant is a time by two clocks. The steady one may stop while the machine is suspended, and the wall
// clock may be set back, so both must agree.
type Instant struct{ Wall, Steady core.Ms }

func (i Instant) String() string {
	return fmt.Sprintf("%d ms (%d by the steady clock)", i.Wall, i.Steady)
}

// Within reports whether the instant is at most some span before another.
func (i Instant) Within(span core.Ms, later Instant) bool {
	return later.Wall-i.Wall <= span && later.Steady-i.Steady <= span
}

// Listed takes the beginning of a Check that a standard store has confirmed, unless a later one is known.
func (g *Gate) Listed(began Instant) (taken bool) {
	taken = began.Steady >= g.listed.Steady && began != g.listed
	if taken {
		g.listed = began
	}
	return taken
}

// FlushCounts reports whether the process may act on a log object that a store took at some instant. A
// metastore that takes a term after the listing waits a Handover, finds that object, and is refused.
func (g *Gate) FlushCounts(d *core.Dials, logged Instant) bool {
	return g.listed != Instant{} && g.listed.Within(Handover(d), logged)
}

// EndFlush takes a flush that has set Logged and counts, or has ended without.
func (g *Gate) EndFlush(f *Flush) {
	if !f.Logged {
		g.read, g.waiting = 0, max(g.waiting, len(f.rows))
		return
	}
	g.seen, g.logged, g.waiting = max(g.seen, f.Covers), max(g.logged, f.Covers), 0
	g.newest = max(g.newest, f.newest())
}

// Logged reports whether the log is complete up to a revision.
func (g *Gate) Logged(rev int64) bool { return rev <= g.logged }
