package postgres

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"nova/core"
	"nova/internal/sizes"
	"nova/prod/meta"
)

const (
	// maxKey is what fits into an entry of PostgreSQL's indexes. Nova's longest keys have half of it.
	maxKey = 2600
	// A call takes no more transactions once it has this many, or this weight. Other processes wait for it.
	batchTxns   = 128
	batchWeight = 1 << 20
)

// txn is a transaction on its way. reply and err are set before done is closed.
type txn struct {
	ctx     context.Context
	session *session
	writes  []core.Write

	done  chan struct{}
	reply core.Reply
	err   error
}

func (t *txn) finish(reply core.Reply, err error) {
	t.reply, t.err = reply, err
	close(t.done)
}

func isPut(w core.Write) bool    { return w.Verb == core.VPut || isLeased(w) }
func isLeased(w core.Write) bool { return w.Verb == core.VPutLeased }

// weight is the function of that name in schema.sql.
func weight(w core.Write) int64 { return int64(len(w.Version.Key) + len(w.Val) + rowOverhead) }

// Txn implements meta.Metastore.
func (s *session) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	if err := checkTxn(ws); err != nil {
		s.log.Error("a transaction breaks its contract: this is a bug", "err", err, "txn", core.Txn(ws...).String())
		return core.Reply{Outcome: core.Refused}, err
	}
	t := &txn{ctx: ctx, session: s, writes: slices.Clone(ws), done: make(chan struct{})} // It may outlive this call.
	s.db.queue.add(t)
	select {
	case <-t.done:
		return t.reply, t.err
	case <-ctx.Done():
		return core.Reply{Outcome: core.Unknown}, fmt.Errorf("wait for PostgreSQL to commit: %w", ctx.Err())
	case <-s.db.life.Done():
		return core.Reply{Outcome: core.Unknown}, errClosed
	}
}

// checkTxn refuses what would fail the other transactions of its call.
func checkTxn(ws []core.Write) error {
	for _, w := range ws {
		if isPut(w) && len(w.Version.Key) > maxKey {
			return fmt.Errorf("%w: a key of %d bytes, at most %d", core.ErrTxn, len(w.Version.Key), maxKey)
		}
	}
	return core.CheckTxn(ws)
}

// queue gathers transactions while a call is in flight.
type queue struct {
	filled chan struct{}

	mu      sync.Mutex
	waiting []*txn
}

func (q *queue) add(t *txn) {
	q.mu.Lock()
	q.waiting = append(q.waiting, t)
	q.mu.Unlock()
	select {
	case q.filled <- struct{}{}:
	default:
	}
}

// take returns the transactions of the next call, without those that were given up.
func (q *queue) take() (batch []*txn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	n, total := 0, int64(0)
	for ; n < len(q.waiting) && len(batch) < sizes.Limit(batchTxns, 2) && total < batchWeight; n++ {
		t := q.waiting[n]
		if t.ctx.Err() != nil {
			continue
		}
		batch = append(batch, t)
		for _, w := range t.writes {
			total += weight(w)
		}
	}
	q.waiting = slices.Delete(q.waiting, 0, n)
	return batch
}

// sendWrites keeps one call in flight. A second would only wait for the lock.
func (d *Database) sendWrites() {
	for d.writes.enter(d.life) == nil {
		batch := d.queue.take()
		d.commit(batch)
		d.writes.leave()
		if len(batch) == 0 {
			select {
			case <-d.queue.filled:
			case <-d.life.Done():
			}
		}
	}
}

// commit finishes each transaction of a batch.
func (d *Database) commit(batch []*txn) {
	if len(batch) == 0 {
		return
	}
	rows, err := d.send(false, ordinary, func(run uint64) (request, bool) {
		batch = admitted(batch, run)
		return writeRequest(batch), len(batch) > 0
	})
	full := lacksSpace(err)
	for i, t := range batch {
		switch {
		case full && slices.ContainsFunc(t.writes, isPut):
			t.finish(core.Reply{Outcome: core.NoSpace}, err)
		case full && len(batch) > 1:
			d.commit([]*txn{t})
		case err != nil:
			t.finish(core.Reply{Outcome: outcome(err)}, fmt.Errorf("commit to PostgreSQL: %w", err))
		case rows[i].number(0) == 0:
			t.finish(core.Reply{Outcome: core.Conflict}, nil)
		default:
			t.finish(core.Reply{Rev: rows[i].number(0)}, nil)
			d.watchers.report(t.writes)
		}
	}
}

// admitted returns the transactions that may be sent to a run, and finishes the others.
func admitted(batch []*txn, run uint64) (rest []*txn) {
	for _, t := range batch {
		switch {
		case t.ctx.Err() != nil:
			t.finish(core.Reply{Outcome: core.Unknown}, t.ctx.Err())
		case !meta.MayUseConnection(t.ctx, run):
			t.finish(core.Reply{Outcome: core.Unknown}, errNotAllowed)
		case slices.ContainsFunc(t.writes, isLeased) && !t.session.useLease():
			t.finish(core.Reply{Outcome: core.Refused}, errSessionClosed)
		default:
			rest = append(rest, t)
		}
	}
	return rest
}

// groupOf orders the elements of a transaction as the function write expects them. No two writes touch
// one key, so their order has no effect.
var groupOf = [...]int{core.VIf: 0, core.VPut: 1, core.VPutLeased: 1, core.VDel: 2, core.VDelRange: 3}

func writeRequest(batch []*txn) request {
	var txns, keys, nums, vals array
	for _, t := range batch {
		var added, lease int64
		for group := range groupOf[core.VDelRange] + 1 {
			for _, w := range t.writes {
				if groupOf[w.Verb] != group {
					continue
				}
				num := w.Version.Rev
				if isPut(w) {
					num, added = 0, added+weight(w)
				}
				if isLeased(w) {
					num, lease = t.session.lease, t.session.lease
				}
				keys.addBytes(w.Version.Key)
				nums.addNumber(num)
				vals.addBytes(w.Val)
			}
			txns.addNumber(int64(keys.length))
		}
		txns.addNumber(added)
		txns.addNumber(lease)
		txns.addNumber(t.session.ttl.Milliseconds())
	}
	return request{function: "write", args: [][]byte{
		txns.encode(ofBigint), keys.encode(ofBytea), nums.encode(ofBigint), vals.encode(ofBytea),
	}}
}
