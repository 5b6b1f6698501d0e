package etcdsocket

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"nova/prod/meta/pebble"
)

// mostTTL is etcd's limit, in seconds. It fits a time.Duration.
const mostTTL = 9_000_000_000

// leases gives each lease of a client a session of the store.
type leases struct {
	pb.UnimplementedLeaseServer
	db *pebble.Database

	mu   sync.Mutex
	byID map[int64]*pebble.Session
}

// find returns nil for a lease that has ended.
func (l *leases) find(id int64) *pebble.Session {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.byID[id]; s != nil && !s.Ended() {
		return s
	}
	return nil
}

// LeaseGrant draws the id, so that a client which has outlived the previous server gets nobody else's lease.
func (l *leases) LeaseGrant(_ context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	switch {
	case r.ID != 0:
		return nil, errUnsupported
	case r.TTL > mostTTL:
		return nil, rpctypes.ErrGRPCLeaseTTLTooLarge
	}
	id, seconds := rand.Int64()|1, max(r.TTL, 1)
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byID, func(_ int64, s *pebble.Session) bool { return s.Ended() })
	l.byID[id] = l.db.Grant(time.Duration(seconds) * time.Second)
	return &pb.LeaseGrantResponse{Header: header(0), ID: id, TTL: seconds}, nil
}

// LeaseKeepAlive answers with a TTL of 0 for a lease that has ended.
func (l *leases) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	for {
		r, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		reply := &pb.LeaseKeepAliveResponse{Header: header(0), ID: r.ID}
		if s := l.find(r.ID); s != nil && s.Renew() {
			reply.TTL = int64(s.TTL() / time.Second)
		}
		if err := stream.Send(reply); err != nil {
			return err
		}
	}
}

// LeaseRevoke deletes the lease's rows.
func (l *leases) LeaseRevoke(ctx context.Context, r *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	s := l.find(r.ID)
	if s == nil {
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	if err := s.Close(ctx); err != nil {
		return nil, errorOf(err)
	}
	return &pb.LeaseRevokeResponse{Header: header(0)}, nil
}
