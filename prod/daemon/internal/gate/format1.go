package gate

import (
	"context"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/exec"
)

// format returns what readCluster has found.
func (g *Gate) format() (inFormat1 core.Version, logs bool) {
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
	if err != nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cluster, g.logs = reply.Row(keys.ClusterKey).Version, g.logs || m.Format() >= format.Format2
	return true
}

// commitInFormat1 sends a transaction without copies or stamp, which the older release would report
// as foreign rows. A transaction that would need them compares the cluster's row instead. If the
// format has switched, nothing has been applied and sent is false.
func (g *Gate) commitInFormat1(ctx context.Context, op core.Op, send func(core.Op) core.Reply) (reply core.Reply, sent bool) {
	cluster, logs := g.format()
	if logs {
		return unknown, false
	}
	if _, stamped := backup.Amend(op.Txn); !stamped {
		return send(op), true
	}
	compares := slices.ContainsFunc(op.Txn, func(w core.Write) bool { return w.Verb == core.VIf && w.Version.Key == keys.ClusterKey })
	for {
		tried := cluster
		if !compares && tried.Rev != 0 {
			if reply = send(core.Txn(append(slices.Clip(op.Txn), core.If(tried))...)); reply.Outcome != core.Conflict {
				return reply, true
			}
		}
		if !g.readCluster(ctx, g.driver) {
			return unknown, true
		}
		switch cluster, logs = g.format(); {
		case logs:
			return unknown, false
		case compares: // The version that it compares is no newer than the one just read.
			return send(op), true
		case cluster == tried && tried.Rev != 0:
			return reply, true
		}
	}
}
