// Package etcdsocket lets other processes reach a pebble.Database by etcd's protocol, so that the operators'
// commands of every release work beside a running server.
//
// It serves the requests that prod/meta/etcd sends, and refuses all others. It has no Watch, so its clients poll.
package etcdsocket

import (
	"context"
	"net"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"nova/prod/meta/pebble"
)

const (
	memberID = 1
	// leastPing is below the ten seconds after which a client pings. gRPC's default would end its connection.
	leastPing = 5 * time.Second
)

// Server answers on one listener.
type Server struct {
	grpc    *grpc.Server
	serving sync.WaitGroup
}

// Serve begins to answer, and takes over the listener. The clients' keys begin with prefix, and the store's do not.
func Serve(listener net.Listener, db *pebble.Database, prefix string) *Server {
	s := grpc.NewServer(grpc.WaitForHandlers(true),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: leastPing, PermitWithoutStream: true}))
	granted := &leases{db: db, byID: map[int64]*pebble.Session{}}
	pb.RegisterKVServer(s, &rows{db: db, prefix: prefix, leases: granted})
	pb.RegisterLeaseServer(s, granted)
	pb.RegisterMaintenanceServer(s, &maintenance{db: db})
	pb.RegisterClusterServer(s, &cluster{})
	server := &Server{grpc: s}
	server.serving.Go(func() { _ = s.Serve(listener) }) // It waits out temporary errors, and otherwise ends only at Close.
	return server
}

// Close ends all connections and calls, and closes the listener.
func (s *Server) Close() {
	s.grpc.Stop()
	s.serving.Wait() // If Serve has not begun yet, it is the one to close the listener.
}

func header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{MemberId: memberID, Revision: revision, RaftTerm: 1}
}

type maintenance struct {
	pb.UnimplementedMaintenanceServer
	db *pebble.Database
}

// Status reports the size of the files, and the size of the rows as the part in use.
func (m *maintenance) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	members, err := m.db.Health(ctx)
	if err != nil {
		return nil, errorOf(err)
	}
	own := members[0]
	return &pb.StatusResponse{
		Header: header(0), Version: own.Engine, Leader: memberID, DbSize: own.Bytes, DbSizeInUse: own.InUse, DbSizeQuota: own.Quota,
	}, nil
}

type cluster struct{ pb.UnimplementedClusterServer }

// MemberList has one member, with the name that an embedded etcd has.
func (*cluster) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return &pb.MemberListResponse{Header: header(0), Members: []*pb.Member{{ID: memberID, Name: "nova"}}}, nil
}
