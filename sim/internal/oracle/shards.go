package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// shardView is a shard of the settle queue, and the auditors that somebody saw registered.
type shardView struct{ auditors, shard string }

// checkShards judges a scan of a drain: auditors that agree on who is registered share no shard.
// One queue stands for all.
func (o *Oracle) checkShards(e *sim.Effect, r *core.Reply) {
	if e.Op.Kind != core.KScan || r.Outcome != core.OK || e.Path.Len() != 1 || e.Proc.Role(e.Path) != keys.Settle.String() {
		return
	}
	p := o.process(e.Proc)
	rest, ofQueue := strings.CutPrefix(e.Op.Key, "due/settle/")
	if !ofQueue {
		p.peers = ""
		if self := keys.Auditor(e.Proc.Name); len(r.Rows) > 1 && slices.ContainsFunc(r.Rows, func(row core.Row) bool { return row.Key == self }) {
			for _, row := range r.Rows {
				p.peers += row.Key
			}
		}
		return
	}
	shard, _, _ := strings.Cut(rest, "/")
	view := shardView{p.peers, shard}
	if other := o.holders[view]; other != nil && other != e.Proc && p.peers != "" {
		o.sim.BreakLaw(law.Drains, "%s and %s know of each other, and both work on shard %s", other.Name, e.Proc.Name, shard)
	}
	o.holders[view] = e.Proc
}
