package admin

import (
	"cmp"
	"context"

	"nova/core"
	"nova/prod/admin/verify"
	"nova/prod/cluster"
)

// Verify checks the invariants on a live cluster. A violation counts when three checks in a row
// show it, since concurrent work can look like one. Memory is bounded by the largest stream and
// chain; the rest goes to a temporary file.
func Verify(ctx context.Context, c *cluster.Cluster, o verify.Options) (verify.Verdict, error) {
	if err := c.CheckAllNamed(); err != nil {
		return verify.Verdict{}, err
	}
	o.Position = cmp.Or(o.Position, &verify.Position{})
	v, err := verifier(c).Verify(ctx, o)
	if err != nil {
		return v, err
	}
	mixed, err := contradictions(ctx, c)
	v.OK, v.Breaches = v.OK && len(mixed) == 0, append(v.Breaches, mixed...)
	if err == nil && o.Report {
		if unrecorded := recordViolations(ctx, c, &v, o.Position.Revision); unrecorded != nil {
			v.Notes = append(v.Notes, "nova status does not get this result: "+unrecorded.Error())
		}
	}
	return v, err
}

func verifier(c *cluster.Cluster) *verify.Cluster {
	direct := map[core.Store]verify.Bucket{}
	for _, name := range c.StoreNames() {
		direct[name] = c.Bucket(name).Store
	}
	return &verify.Cluster{Meta: c.Meta, Objects: direct, Dials: c.Dials, Stores: c.Stores, Identity: c.Identity().Cluster, Now: cluster.WallClock}
}
