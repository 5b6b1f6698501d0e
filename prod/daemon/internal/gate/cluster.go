package gate

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/exec"
)

// format returns what readCluster has found.
func (g *Gate) format() (cluster core.Version, logs bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.cluster, g.logs
}

// readCluster reads the cluster's row, and reports whether that has succeeded.
func (g *Gate) readCluster(ctx context.Context, d *exec.Driver) bool {
	reply := d.Do(ctx, core.Get(keys.ClusterKey))
	m, err := format.DecodeMembership(reply.Val)
	if reply.Outcome == core.Absent || err == nil && m.ID != g.ClusterID {
		g.refuse(ErrReplaced)
		return false
	}
	if known, _ := g.format(); err != nil || reply.Rev != known.Rev && !g.isOwnGeneration(ctx, d) {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cluster, g.logs = reply.Row(keys.ClusterKey).Version, g.logs || m.Format() >= format.Format2
	return true
}

// isOwnGeneration reports whether the prefix is known not to have been emptied and restored.
func (g *Gate) isOwnGeneration(ctx context.Context, d *exec.Driver) bool {
	reply := d.Do(ctx, core.Get(keys.GenerationKey))
	if generation, err := format.DecodeNumber(reply.Val); err == nil && generation > uint64(g.Env.Generation) {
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
	cluster, logs := g.format()
	commit := func(op core.Op) core.Reply {
		if !logs {
			return send(op)
		}
		if outcome := g.awaitTerm(ctx); outcome != core.OK { // Session.Txn waits too, but there it counts as the metastore's latency.
			return core.Reply{Outcome: outcome}
		}
		return g.sendAdmitted(ctx, op, send)
	}
	compares := slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VIf && w.Version.Key == keys.ClusterKey })
	for {
		tried, reply := cluster, unknown
		if !compares && tried.Rev != 0 {
			if reply = commit(core.Txn(append(slices.Clip(op.Txn), core.If(tried))...)); reply.Outcome != core.Conflict {
				return reply
			}
		}
		if !g.readCluster(ctx, g.driver) {
			return unknown
		}
		switch cluster, logs = g.format(); {
		case cluster.Rev == 0: // The machines were dropped meanwhile.
			return unknown
		case compares: // The version that it compares is no newer than the one just read.
			return commit(op)
		case cluster == tried:
			return reply
		}
	}
}
