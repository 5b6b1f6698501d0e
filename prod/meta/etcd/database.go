package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/internal/remedy"
	"nova/prod/meta"
)

// Database holds the rows of one cluster in etcd. Their keys begin with Prefix, for example
// "nova/". Whoever made the client closes it.
type Database struct {
	Client *clientv3.Client
	Prefix string
}

var _ meta.Database = Database{}

// Session begins a session; see meta.Database.
func (d Database) Session(ttl core.Ms, log *slog.Logger) (meta.Session, error) {
	return Open(Config{Client: d.Client, Prefix: d.Prefix, SessionTTL: ttl, Log: log})
}

// pages is shared by all sessions and databases of the process, most of which are short-lived.
var pages pager

// Rows reads a page of rows; see meta.Database.
func (d Database) Rows(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error) {
	if limit < 1 || end != "" && end <= from {
		return core.Reply{Outcome: core.Refused}, fmt.Errorf("scan [%s, %s) for %d rows: the range is empty, or the limit is below 1", from, end, limit)
	}
	read := func(rev int64, from, end string, limit int) (core.Reply, int, error) {
		return d.readRange(ctx, rev, from, end, limit)
	}
	page, err := pages.page(read, d.Prefix+rangeName(end), rev, from, end, limit)
	if rev == 0 && errors.Is(err, rpctypes.ErrCompacted) { // between two requests for the page
		page, _, err = read(0, from, end, limit)
	}
	if errors.Is(err, rpctypes.ErrCompacted) {
		err = remedy.KeepHistory.After("retry, or").Errorf("the rows took longer to read than the metastore keeps its history: %w", err)
	}
	if err != nil {
		return core.Reply{Outcome: outcome(err)}, fmt.Errorf("scan [%s, %s): %w", from, end, err)
	}
	return page, nil
}

// readRange is a rangeReader.
func (d Database) readRange(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, int, error) {
	resp, err := d.Client.Get(ctx, d.Prefix+from, clientv3.WithRange(d.rangeEnd(end)), clientv3.WithLimit(int64(limit)), clientv3.WithRev(rev))
	if err != nil {
		return core.Reply{}, 0, err
	}
	return core.Reply{Rows: d.rowsOf(resp.Kvs), More: resp.More, Rev: cmp.Or(rev, resp.Header.GetRevision())}, int(resp.Count), nil
}

func (d Database) rowsOf(kvs []*mvccpb.KeyValue) []core.Row {
	rows := make([]core.Row, len(kvs))
	for i, kv := range kvs {
		rows[i] = core.Row{Version: core.Version{Key: string(kv.Key[len(d.Prefix):]), Rev: kv.ModRevision}, Val: string(kv.Value)}
	}
	return rows
}

// Count counts rows; see meta.Database.
func (d Database) Count(ctx context.Context, from, end string) (int64, error) {
	resp, err := d.Client.Get(ctx, d.Prefix+from, clientv3.WithRange(d.rangeEnd(end)), clientv3.WithCountOnly())
	if err != nil {
		return 0, fmt.Errorf("count the rows of [%s, %s): %w", from, end, err)
	}
	return resp.Count, nil
}

// rangeEnd returns the end of a range as an etcd key. An empty end stands for the end of
// the prefix.
func (d Database) rangeEnd(end string) string {
	if end == "" {
		return clientv3.GetPrefixRangeEnd(d.Prefix)
	}
	return d.Prefix + end
}
