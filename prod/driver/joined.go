package driver

import (
	"context"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/sizes"
)

const (
	// joinDelay is how long an effect waits for others to join its request.
	joinDelay = 3 * time.Millisecond
	// joinedScans bounds the scans of one request, and so the size of its answer.
	joinedScans = 64
	// concurrentJoined bounds the requests of scans in flight, and those of transactions.
	concurrentJoined = 8
)

// joiner gathers the effects that Options.Joins or Rewrites selects into few requests to the metastore.
//
// It serves one run of one machine, and sends with that run's context. So nothing is sent for a
// machine that was dropped. It works below the Interceptor, which sees each effect on its own.
type joiner struct {
	driver  *Driver
	ctx     context.Context
	running *sync.WaitGroup
	gather  func() // waits for others to join the first effect of a request

	gets        gathered[keyRequest]
	scans, txns gathered[waitingOp]

	scansInFlight, txnsInFlight gate
}

// waitingOp is a scan or a transaction. It gets exactly one reply.
type waitingOp struct {
	op    *core.Op
	reply chan core.Reply
}

// joinerKey is the key of a context's value: the joiner of an effect.
type joinerKey struct{}

func (d *Driver) withJoiner(ctx context.Context, running *sync.WaitGroup, gather func()) context.Context {
	return context.WithValue(ctx, joinerKey{}, &joiner{
		driver: d, ctx: ctx, running: running, gather: gather,
		scansInFlight: make(gate, concurrentJoined), txnsInFlight: make(gate, concurrentJoined),
	})
}

func gatherBriefly() { time.Sleep(joinDelay) }

// joinerOf returns nil for an effect that goes alone.
func (d *Driver) joinerOf(ctx context.Context) *joiner {
	if j, ok := ctx.Value(joinerKey{}).(*joiner); ok && j.driver == d { // An Interceptor has drivers of its own.
		return j
	}
	return nil
}

// gathered holds what has come while the first was waiting.
type gathered[T keyRequest | waitingOp] struct {
	mu      sync.Mutex
	waiting []T
}

func (g *gathered[T]) add(one T, j *joiner, send func([]T)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting = append(g.waiting, one)
	if len(g.waiting) > 1 {
		return
	}
	j.running.Go(func() {
		j.gather()
		g.mu.Lock()
		all := g.waiting
		g.waiting = nil
		g.mu.Unlock()
		send(all)
	})
}

func (j *joiner) get(request keyRequest) {
	j.gets.add(request, j, func(all []keyRequest) {
		for _, r := range all {
			j.driver.getBatches.add(r)
		}
		j.driver.getBatches.flush()
	})
}

func (j *joiner) scan(op *core.Op) core.Reply {
	w := waitingOp{op, make(chan core.Reply, 1)}
	j.scans.add(w, j, func(all []waitingOp) {
		for batch := range slices.Chunk(all, sizes.Limit(joinedScans, 2)) {
			j.start(j.scansInFlight, batch, j.sendScans)
		}
	})
	return <-w.reply
}

// delayedKey marks the context of joined transactions.
type delayedKey struct{}

// WasDelayed tells a Metastore that Options.JoinedDelay was applied to a transaction's members.
func WasDelayed(ctx context.Context) bool { return ctx.Value(delayedKey{}) != nil }

func (j *joiner) delay(op *core.Op) {
	d := j.driver
	if d.options.JoinedDelay == nil {
		return
	}
	if delay := d.options.JoinedDelay(op.Txn); delay > 0 {
		_ = retry.Sleep(j.ctx, min(delay, d.metastoreTimeout()/2))
	}
}

func (j *joiner) txn(op *core.Op) core.Reply {
	j.delay(op)
	w := waitingOp{op, make(chan core.Reply, 1)}
	j.txns.add(w, j, func(all []waitingOp) {
		for _, batch := range independent(all) {
			j.start(j.txnsInFlight, batch, j.sendTxns)
		}
	})
	return <-w.reply
}

func (j *joiner) start(inFlight gate, batch []waitingOp, send func([]waitingOp)) {
	if j.ctx.Err() != nil || inFlight.enter(j.ctx) != nil {
		replyToAll(batch, unknown)
		return
	}
	j.running.Go(func() {
		defer inFlight.leave()
		send(batch)
	})
}

func (j *joiner) sendScans(batch []waitingOp) {
	d := j.driver
	scans := make([]core.Op, len(batch))
	for i := range batch {
		scans[i] = *batch[i].op
	}
	var replies []core.Reply
	err := d.tryUntilDone(j.ctx, nil, d.metastoreTimeout(), func(ctx context.Context) (_ bool, err error) {
		replies, err = d.options.Meta.ScanMany(ctx, scans)
		return err == nil, err
	})
	if err != nil {
		replies = slices.Repeat([]core.Reply{unknown}, len(batch))
	}
	for i, w := range batch {
		d.log.logReply(w.op, replies[i], err)
		w.reply <- replies[i]
	}
}

// sendTxns sends independent transactions as one. If that definitely took no effect, each half is
// sent again: a transaction fails only by its own compares, and lands at most once.
func (j *joiner) sendTxns(batch []waitingOp) {
	op := unionOf(batch)
	reply := j.driver.sendTxn(context.WithValue(j.ctx, delayedKey{}, true), &op)
	if len(batch) > 1 && (reply.Outcome == core.Conflict || reply.Outcome == core.Refused) {
		j.sendTxns(batch[:len(batch)/2])
		j.sendTxns(batch[len(batch)/2:])
		return
	}
	replyToAll(batch, reply)
}

func replyToAll(batch []waitingOp, r core.Reply) {
	for _, w := range batch {
		w.reply <- r
	}
}
