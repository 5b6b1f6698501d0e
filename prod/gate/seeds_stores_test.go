package gate

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"slices"

	"nova/core"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
	"nova/prod/meta"
)

// link is a process's connection to the metastore, or to a copy of it.
type link struct {
	meta.Database // The gate reads no pages of it.
	seed          *seed

	to     *etcd
	number uint64
	lacks  string // a change that was shown before the connection was made, and that its metastore lacks
}

func (l *link) connect(to *etcd) {
	l.to, l.number, l.lacks = to, l.number+1, firstMissing(to, l.seed.shown)
	l.seed.wakeFollowers()
}

func firstMissing(e *etcd, changes []string) string {
	if i := slices.IndexFunc(changes, func(key string) bool { return e.rows[key].Rev == 0 }); i >= 0 {
		return changes[i]
	}
	return ""
}

func copyOf(e *etcd) *etcd {
	c := e.clone()
	c.txns = slices.Clone(e.txns)
	return c
}

func (l *link) Session(core.Ms, *slog.Logger) (meta.Session, error)    { return l, nil }
func (l *link) Close(context.Context) error                            { return nil }
func (l *link) Watch(ctx context.Context, _, _ string, _ func(string)) { <-ctx.Done() }

// send takes a request to the metastore whose connection the gate has allowed, however late it arrives.
func send[R any](ctx context.Context, l *link, name string, failed R, do func(link) (R, error)) (R, error) {
	var used link
	var dropped bool
	l.seed.Locked(func() { used, dropped = *l, l.seed.dropped })
	if dropped {
		return failed, meta.ErrNoDatabase
	}
	if !meta.MayUseConnection(ctx, used.number) {
		return failed, errUnavailable
	}
	reply, err := steptest.Call(ctx, l.seed.Case, "etcd "+name, func() R {
		reply, _ := do(used) // Only a connection check could fail it.
		return reply
	})
	if err != nil {
		return failed, err
	}
	return reply, nil
}

func (l *link) Get(ctx context.Context, keys []string) ([]core.Reply, error) {
	return send(ctx, l, "get "+keys[0], slices.Repeat([]core.Reply{unknown}, len(keys)), func(used link) ([]core.Reply, error) {
		return used.to.Get(context.Background(), keys)
	})
}

func (l *link) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return send(ctx, l, "scan "+from, unknown, func(used link) (core.Reply, error) {
		return used.to.Scan(context.Background(), from, end, limit)
	})
}

func (l *link) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	return send(ctx, l, "txn "+writes[0].Version.Key, unknown, func(used link) (core.Reply, error) {
		if used.lacks != "" {
			l.seed.Errorf("%v is sent to a metastore that has lacked %s since the process connected", writes, used.lacks)
		}
		l.seed.wakeFollowers()
		return used.to.Txn(context.Background(), writes)
	})
}

// Follow resumes on whatever answers after a reconnection, as etcd's client does.
func (l *link) Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row)) {
	for {
		var written chan struct{}
		rows, err := steptest.Call(ctx, l.seed.Case, "etcd follow", func() []core.Row {
			rows := slices.Concat(l.to.txns[min(after, l.to.rev):]...)
			after, written = max(after, l.to.rev), l.seed.written
			return rows
		})
		if err != nil {
			return
		}
		changed(slices.DeleteFunc(rows, func(row core.Row) bool { return row.Key < from || row.Key >= end }))
		select {
		case <-written:
		case <-ctx.Done():
			return
		}
	}
}

func (s *seed) wakeFollowers() {
	close(s.written)
	s.written = make(chan struct{})
}

// remoteBucket is a bucket behind faults, which refuses expired writes.
type remoteBucket struct {
	*bucket
	seed *seed
	name string
}

func (b remoteBucket) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	verb := " read "
	if op.Kind == core.KCreate {
		text, err := io.ReadAll(body.Open())
		if err != nil {
			return unknown, err
		}
		verb, body = " write ", &driver.Body{N: body.N, Open: func() io.ReadCloser { return io.NopCloser(bytes.NewReader(text)) }}
	}
	reply, err := steptest.Call(ctx, b.seed.Case, "bucket "+b.name+verb+op.Key, func() core.Reply {
		if op.Kind == core.KCreate && wallClock() > op.Until {
			return core.Reply{Outcome: core.Refused}
		}
		if op.Kind == core.KCreate {
			b.seed.noteCreate(op)
		}
		reply, _ := b.bucket.Do(ctx, op, body) // It has no faults of its own.
		return reply
	})
	if err != nil {
		return unknown, err
	}
	if op.Kind == core.KList {
		b.seed.Locked(b.seed.noteListing)
	}
	return reply, nil
}

func (l *link) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	return meta.ScanInTurn(ctx, l, scans)
}
