package etcdsocket

import (
	"cmp"
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"nova/core"
)

// Txn takes either reads alone, or writes with compares of their rows' revisions.
func (k *rows) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	switch {
	case len(r.Failure) > 0:
		return nil, errUnsupported
	case len(r.Compare) == 0 && (len(r.Success) == 0 || r.Success[0].GetRequestRange() != nil):
		return k.readMany(ctx, r.Success)
	}
	txn, lease, err := k.txnOf(r)
	if err != nil {
		return nil, err
	}
	apply := k.db.Txn
	if lease != 0 {
		session := k.leases.find(lease)
		if session == nil {
			return nil, rpctypes.ErrGRPCLeaseNotFound
		}
		apply = session.Txn
	}
	reply, err := apply(ctx, txn)
	if err != nil {
		return nil, errorOf(err)
	}
	return &pb.TxnResponse{Header: header(reply.Rev), Succeeded: reply.Outcome == core.OK}, nil
}

// txnOf also returns the one lease of the transaction's leased puts, or 0.
func (k *rows) txnOf(r *pb.TxnRequest) (txn []core.Write, lease int64, err error) {
	for _, c := range r.Compare {
		if c.Target != pb.Compare_MOD || c.Result != pb.Compare_EQUAL || len(c.RangeEnd) > 0 {
			return nil, 0, errUnsupported
		}
		key, err := k.keyOf(c.Key)
		if err != nil {
			return nil, 0, err
		}
		txn = append(txn, core.If(core.Version{Key: key, Rev: c.GetModRevision()}))
	}
	for _, op := range r.Success {
		w, err := k.writeOf(op)
		if err != nil {
			return nil, 0, err
		}
		own := op.GetRequestPut().GetLease()
		if lease = cmp.Or(lease, own); own != 0 && own != lease {
			return nil, 0, errUnsupported
		}
		txn = append(txn, w)
	}
	return txn, lease, nil
}

func (k *rows) writeOf(op *pb.RequestOp) (core.Write, error) {
	if put := op.GetRequestPut(); put != nil && !put.PrevKv && !put.IgnoreValue && !put.IgnoreLease {
		key, err := k.keyOf(put.Key)
		if put.Lease != 0 {
			return core.PutLeased(key, string(put.Value)), err
		}
		return core.Put(key, string(put.Value)), err
	}
	del := op.GetRequestDeleteRange()
	if del == nil || del.PrevKv {
		return core.Write{}, errUnsupported
	}
	key, err := k.keyOf(del.Key)
	if len(del.RangeEnd) == 0 {
		return core.Del(key), err
	}
	end, badEnd := k.keyOf(del.RangeEnd)
	return core.DelRange(key, end), cmp.Or(err, badEnd)
}
