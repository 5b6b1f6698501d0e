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
	"nova/prod/admin/verify"
	"nova/prod/daemon"
	"nova/sim/world"
)

// A restored metastore has no term until a process starts.
func TestAScrubAfterARestoreMissesNothing(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, r *run, config daemon.Config, at *metaAddress) {
		r.s.locked(func() {
			at.unjudged = &world.World{}
			at.unjudged.Meta.KeepHistory(keptRevisions)
		})
		must(daemon.Restore(ctx, config, daemon.RestoreOptions{}))
		c := must(daemon.Open(ctx, config))
		defer c.Close()
		var found daemon.Scrubbed
		if err := daemon.Scrub(ctx, c, daemon.ScrubOptions{}, &found); err != nil || len(found.Copies) > 0 {
			t.Errorf("the scrub finds %+v, %v", found.Copies, err)
		}
	})
}

// Two copies of a metastore under an older release give one id to two streams.
func TestVerifyReportsTwoHistories(t *testing.T) {
	tier.Computing(t)
	stopped(t, func(ctx context.Context, _ *run, config daemon.Config, _ *metaAddress) {
		c := must(daemon.Open(ctx, config))
		defer c.Close()
		session := must(daemon.NewSession(c, nil))
		defer func() { _ = session.Close(ctx) }() // It holds no lease.
		for i, name := range []string{"alice", "bob"} {
			must(session.Commit(ctx, core.Put(keys.Stream(7), format.Stream{Bucket: "b", Name: name, Birth: core.Ms(i)}.Encode())))
			v := must(daemon.Verify(ctx, c, verify.Options{Quick: true}))
			reported := slices.ContainsFunc(v.Breaches, func(b law.Breach) bool { return strings.Contains(b.What, "two copies of the metastore") })
			if reported != (i == 1) {
				t.Errorf("after %s, verify finds %v", name, v.Breaches)
			}
		}
	})
}
