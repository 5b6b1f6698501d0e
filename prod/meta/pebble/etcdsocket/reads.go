package etcdsocket

import (
	"context"
	"math"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"nova/core"
	"nova/core/keys"
	"nova/prod/meta/pebble"
)

// historyKey is the key with which etcd.Database.History probes for the oldest revision.
const historyKey = "history"

// afterAllKeys is etcd's end of a range without one. A client without a prefix sends it.
const afterAllKeys = "\x00"

// rows is etcd's key-value service.
type rows struct {
	pb.UnimplementedKVServer
	db     *pebble.Database
	prefix string
	leases *leases
}

// keyOf removes the prefix.
func (k *rows) keyOf(key []byte) (string, error) {
	rest, ok := strings.CutPrefix(string(key), k.prefix)
	if !ok {
		return "", errOtherPrefix
	}
	return rest, nil
}

// scanOf translates a read of one key, or of a range.
func (k *rows) scanOf(r *pb.RangeRequest) (core.Op, error) {
	if r == nil || r.KeysOnly || r.SortOrder != pb.RangeRequest_NONE || r.SortTarget != pb.RangeRequest_KEY ||
		r.MinModRevision|r.MaxModRevision|r.MinCreateRevision|r.MaxCreateRevision != 0 {
		return core.Op{}, errUnsupported
	}
	from, err := k.keyOf(r.Key)
	switch end := string(r.RangeEnd); {
	case err != nil:
		return core.Op{}, err
	case end == "":
		return core.Scan(from, from+"\x00", 1), nil
	case r.Limit <= 0 && !r.CountOnly: // The reply would have no bound.
		return core.Op{}, errUnsupported
	case end == keys.PrefixEnd(k.prefix), end == afterAllKeys:
		return core.Scan(from, "", int(min(r.Limit, math.MaxInt32))), nil
	}
	end, err := k.keyOf(r.RangeEnd)
	if end <= from { // The store refuses an empty range, but this one has no row either.
		from, end = "", "\x00"
	}
	return core.Scan(from, end, int(min(r.Limit, math.MaxInt32))), err
}

// Range reads a page, counts rows, or answers a probe of the history.
func (k *rows) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	scan, err := k.scanOf(r)
	switch {
	case err != nil:
		return nil, err
	case r.CountOnly && r.Revision != 0:
		return nil, errUnsupported
	case r.CountOnly:
		count, err := k.db.Count(ctx, scan.Key, scan.End)
		if err != nil {
			return nil, errorOf(err)
		}
		return &pb.RangeResponse{Header: header(0), Count: count}, nil
	case scan.Key == historyKey && len(r.RangeEnd) == 0:
		return k.probe(ctx, r.Revision)
	}
	page, err := k.db.Rows(ctx, max(r.Revision, 0), scan.Key, scan.End, int(scan.Num))
	if err != nil {
		return nil, errorOf(err)
	}
	return k.replyOf(&page), nil
}

// probe answers as if every revision since the oldest were kept, so that a bisection finds the oldest.
func (k *rows) probe(ctx context.Context, revision int64) (*pb.RangeResponse, error) {
	switch oldest, newest, err := k.db.History(ctx, 0); {
	case err != nil:
		return nil, errorOf(err)
	case revision > newest:
		return nil, rpctypes.ErrGRPCFutureRev
	case revision > 0 && revision < oldest:
		return nil, rpctypes.ErrGRPCCompacted
	default:
		return &pb.RangeResponse{Header: header(newest)}, nil
	}
}

// replyOf counts only the rows that it returns. A larger count would make the client split its ranges, which
// helps only etcd.
func (k *rows) replyOf(page *core.Reply) *pb.RangeResponse {
	reply := &pb.RangeResponse{Header: header(page.Rev), More: page.More, Count: int64(len(page.Rows))}
	reply.Kvs = make([]*mvccpb.KeyValue, len(page.Rows))
	for i, row := range page.Rows {
		reply.Kvs[i] = &mvccpb.KeyValue{Key: []byte(k.prefix + row.Key), Value: []byte(row.Val), ModRevision: row.Rev}
	}
	return reply
}

// readMany answers a transaction that only reads, at one revision.
func (k *rows) readMany(ctx context.Context, ops []*pb.RequestOp) (*pb.TxnResponse, error) {
	scans := make([]core.Op, len(ops))
	for i, op := range ops {
		var err error
		r := op.GetRequestRange()
		if scans[i], err = k.scanOf(r); err != nil {
			return nil, err
		} else if r.CountOnly || r.Revision != 0 {
			return nil, errUnsupported
		}
	}
	pages, err := k.db.ScanMany(ctx, scans)
	if err != nil {
		return nil, errorOf(err)
	}
	reply := &pb.TxnResponse{Header: header(0), Succeeded: true}
	for i := range pages {
		reply.Header.Revision = pages[i].Rev
		reply.Responses = append(reply.Responses, &pb.ResponseOp{Response: &pb.ResponseOp_ResponseRange{ResponseRange: k.replyOf(&pages[i])}})
	}
	return reply, nil
}
