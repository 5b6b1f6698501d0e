package driver

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/prod/budget"
)

// gate bounds how many requests are in flight at once.
type gate chan struct{}

func (g gate) enter(ctx context.Context) error {
	select {
	case g <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g gate) tryEnter() bool {
	select {
	case g <- struct{}{}:
		return true
	default:
		return false
	}
}

func (g gate) leave() { <-g }

// boundedStore is an object store with bounds and a budget of its own. No two stores share
// any of them: otherwise the requests to a store that hangs would hold up those to the
// others.
type boundedStore struct {
	ObjectStore
	requests *Budget
	deletes  *deleteBatcher
	backoff  time.Duration

	readHedger, listHedger, writeHedger hedger
	uplink                              uplink
	logWrites                           logWrites
	outages                             atomic.Int64 // fetches for the cache that have given up

	reads, writes, rewrites, copies, multiDeletes, fetches, longBuffer gate
	sinkFetches                                                        *budget.Pool // see connect
}

func (d *Driver) newBoundedStore(name core.Store, s ObjectStore) *boundedStore {
	w := d.options.Widths
	b := &boundedStore{ObjectStore: s, requests: d.options.Requests[name], backoff: d.options.Backoff,
		reads: make(gate, w.Reads), writes: make(gate, w.Writes), rewrites: make(gate, w.Rewrites),
		copies: make(gate, w.Copies), multiDeletes: make(gate, w.Deletes), fetches: make(gate, w.Fetches), longBuffer: make(gate, 1)}
	b.readHedger.off, b.listHedger.off, b.writeHedger.off = d.options.Unhedged, d.options.Unhedged, d.options.Unhedged
	b.sinkFetches = newConnections(w.Fetches, d.options.FetchWaits)
	b.deletes = &deleteBatcher{driver: d, name: name, store: b, keys: NewBudget(d.options.DeletesPerSecond, 1)}
	return b
}

// payForWrite takes n from a budget for a mutation of a store. It waits for the mutation's turn
// until the mutation's NotAfter has come. Then the mutation is Refused, and has taken
// nothing.
func (d *Driver) payForWrite(ctx context.Context, op *core.Op, take func(context.Context, int64) error, n int64) (refusal core.Reply, paid bool) {
	paid = takeWithin(ctx, take, n, time.Duration(op.Until-d.options.Now())*time.Millisecond)
	left := op.Until - d.options.Now()
	if paid && left > 0 {
		return core.Reply{}, true
	}
	if ctx.Err() != nil {
		return unknown, false
	}
	refusal = core.Reply{Outcome: core.Refused}
	if d.options.Bytes == nil || !isRewrite(op) { // Under a byte budget, rewrites are often late, and are sent again.
		d.log.logReply(op, refusal, fmt.Errorf("%w: it is %d ms past its NotAfter", ErrNotSent, -left))
	}
	return refusal, false
}

// ErrNotSent is wrapped by the error of a write that expired before it was sent.
var ErrNotSent = errors.New("not sent")
