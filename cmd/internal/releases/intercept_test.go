package releases

import (
	"context"
	"log/slog"

	"nova/core"
	"nova/prod/meta"
)

// txnFunc takes the place of a session's Txn.
type txnFunc func(context.Context, meta.Session, []core.Write) (core.Reply, error)

// intercepted is a database whose sessions give each transaction to a function.
type intercepted struct {
	meta.Database
	txn txnFunc
}

func (d *intercepted) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	s, err := d.Database.Session(ttl, log)
	return interceptedSession{s, d.txn}, err
}

type interceptedSession struct {
	meta.Session
	txn txnFunc
}

func (s interceptedSession) Txn(ctx context.Context, writes []core.Write) (core.Reply, error) {
	return s.txn(ctx, s.Session, writes)
}
