package etcd_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"nova/prod/meta/etcd"
)

// loginEtcd is members that fail the first login, and take their time over each.
type loginEtcd struct {
	pb.UnimplementedAuthServer
	pb.UnimplementedClusterServer
	pb.UnimplementedKVServer
	first          error
	logins, checks atomic.Int32
}

func (e *loginEtcd) Authenticate(context.Context, *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	time.Sleep(100 * time.Millisecond)
	if e.logins.Add(1) == 1 {
		return nil, e.first
	}
	return &pb.AuthenticateResponse{Token: "token"}, nil
}

func (e *loginEtcd) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	e.checks.Add(1)
	return &pb.MemberListResponse{}, nil
}

func (e *loginEtcd) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, nil
}

func (e *loginEtcd) connect(t *testing.T) (*clientv3.Client, error) {
	var addresses []string
	for range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		s := grpc.NewServer()
		pb.RegisterAuthServer(s, e)
		pb.RegisterClusterServer(s, e)
		pb.RegisterKVServer(s, e)
		go func() { _ = s.Serve(l) }()
		t.Cleanup(s.Stop)
		addresses = append(addresses, l.Addr().String())
	}
	c, err := etcd.Connect(func() clientv3.Config {
		cfg := etcd.ClientConfig(addresses)
		cfg.Username, cfg.Password, cfg.Logger = "user", "password", zap.NewNop()
		return cfg
	})
	if err == nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	return c, err
}

// A check without a token logs in by itself, and would make a healthy member seem slow.
func TestMembersAreCheckedOnlyAfterTheLogin(t *testing.T) {
	e := &loginEtcd{first: rpctypes.ErrGRPCNoLeader} // By the second login all members are connected.
	c, err := e.connect(t)
	must(t, err)
	if n := e.checks.Load(); n > 0 {
		t.Errorf("%d checks during the login", n)
	}
	for deadline := time.Now().Add(time.Minute); e.checks.Load() == 0; time.Sleep(10 * time.Millisecond) {
		if _, err := c.Get(t.Context(), "key"); err != nil || time.Now().After(deadline) {
			t.Fatal("no check after the login:", err)
		}
	}
}

func TestABrokenLoginIsRepeated(t *testing.T) {
	_, err := (&loginEtcd{first: status.Error(codes.Unknown, "use of closed network connection")}).connect(t)
	must(t, err)
	wrong := &loginEtcd{first: rpctypes.ErrGRPCAuthFailed}
	if _, err := wrong.connect(t); err == nil || wrong.logins.Load() != 1 {
		t.Errorf("a wrong password is tried %d times: %v", wrong.logins.Load(), err)
	}
}
