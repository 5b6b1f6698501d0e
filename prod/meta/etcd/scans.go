package etcd

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/prod/meta"
)

var _ meta.Metastore = (*Store)(nil)

// ScanMany reads several ranges in one transaction; see meta.Metastore.
func (s *Store) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	d := Database{s.client, s.prefix}
	ops := make([]clientv3.Op, len(scans))
	for i := range scans {
		scan := &scans[i]
		ops[i] = clientv3.OpGet(s.prefix+scan.Key, clientv3.WithRange(d.rangeEnd(scan.End)), clientv3.WithLimit(int64(max(scan.Num, 1))))
	}
	resp, err := s.client.Txn(ctx).Then(ops...).Commit()
	if err != nil {
		return nil, fmt.Errorf("scan %d ranges: %w", len(scans), err)
	}
	if len(resp.Responses) != len(scans) {
		return nil, fmt.Errorf("scan %d ranges: %d answers", len(scans), len(resp.Responses))
	}
	replies := make([]core.Reply, len(scans))
	for i, r := range resp.Responses {
		page := r.GetResponseRange()
		replies[i] = core.Reply{Rows: d.rowsOf(page.GetKvs()), More: page.GetMore(), Rev: resp.Header.GetRevision()}
	}
	return replies, nil
}
