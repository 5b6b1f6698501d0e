package etcd_test

import (
	"context"
	"log/slog"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/prod/datadir"
	"nova/prod/meta/etcd"
)

// lastRequests is an empty etcd that keeps its last request of each kind.
type lastRequests struct {
	etcdserverpb.KVClient
	txn  *etcdserverpb.TxnRequest
	scan *etcdserverpb.RangeRequest
}

func (l *lastRequests) Txn(_ context.Context, r *etcdserverpb.TxnRequest, _ ...grpc.CallOption) (*etcdserverpb.TxnResponse, error) {
	l.txn = r
	return &etcdserverpb.TxnResponse{Header: &etcdserverpb.ResponseHeader{}}, nil
}

func (l *lastRequests) Range(_ context.Context, r *etcdserverpb.RangeRequest, _ ...grpc.CallOption) (*etcdserverpb.RangeResponse, error) {
	l.scan = r
	return &etcdserverpb.RangeResponse{}, nil
}

// The etcd of nova serve keeps a backup's revision from its first request to its last.
func TestTheEmbeddedEtcdRecognisesABackup(t *testing.T) {
	var last lastRequests
	client := clientv3.NewCtxClient(t.Context())
	client.KV = clientv3.NewKVFromKVClient(&last, client)
	db := etcd.Database{Client: client, Prefix: "pinned/"}
	session, err := db.Session(5000, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = session.Close(t.Context()) }()
	change, _ := backup.Amend([]core.Write{core.Put(keys.Token("some"), "row")})
	for _, c := range []struct {
		writes []core.Write
		begins bool
	}{{change[len(change)-2:], true}, {change, false}, {core.ReadRevision().Txn, true}} {
		if _, err := session.Txn(t.Context(), c.writes); err != nil || datadir.BeginsBackup(last.txn.Success) != c.begins {
			t.Errorf("%v: %v; want it to begin a backup: %v", last.txn, err, c.begins)
		}
	}
	_, err = db.Rows(t.Context(), 7, backup.FirstKey, backup.EndKey, 100)
	if err != nil || last.scan.Revision != 7 || string(last.scan.RangeEnd) != db.Prefix+backup.EndKey {
		t.Errorf("the last page is read by %v: %v", last.scan, err)
	}
}
