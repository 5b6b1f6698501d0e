package etcd

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"nova/prod/meta"
)

// leaderWait is how long a call is repeated while there is no leader. etcd would hold it as long.
const leaderWait = 7 * time.Second

// interceptCall sends a call to a healthy member. A write is repeated only after "no leader", which
// a member answers before it proposes anything.
func (m *monitor) interceptCall(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if ctx.Value(routeKey{}) != nil { // a check of one member
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	to := m.routeOf(cc)
	if method == "/etcdserverpb.Auth/Authenticate" { // Checks need the token, and so must not begin yet.
		to = m.healthiest
	}
	ctx = withRoute(ctx, m.ifCallerAllows(ctx, to))
	if strings.HasPrefix(method, "/etcdserverpb.Maintenance/") || strings.HasPrefix(method, "/etcdserverpb.Cluster/") {
		return invoke(ctx, method, req, reply, cc, opts...) // These explain an outage, so they must work in one.
	}
	ctx = clientv3.WithRequireLeader(ctx)
	txn, _ := req.(*etcdserverpb.TxnRequest)
	for began := time.Now(); ; sleepFor(ctx, retryPause) {
		try, done := m.untilElection(ctx)
		err := invoke(try, method, req, reply, cc, opts...)
		if status.Code(err) == codes.Canceled && try.Err() != nil && ctx.Err() == nil {
			err = rpctypes.ErrGRPCLeaderChanged // etcd's client would repeat a cancelled call, even a write.
		}
		done()
		repeat := errors.Is(err, rpctypes.ErrGRPCNoLeader) || status.Code(err) == codes.Unavailable && onlyReads(txn)
		if !repeat || time.Since(began) > leaderWait {
			return err
		}
	}
}

// ifCallerAllows asks the caller once a connection is chosen, which may be long after the call began.
func (m *monitor) ifCallerAllows(ctx context.Context, r route) route {
	return func(connected []string) []string {
		if !meta.MayUseConnection(ctx, m.connection.Load()) {
			return nil
		}
		return r(connected)
	}
}

// onlyReads reports whether txn is a transaction without writes. etcd's client repeats other reads
// itself.
func onlyReads(txn *etcdserverpb.TxnRequest) bool {
	writes := func(op *etcdserverpb.RequestOp) bool { return op.GetRequestRange() == nil }
	return txn != nil && !slices.ContainsFunc(txn.Success, writes) && !slices.ContainsFunc(txn.Failure, writes)
}

// interceptStream opens a stream at a healthy member. A stream of lease renewals ends at an
// election, and etcd's client opens another.
func (m *monitor) interceptStream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if method == "/etcdserverpb.Lease/LeaseKeepAlive" {
		var done func()
		ctx, done = m.untilElection(ctx)
		context.AfterFunc(ctx, done)
	}
	return open(withRoute(ctx, m.routeOf(cc)), desc, cc, method, opts...)
}
