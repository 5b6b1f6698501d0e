package etcd_test

import (
	"context"
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/prod/meta/etcd"
)

func TestFollowReportsWholeTransactionsAfterARevision(t *testing.T) {
	inProcessAndTCP(t, func(t *testing.T, s *etcd.Store, c *clientv3.Client, prefix string) {
		commit := func(writes ...core.Write) int64 {
			reply, err := s.Txn(t.Context(), writes)
			if err != nil {
				t.Fatal(err)
			}
			return reply.Rev
		}
		before := commit(core.Put("a", "old"))
		rev := commit(core.Del("a"), core.Put("b", "new"), core.Put("c", "outside"))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var got []core.Row
		etcd.Database{Client: c, Prefix: prefix}.Follow(ctx, before, "a", "c", func(rows []core.Row) {
			got = rows
			cancel()
		})
		want := []core.Row{{Version: core.Version{Key: "a"}}, {Version: core.Version{Key: "b", Rev: rev}, Val: "new"}}
		if !slices.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	})
}
