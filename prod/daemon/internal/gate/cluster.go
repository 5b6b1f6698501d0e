package gate

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/exec"
)

// clusterState is the cluster's row as it was read. Revision 0: it is not known.
type clusterState struct {
	core.Version
	logs bool // the cluster is in format 2 or later
}

func (g *Gate) knownCluster() clusterState {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cluster
}

// readCluster reads the cluster's row again. It returns revision 0 if that fails.
func (g *Gate) readCluster(ctx context.Context, d *exec.Driver) clusterState {
	reply := d.Do(ctx, core.Get(keys.ClusterKey))
	m, err := format.DecodeMembership(reply.Val)
	if reply.Outcome == core.Absent || err == nil && m.ID != g.ClusterID {
		g.refuse(ErrReplaced)
		return clusterState{}
	}
	if err != nil || reply.Rev != g.knownCluster().Rev && !g.isOwnGeneration(ctx, d) {
		return clusterState{}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cluster = clusterState{reply.Row(keys.ClusterKey).Version, g.cluster.logs || m.Format() >= format.Format2}
	return g.cluster
}

func (g *Gate) namesAnotherCluster(row core.Row) bool {
	if row.Key != keys.ClusterKey {
		return false
	}
	m, err := format.DecodeMembership(row.Val)
	return err == nil && m.ID != g.ClusterID
}

// isOwnGeneration reports whether the metastore is known to be neither restored since the process began,
// nor the one from before a restore, whose stamp and term say nothing about this generation's log.
func (g *Gate) isOwnGeneration(ctx context.Context, d *exec.Driver) bool {
	reply := d.Do(ctx, core.Get(keys.GenerationKey))
	if generation, err := format.DecodeNumber(reply.Val); err == nil && generation != uint64(g.Env.Generation) {
		g.refuse(ErrSuperseded)
		return false
	}
	_, definite := reply.Found()
	return definite
}

// commitChange sends a transaction that the change log needs, and has it compare the cluster's row.
// So it cannot miss the switch to format 2, nor land in an emptied prefix, from where the log would
// take it for the cluster's. In format 1 it gets no copies and no stamp, which the older release
// would report as foreign rows.
func (g *Gate) commitChange(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	cluster := g.knownCluster()
	commit := func(op core.Op) core.Reply {
		if !cluster.logs {
			return send(op)
		}
		if outcome := g.awaitTerm(ctx); outcome != core.OK { // Session.Txn waits too, but there it counts as the metastore's latency.
			return core.Reply{Outcome: outcome}
		}
		return g.sendAdmitted(ctx, op, send)
	}
	compares := slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VIf && w.Version.Key == keys.ClusterKey })
	if compares || cluster.Rev == 0 {
		cluster = g.readCluster(ctx, g.driver)
	}
	if compares && cluster.Rev != 0 { // The version that it compares is no newer than the one just read.
		return commit(op)
	}
	for cluster.Rev != 0 {
		tried := cluster.Version
		reply := commit(core.Txn(append(slices.Clip(op.Txn), core.If(tried))...))
		if reply.Outcome == core.Conflict {
			cluster = g.readCluster(ctx, g.driver)
		}
		if cluster.Version == tried { // Any conflict is on the machine's own rows.
			return reply
		}
	}
	return unknown
}
