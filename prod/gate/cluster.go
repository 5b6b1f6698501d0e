package gate

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/driver"
)

// knownCluster returns the version of the cluster's row as it was read. Revision 0: it is not known.
func (g *Gate) knownCluster() core.Version {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cluster
}

// readCluster reads the cluster's row again. It returns revision 0 if that fails.
func (g *Gate) readCluster(ctx context.Context, d *driver.Driver) core.Version {
	reply := d.Do(ctx, core.Get(keys.ClusterKey))
	m, err := format.DecodeMembership(reply.Val)
	if reply.Outcome == core.Absent || err == nil && m.ID != g.ClusterID {
		g.refuse(ErrReplaced)
		return core.Version{}
	}
	if err != nil || reply.Rev != g.knownCluster().Rev && !g.isOwnGeneration(ctx, d) {
		return core.Version{}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cluster = reply.Row(keys.ClusterKey).Version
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
func (g *Gate) isOwnGeneration(ctx context.Context, d *driver.Driver) bool {
	reply := d.Do(ctx, core.Get(keys.GenerationKey))
	if generation, err := format.DecodeNumber(reply.Val); err == nil && generation != uint64(g.Env.Generation) {
		g.refuse(ErrSuperseded)
		return false
	}
	_, definite := reply.Found()
	return definite
}

// commitChange sends a transaction that the change log needs, and has it compare the cluster's row.
// So it cannot land in an emptied prefix, from where the log would take it for the cluster's.
func (g *Gate) commitChange(ctx context.Context, op core.Op, send func(core.Op) core.Reply) core.Reply {
	cluster := g.knownCluster()
	commit := func(op core.Op) core.Reply {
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
		tried := cluster
		reply := commit(core.Txn(append(slices.Clip(op.Txn), core.If(tried))...))
		if reply.Outcome == core.Conflict {
			cluster = g.readCluster(ctx, g.driver)
		}
		if cluster == tried { // Any conflict is on the machine's own rows.
			return reply
		}
	}
	return unknown
}
