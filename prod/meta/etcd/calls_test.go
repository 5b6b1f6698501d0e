package etcd_test

import (
	"context"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"nova/core"
	"nova/internal/remedy"
	"nova/prod/meta/etcd"
)

// failingOnce returns a production client whose first call of a method is answered with an error.
func failingOnce(t *testing.T, method string, answer error) *clientv3.Client {
	cfg := etcd.ClientConfig(stack.Etcd)
	cfg.Logger = zap.NewNop()
	failed := false
	cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(
		func(ctx context.Context, called string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			if strings.HasSuffix(called, method) && !failed {
				failed = true
				return answer
			}
			return invoke(ctx, called, req, reply, cc, o...)
		}))
	c, err := clientv3.New(cfg)
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

func TestAWriteIsRepeatedOnlyIfItWasNotProposed(t *testing.T) {
	for answer, want := range map[error]core.Outcome{
		rpctypes.ErrGRPCNoLeader: core.OK, rpctypes.ErrGRPCLeaderChanged: core.Unknown, rpctypes.ErrGRPCTimeout: core.Unknown,
	} {
		txn(t, open(t, failingOnce(t, "/Txn", answer), "/repeat/", nil), want, core.Put("a", ""))
		get(t, open(t, failingOnce(t, "/Txn", answer), "/repeat/", nil), "a") // A read is always repeated.
	}
}

func TestAMemberThatDeniesItsStatusAnswers(t *testing.T) {
	members, err := etcd.Database{Client: failingOnce(t, "/Status", rpctypes.ErrGRPCPermissionDenied)}.Health(t.Context())
	if err != nil || len(members) != 1 || !members[0].Answers || members[0].Bytes != 0 {
		t.Errorf("%+v, %v", members, err)
	}
}

func TestACompactedScanNamesTheRemedy(t *testing.T) {
	r, err := etcd.Database{Client: failingOnce(t, "/Range", rpctypes.ErrGRPCCompacted)}.Rows(t.Context(), 1, "a", "b", 1)
	if r.Outcome != core.Refused || !strings.Contains(remedy.Fleet.Error(err).Error(), "--auto-compaction-retention") {
		t.Error(r.Outcome, err)
	}
}
