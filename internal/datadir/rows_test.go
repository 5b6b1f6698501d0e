package datadir

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"nova/internal/testkit/tier"
)

const hotKey = "nova/stream/1"

func ownAndOutside(t *testing.T) (e *Etcd, own, outside *clientv3.Client) {
	t.Parallel()
	e, err := launch(t.Context(), smallEtcd(t))
	must(t, err)
	t.Cleanup(e.Close)
	outside, err = clientv3.New(clientv3.Config{Endpoints: []string{e.Addr()}, Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = outside.Close() })
	return e, e.NewClient(), outside
}

// compareHotRow reads a row through the cache, between two reads that bypass it.
func compareHotRow(t *testing.T, own *clientv3.Client) (fromMemory bool) {
	describe := func(r *clientv3.GetResponse) (row string) {
		for _, kv := range r.Kvs {
			row = fmt.Sprintf("%s at %d", kv.Value, kv.ModRevision)
		}
		return row
	}
	before, err1 := own.Get(t.Context(), hotKey)
	reply, err2 := own.Txn(t.Context()).Then(clientv3.OpGet(hotKey)).Commit()
	after, err3 := own.Get(t.Context(), hotKey)
	if err1 != nil || err2 != nil || err3 != nil {
		t.Error(err1, err2, err3)
		return false
	}
	if got := describe((*clientv3.GetResponse)(reply.Responses[0].GetResponseRange())); before.Header.Revision == after.Header.Revision && got != describe(before) {
		t.Errorf("the row is read as %q, and etcd has %q", got, describe(before))
	}
	return reply.Header == nil
}

func everyWrite() []clientv3.Op {
	put, never := clientv3.OpPut(hotKey, "new"), []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision("absent"), "=", 1)}
	var all []clientv3.Op
	for _, op := range []clientv3.Op{put, clientv3.OpPut(hotKey, "", clientv3.WithIgnoreValue()), clientv3.OpDelete(hotKey),
		clientv3.OpDelete("nova/", clientv3.WithPrefix()), clientv3.OpDelete("n", clientv3.WithFromKey())} {
		ops := []clientv3.Op{op}
		all = append(all, op, clientv3.OpTxn(nil, ops, nil), clientv3.OpTxn(never, ops, nil), clientv3.OpTxn(never, nil, ops),
			clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpPut("other", "")}, ops), clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpTxn(nil, ops, nil)}, nil))
	}
	return all
}

func TestEveryWriteReachesTheRowCache(t *testing.T) {
	tier.Long(t)
	e, own, outside := ownAndOutside(t)
	for _, writer := range []*clientv3.Client{own, outside} {
		for i, op := range everyWrite() {
			_, err := writer.Put(t.Context(), hotKey, "old")
			must(t, err)
			if compareHotRow(t, own); !compareHotRow(t, own) {
				t.Errorf("before write %d, a second read is not answered from memory", i)
			}
			_, err = writer.Do(t.Context(), op)
			must(t, err)
			compareHotRow(t, own)
		}
		lease, err := writer.Grant(t.Context(), 3600)
		must(t, err)
		_, err = writer.Put(t.Context(), hotKey, "leased", clientv3.WithLease(lease.ID))
		must(t, err)
		compareHotRow(t, own)
		_, err = writer.Revoke(t.Context(), lease.ID)
		must(t, err)
		compareHotRow(t, own)
	}
	e.server.Server.Stop()
	if _, err := own.Txn(t.Context()).Then(clientv3.OpGet(hotKey)).Commit(); err == nil {
		t.Error("a stopped etcd answers a read")
	}
}

func TestKeptRowsAreCurrentUnderCancelledWrites(t *testing.T) {
	tier.Long(t)
	_, own, outside := ownAndOutside(t)
	writes := everyWrite()
	for range 150 {
		var all sync.WaitGroup
		for _, writer := range []*clientv3.Client{own, own, outside} {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), []time.Duration{time.Minute, rand.N(500 * time.Microsecond)}[rand.N(2)])
				defer cancel()
				_, _ = writer.Do(ctx, writes[rand.N(len(writes))]) // Any outcome will do.
			})
			all.Go(func() { compareHotRow(t, own) })
		}
		all.Wait()
		compareHotRow(t, own)
		compareHotRow(t, own)
	}
}
