package driver

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
)

// unknown is the reply to an effect that was not answered. An effect whose context
// ended before it was sent gets the same reply: nobody will read it.
var unknown = core.Reply{Outcome: core.Unknown}

// perform performs every operation that does not go into a batch.
func (d *Driver) perform(ctx context.Context, op *core.Op) core.Reply {
	switch op.Kind {
	case core.KScan:
		if j := d.joinerOf(ctx); j != nil && op.Off == 0 {
			return j.scan(op)
		}
		if share, ok := ctx.Value(shareKey{}).(gate); ok {
			if share.enter(ctx) != nil {
				return unknown
			}
			defer share.leave()
		}
		return d.readWithRetry(ctx, op, d.scans, d.metastoreTimeout(), nil, func(ctx context.Context) (core.Reply, error) {
			switch {
			case op.Off == 0:
				return d.options.Meta.Scan(ctx, op.Key, op.End, int(op.Num))
			case d.options.ScanAt == nil:
				return core.Reply{Outcome: core.Refused}, errors.New("this driver reads no past revisions")
			}
			return d.options.ScanAt(ctx, max(op.Off, 0), op.Key, op.End, int(op.Num))
		})
	case core.KTxn:
		if j := d.joinerOf(ctx); j != nil {
			return j.txn(op)
		}
		return d.sendTxn(ctx, op)
	case core.KReadRange:
		return d.readRange(ctx, op)
	case core.KStat, core.KReadTail, core.KList, core.KListUploads, core.KAbort:
		return d.readStore(ctx, op)
	case core.KCreate, core.KUploadPart:
		return d.sendBody(ctx, op)
	case core.KCopyPart:
		if s, ok := d.stores[op.Store]; ok && len(op.Body) == 1 && !s.Copies(op.Body[0].From.Store) {
			upload := *op
			upload.Kind = core.KUploadPart
			return d.sendBody(ctx, &upload)
		}
		r := d.mutate(ctx, op)
		if r.Val == SourceAbsent {
			d.forgetSources(op.Body)
		}
		return r
	case core.KCreateUpload, core.KComplete:
		return d.mutate(ctx, op)
	case core.KWait:
		return d.waitUntil(ctx, op.Until, core.Ms(op.Len))
	case core.KTake:
		if op.Key == core.SpaceQueue && d.options.Space != nil {
			return core.Reply{Val: d.options.Space().Encode()}
		}
		return d.QueueNamed(op.Key).takeRequest(ctx)
	case core.KGive:
		d.QueueNamed(op.Key).giveAnswer(op.Val)
		return core.Reply{}
	case core.KFetch:
		if op.Num == core.NoSink {
			return d.check(ctx, op)
		}
		return d.fetchToSink(ctx, op)
	case core.KStage:
		d.stage(op.Obj(), format.FooterWindow{Off: op.Off, Len: op.Len - op.Off - format.TrailerSize}, op.Off)
		return core.Reply{}
	}
	d.log.warn("the driver does not know this kind of operation", op, core.Reply{Outcome: core.Refused}, nil)
	return core.Reply{Outcome: core.Refused}
}

// serviceTime is how long a request that changes a store may be in flight.
func (d *Driver) serviceTime() time.Duration {
	return time.Duration(d.options.Dials.Service) * time.Millisecond
}

// minFetchRate is the slowest rate of a fetch, in bytes a second. A slower fetch is
// given up.
const minFetchRate = 1 << 20

// fetchTimeout bounds a fetch of n bytes: the time in service that every request has,
// and the time that the bytes take at minFetchRate.
func (d *Driver) fetchTimeout(n int64) time.Duration {
	return d.serviceTime() + time.Duration(max(n, 0)/minFetchRate)*time.Second + time.Duration(max(n, 0)%minFetchRate)*time.Second/minFetchRate
}

// readTimeout and metastoreTimeout bound one try of a small request.
func (d *Driver) readTimeout() time.Duration      { return min(d.serviceTime(), 15*time.Second) }
func (d *Driver) metastoreTimeout() time.Duration { return min(d.serviceTime(), 10*time.Second) }

// refuseMissingStore answers an operation on a store that the process does not have.
func (d *Driver) refuseMissingStore(op *core.Op) core.Reply {
	r := core.Reply{Outcome: core.Refused}
	d.log.warn("the process has no such store: is it in its configuration?", op, r, nil)
	return r
}

// readWithRetry performs an operation that may be sent again. It stops at a definite
// answer, or after Tries tries.
func (d *Driver) readWithRetry(ctx context.Context, op *core.Op, g gate, timeout time.Duration, b *Budget, try func(context.Context) (core.Reply, error)) core.Reply {
	if g.enter(ctx) != nil {
		return unknown
	}
	defer g.leave()
	if op.Kind == core.KScan || op.Kind == core.KReadRange {
		d.pause(ctx)
	}
	reply := unknown
	policy := d.policy(b, timeout)
	if op.Kind == core.KList && !strings.HasPrefix(op.Key, keys.GenerationsPrefix) { // Requests wait for that one, and it is short.
		policy.Longest = retry.LongestPage
	}
	err := policy.Do(ctx, func(ctx context.Context) (bool, error) {
		var err error
		reply, err = try(ctx)
		b.noteAnswer(reply.Outcome != core.Unknown, err)
		return reply.Outcome != core.Unknown, err
	})
	d.log.logReply(op, reply, err)
	return reply
}

// readStore performs a small operation on a store that may be sent again.
func (d *Driver) readStore(ctx context.Context, op *core.Op) core.Reply {
	s, ok := d.stores[op.Store]
	if !ok {
		return d.refuseMissingStore(op)
	}
	return d.readWithRetry(ctx, op, s.reads, d.readTimeout(), s.requests, func(ctx context.Context) (core.Reply, error) {
		return s.Do(ctx, *op, nil)
	})
}

// policy has the driver's limits for a request that may be sent again. Each try is charged to the budget.
func (d *Driver) policy(b *Budget, timeout time.Duration) retry.Policy {
	return retry.Policy{
		Tries: d.options.Tries, Backoff: d.options.Backoff, Throttled: d.serviceTime(), Within: timeout,
		Admit: func(ctx context.Context) error { return b.Wait(ctx, 1) },
	}
}

// tryUntilDone repeats a request within those limits, and the budget learns from each answer.
func (d *Driver) tryUntilDone(ctx context.Context, b *Budget, timeout time.Duration, try retry.Try) error {
	return d.policy(b, timeout).Do(ctx, func(ctx context.Context) (bool, error) {
		done, err := try(ctx)
		b.noteAnswer(done, err)
		return done, err
	})
}

// pause waits for as long as Options.Pause says. The caller holds a place among the requests in flight.
func (d *Driver) pause(ctx context.Context) {
	if d.options.Pause == nil {
		return
	}
	if t := d.options.Pause(); t > 0 {
		_ = sleepAbout(ctx, t) // The request meets the end of ctx.
	}
}

// sleepAbout sleeps for a random time between t/2 and t.
func sleepAbout(ctx context.Context, t time.Duration) error {
	return retry.Sleep(ctx, t/2+rand.N(t/2+1))
}

// sendTxn sends a transaction once.
func (d *Driver) sendTxn(ctx context.Context, op *core.Op) core.Reply {
	if d.txns.enter(ctx) != nil {
		return unknown
	}
	defer d.txns.leave()
	ctx, cancel := context.WithTimeout(ctx, d.metastoreTimeout())
	defer cancel()
	reply, err := d.options.Meta.Txn(ctx, op.Txn)
	d.log.logReply(op, reply, err)
	return reply
}

// mutate sends a mutation without a body once.
func (d *Driver) mutate(ctx context.Context, op *core.Op) core.Reply {
	s, ok := d.stores[op.Store]
	if !ok {
		return d.refuseMissingStore(op)
	}
	g := s.writes
	if op.Kind == core.KCopyPart {
		g = s.copies
	}
	if g.enter(ctx) != nil {
		return unknown
	}
	defer g.leave()
	return d.sendOnce(ctx, s, op, nil)
}

// sendOnce sends a mutation of a store once, unless it isRepeatable. When its NotAfter
// has come, the mutation is not sent, and is Refused.
func (d *Driver) sendOnce(ctx context.Context, s *boundedStore, op *core.Op, body *Body) core.Reply {
	if refusal, paid := d.payForWrite(ctx, op, s.requests.Wait, 1); !paid {
		return refusal
	}
	ctx, cancel := context.WithTimeout(ctx, d.serviceTime())
	defer cancel()
	reply, err := s.Do(ctx, *op, body)
	s.requests.noteAnswer(reply.Outcome != core.Unknown, err)
	d.log.logReply(op, reply, err)
	return reply
}

// withDuration puts into Len how long a wait is to last, by the time from which its end was computed. The clock may
// have been set back since then.
func withDuration(wait core.Op, from core.Ms) core.Op {
	wait.Len = int64(wait.Until - from)
	return wait
}

// waitUntil sleeps until the process's clock has reached a time, or until a nudge. The clock
// may jump, so wait reads it every ten seconds. A wait also ends when the time that it
// was to last at its start has passed: otherwise a clock that was years ahead at the
// start, and was then set right, would have the process sleep for years. A machine that
// wakes must therefore look at the clock, as after a nudge.
func (d *Driver) waitUntil(ctx context.Context, until, longest core.Ms) core.Reply {
	d.mu.Lock()
	nudge := d.nudge
	d.mu.Unlock()
	ofBranch, _ := ctx.Value(nudgeKey{}).(chan struct{})
	const clockCheck = core.Ms(10_000)
	began := time.Now()
	for {
		left := min(until-d.options.Now(), longest-core.Ms(time.Since(began).Milliseconds()))
		if left <= 0 {
			return core.Reply{}
		}
		select {
		case <-time.After(time.Duration(min(left, clockCheck)) * time.Millisecond):
		case <-ofBranch:
			return core.Reply{}
		case <-nudge:
			return core.Reply{}
		case <-ctx.Done():
			return unknown
		}
	}
}
