package restore

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"nova/core"
	"nova/core/keys"
	"nova/internal/sizes"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/meta"
)

var errRestoreReconnected = errors.New("the metastore was restarted, replaced or cut off, and may have lost rows that were loaded")

// runRestore runs the machine of a restore, until the metastore's connection number rises. No gate
// can check unpublished rows, and an older copy that has the claim would accept the remaining ones.
func runRestore(ctx context.Context, c *cluster.Cluster, step func(core.Turn, *core.Env) core.Verdict) (v core.Verdict, err error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	session, err := c.BeginSession()
	if err != nil {
		return v, err
	}
	defer meta.Abandon(session) // It holds no lease.
	var h *cluster.Host
	rows := &oneConnection{session: session, db: c.Meta, stop: stop}
	pauses := func(ctx context.Context, claim []core.Write) error {
		return auditor.RestorePauses(ctx, c, h.Driver, claim)
	}
	h, err = c.RestoreHost(rows, beforePublishing{stepwiseDeletes{rows}, pauses, c.Log})
	if err != nil {
		return v, err
	}
	defer h.EndAsCrash()
	v, err = h.RunToVerdict(ctx, step)
	if err != nil {
		return v, cmp.Or(context.Cause(ctx), err)
	}
	return v, nil
}

// oneConnection sends requests only under the connection number of the first, and calls stop at another.
type oneConnection struct {
	session meta.Metastore
	db      meta.Database
	stop    context.CancelCauseFunc
	first   atomic.Uint64
}

func (o *oneConnection) checked(ctx context.Context) context.Context {
	return meta.WithConnectionCheck(ctx, func(connection uint64) bool {
		o.first.CompareAndSwap(0, connection)
		same := connection == o.first.Load()
		if !same {
			o.stop(errRestoreReconnected)
		}
		return same
	})
}

func (o *oneConnection) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	return o.session.Get(o.checked(ctx), keys)
}

func (o *oneConnection) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return o.session.Scan(o.checked(ctx), from, end, limit)
}

func (o *oneConnection) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, o, scans)
}

func (o *oneConnection) Txn(ctx context.Context, ws []core.Write) (core.Reply, error) {
	return o.session.Txn(o.checked(ctx), ws)
}

func (o *oneConnection) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	return o.db.Rows(o.checked(ctx), rev, from, end, limit)
}

// beforePublishing does something before the transaction that writes the cluster's row, and so before any
// process can start. If that fails, the machine tries again.
type beforePublishing struct {
	driver.Interceptor
	do  func(ctx context.Context, compares []core.Write) error
	log *slog.Logger
}

func (b beforePublishing) Perform(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	if slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VPut && w.Version.Key == keys.ClusterKey }) {
		if err := b.do(ctx, comparesOf(op.Txn)); err != nil {
			b.log.Warn("the restore cannot finish yet", "err", err)
			return core.Reply{Outcome: core.Unknown}
		}
	}
	return b.Interceptor.Perform(ctx, op, send)
}

func comparesOf(txn []core.Write) []core.Write {
	return slices.DeleteFunc(slices.Clone(txn), func(w core.Write) bool { return w.Verb != core.VIf })
}

// deleteRows is how many rows of a range a restore deletes in one transaction.
const deleteRows = 2000

// stepwiseDeletes splits the transaction that deletes an earlier attempt's rows, which may be millions.
// It need not be atomic: each step has all its compares, nobody reads unpublished rows, and the
// machine repeats it after any failure.
type stepwiseDeletes struct{ meta *oneConnection }

func (s stepwiseDeletes) Perform(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	if !slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VDelRange }) {
		return send(op)
	}
	rest := slices.Clone(op.Txn)
	compares := comparesOf(rest)
	for i := range rest {
		for rest[i].Verb == core.VDelRange {
			from, end := rest[i].Version.Key, rest[i].Val
			within, cancel := context.WithTimeout(ctx, meta.ScanTimeout)
			page, err := s.meta.Rows(within, 0, from, end, sizes.Limit(deleteRows, 5))
			cancel()
			if err != nil {
				return core.Reply{Outcome: core.Unknown}
			}
			if !page.More {
				break
			}
			next := page.Rows[len(page.Rows)-1].Key + "\x00"
			step := append(slices.Clone(compares), core.DelRange(from, next))
			if reply := send(core.Txn(step...)); reply.Outcome != core.OK {
				return reply
			}
			rest[i] = core.DelRange(next, end)
		}
	}
	return send(core.Txn(rest...))
}

func (stepwiseDeletes) Passes(*core.Op, *core.Reply) bool { return true }

func (stepwiseDeletes) Hold(_ context.Context, _ *core.Op, reply core.Reply) core.Reply { return reply }
