package datadir

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"nova/core"
	"nova/internal/rowcache"
)

// rowCacheBytes bounds the rows that are kept in memory: about 60,000.
const rowCacheBytes = 16 << 20

// trackingKV is etcd's key-value service, which passes every write through the row cache.
type trackingKV struct {
	pb.KVServer
	rows *rowcache.Cache
}

func (k trackingKV) Txn(ctx context.Context, r *pb.TxnRequest) (reply *pb.TxnResponse, err error) {
	writes := appendWrites(nil, r.Failure)
	for i := range writes {
		if writes[i].Verb == core.VPut { // Only the puts of the first branch are kept.
			writes[i].Verb = core.VDel
		}
	}
	k.rows.Write(appendWrites(writes, r.Success), func() (int64, error) {
		if reply, err = k.KVServer.Txn(ctx, r); err != nil || !reply.Succeeded {
			return 0, err
		}
		return reply.Header.Revision, nil
	})
	return reply, err
}

func (k trackingKV) Put(ctx context.Context, r *pb.PutRequest) (reply *pb.PutResponse, err error) {
	k.rows.Write([]core.Write{putOf(r)}, func() (int64, error) {
		reply, err = k.KVServer.Put(ctx, r)
		return reply.GetHeader().GetRevision(), err
	})
	return reply, err
}

func (k trackingKV) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (reply *pb.DeleteRangeResponse, err error) {
	k.rows.Write([]core.Write{deletionOf(r)}, func() (int64, error) {
		reply, err = k.KVServer.DeleteRange(ctx, r)
		return 0, err
	})
	return reply, err
}

func appendWrites(writes []core.Write, ops []*pb.RequestOp) []core.Write {
	writes = slices.Grow(writes, len(ops))
	for _, op := range ops {
		switch r := op.Request.(type) {
		case *pb.RequestOp_RequestRange:
		case *pb.RequestOp_RequestPut:
			writes = append(writes, putOf(r.RequestPut))
		case *pb.RequestOp_RequestDeleteRange:
			writes = append(writes, deletionOf(r.RequestDeleteRange))
		default: // A nested transaction, which Nova does not send, may change any row.
			writes = append(writes, core.DelRange("", ""))
		}
	}
	return writes
}

func putOf(r *pb.PutRequest) core.Write {
	if r.GetLease() != 0 || r.GetIgnoreLease() || r.GetIgnoreValue() { // The row is only forgotten.
		return core.Del(string(r.GetKey()))
	}
	return core.Put(string(r.GetKey()), string(r.GetValue()))
}

func deletionOf(r *pb.DeleteRangeRequest) core.Write {
	switch key, end := string(r.GetKey()), string(r.GetRangeEnd()); end {
	case "":
		return core.Del(key)
	case "\x00":
		return core.DelRange(key, "")
	default:
		return core.DelRange(key, end)
	}
}

// cachingKV is a trackingKV that also answers transactions of point reads from the row cache. etcd's
// own reads wait for the syncs of its log and its file, and every acknowledgement waits for a read.
type cachingKV struct {
	trackingKV
	stopping <-chan struct{}
}

func (k cachingKV) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	keys := pointReads(r)
	if keys == nil {
		return k.trackingKV.Txn(ctx, r)
	}
	select {
	case <-k.stopping:
		return nil, rpctypes.ErrGRPCStopped
	case <-ctx.Done():
		return nil, ctx.Err()
	default:
	}
	var fetched *pb.TxnResponse
	rows, err := k.rows.Read(keys, func(quiet bool) (_ []rowcache.Row, err error) {
		for _, op := range r.Success { // The only member is then up to date for these keys, without asking Raft.
			op.GetRequestRange().Serializable = quiet
		}
		fetched, err = k.KVServer.Txn(ctx, r)
		return rowsOf(fetched), err
	})
	if fetched != nil || err != nil {
		return fetched, err
	}
	return replyOf(r, rows), nil
}

// pointReads returns the keys of a transaction that only reads single rows at the newest revision, or nil.
func pointReads(r *pb.TxnRequest) (keys []string) {
	if len(r.Compare)+len(r.Failure) > 0 {
		return nil
	}
	for _, op := range r.Success {
		get := op.GetRequestRange()
		if get == nil || len(get.RangeEnd) > 0 || get.KeysOnly || get.CountOnly ||
			get.Revision|get.MinModRevision|get.MaxModRevision|get.MinCreateRevision|get.MaxCreateRevision != 0 {
			return nil
		}
		keys = append(keys, string(get.Key))
	}
	return keys
}

func rowsOf(reply *pb.TxnResponse) []rowcache.Row {
	rows := make([]rowcache.Row, len(reply.GetResponses()))
	for i, op := range reply.GetResponses() {
		for _, kv := range op.GetResponseRange().GetKvs() {
			rows[i] = rowcache.Row{Val: string(kv.Value), Rev: kv.ModRevision, Leased: kv.Lease != 0}
		}
	}
	return rows
}

func replyOf(r *pb.TxnRequest, rows []rowcache.Row) *pb.TxnResponse {
	reply := &pb.TxnResponse{Succeeded: true, Responses: make([]*pb.ResponseOp, len(rows))}
	for i, row := range rows {
		found := &pb.RangeResponse{}
		if row.Rev != 0 {
			found.Count, found.Kvs = 1, []*mvccpb.KeyValue{{Key: r.Success[i].GetRequestRange().Key, Value: []byte(row.Val), ModRevision: row.Rev}}
		}
		reply.Responses[i] = &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: found}}
	}
	return reply
}
