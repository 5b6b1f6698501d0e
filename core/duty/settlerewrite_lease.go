package duty

import (
	"strings"

	"nova/core"
	"nova/core/keys"
)

// leaseStep is a step of takeLease.
type leaseStep uint8

const (
	rewriteWriteLease leaseStep = iota
	rewriteReadLease
	rewriteTakeOverLease
)

// takeLease takes the chain's lease. After Done the era holds the lease, unless lease.Rev is 0:
// then an era of another process holds it. The lease goes when the process that holds it dies.
// If that process lives, its lease is taken over once it is older than any job lasts.
func (d *SettleRewrite) takeLease(t core.Turn, e *core.Env) core.Verdict {
	for {
		switch core.AtStep(&t, d.leaseStep) {
		case rewriteWriteLease: // A chain whose record is gone gets no lease any more.
			reply, answered := d.call.AwaitFunc(t, func() core.Op {
				d.leaseValue, d.lease.Key = e.Attempt(t), keys.ChainLease(d.chain.Star, d.chain.Epoch)
				return core.Txn(core.IfMissing(d.lease.Key), core.If(d.chainRecord), core.PutLeased(d.lease.Key, d.leaseValue))
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				d.lease.Rev = reply.Rev
				return core.Done
			case reply.Outcome != core.Conflict && reply.Outcome.Definite():
				return core.Again
			}
			d.leaseStep = rewriteReadLease
		case rewriteReadLease:
			// If the lease is this process's own, an answer was lost, and the era may take the
			// lease over. No other era of this process works on the chain: a drain runs the markers
			// of one chain one after the other.
			reply, answered := d.call.Await(t, core.Get(d.lease.Key))
			switch {
			case !answered:
				return core.Working
			case reply.Outcome != core.OK:
				return core.Again
			case processOf(reply.Val) != e.Process && !e.Abandoned(t, reply.Val):
				t.Note(core.NoteEraSkipped, 1)
				return core.Done
			}
			d.lease.Rev, d.leaseStep = reply.Rev, rewriteTakeOverLease
		case rewriteTakeOverLease:
			// The lease gets a new revision: so every commit of the earlier era fails, which
			// compares the old one.
			rev, v := d.commit(t, func() core.Op { return core.Txn(core.If(d.lease), core.PutLeased(d.lease.Key, d.leaseValue)) })
			if v == core.Done {
				d.lease.Rev = rev
			}
			return v
		}
	}
}

// renewLease takes the era's own lease over, with the current time in its value, once the lease is half
// as old as an abandoned one. It is for work that grows with the cluster, while nothing of the era
// is in flight. Again means that the era has lost the lease, or that nobody knows.
func (d *SettleRewrite) renewLease(t core.Turn, e *core.Env) core.Verdict {
	if !d.call.Sent() {
		if born, _ := core.AttemptTime(d.leaseValue); t.Now-born < 2*e.Dials.JobDeadline {
			return core.Done
		}
		d.leaseValue, d.leaseStep = e.Attempt(t), rewriteTakeOverLease
	}
	v := d.takeLease(t, e)
	if v == core.Again { // As after a failed takeover: a lease that still stands is left to the next era.
		d.lease.Rev = 0
	}
	return v
}

// leaseEnding is halfway between the time at which the lease is renewed, and that at which it is abandoned.
func (d *SettleRewrite) leaseEnding(e *core.Env) core.Ms {
	born, _ := core.AttemptTime(d.leaseValue)
	return born + 3*e.Dials.JobDeadline
}

// processOf returns the name of the process in the value of a lease. The value is the process, a
// path and a time, with slashes between (core.Env.Attempt).
func processOf(attempt string) string {
	for range 2 {
		attempt = attempt[:max(strings.LastIndexByte(attempt, '/'), 0)]
	}
	return attempt
}
