package host

import (
	"context"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/star"
	"nova/sim/world"
)

// A restored metastore has no term until a process starts.
func TestAScrubAfterARestoreMissesNothing(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config cluster.Config, at *metaAddress) {
		r.s.locked(func() {
			at.unjudged = &world.World{}
			at.unjudged.Meta.KeepHistory(keptRevisions)
		})
		must(restore.Restore(ctx, config, restore.Options{}))
		c := must(cluster.Open(ctx, config))
		defer c.Close()
		var found admin.Scrubbed
		if err := admin.Scrub(ctx, c, admin.ScrubOptions{}, &found); err != nil || len(found.Copies) > 0 {
			t.Errorf("the scrub finds %+v, %v", found.Copies, err)
		}
	})
}

// Two copies of a metastore under an older release give one id to two streams.
func TestVerifyReportsTwoHistories(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, _ *run, config cluster.Config, _ *metaAddress) {
		c := must(cluster.Open(ctx, config))
		defer c.Close()
		session := must(star.NewSession(c, nil))
		defer func() { _ = session.Close(ctx) }() // It holds no lease.
		for i, name := range []string{"alice", "bob"} {
			must(session.Commit(ctx, core.Put(keys.Stream(7), format.Stream{Bucket: "b", Name: name, Birth: core.Ms(i)}.Encode())))
			v := must(admin.Verify(ctx, c, verify.Options{Quick: true}))
			reported := slices.ContainsFunc(v.Breaches, func(b law.Breach) bool { return strings.Contains(b.What, "two copies of the metastore") })
			if reported != (i == 1) {
				t.Errorf("after %s, verify finds %v", name, v.Breaches)
			}
		}
	})
}
