package etcd

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
)

// Follow calls changed with all writes to [from, end) after a revision: in order, and those of one
// transaction together. A deleted row has revision 0. It returns when it cannot go on, or ctx ends.
func (d Database) Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row)) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	for resp := range d.Client.Watch(ctx, d.Prefix+from, clientv3.WithRange(d.rangeEnd(end)), clientv3.WithRev(after+1)) {
		if resp.Err() != nil {
			return
		}
		rows := make([]core.Row, len(resp.Events))
		for i, event := range resp.Events {
			rows[i].Key = string(event.Kv.Key[len(d.Prefix):])
			if event.Type == clientv3.EventTypePut {
				rows[i].Rev, rows[i].Val = event.Kv.ModRevision, string(event.Kv.Value)
			}
		}
		changed(rows)
	}
}
