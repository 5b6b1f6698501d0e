package admin

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// chainSettling drives one chain of the star to settled. First it arms the settle marker of an
// open chain anew, whose time may be a while ahead: the settle duty goes on if this machine is
// cut, or must not settle the chain itself.
type chainSettling struct {
	armed  bool
	call   core.Call
	settle protocol.Settlement
}

// run reports whether it is finished. What it cannot settle, the gate finds unsettled.
func (s *chainSettling) run(t core.Turn, e *core.Env, d *Decommission, o *Order, c *chain) bool {
	if c.head.Val.State == format.ChainSettled {
		return true
	}
	if !s.armed {
		if c.head.Val.State == format.ChainOpen && !d.armed && !d.alive {
			// A star that has come back must not be given another clock for its newest epoch.
			if _, answered := s.call.AwaitFunc(t, func() core.Op {
				shard := keys.ShardOfChain(o.Star, c.epoch, e.Dials.Shards)
				return core.Txn(core.If(c.head.Version), core.IfMissing(keys.Star(o.Star)),
					core.Put(keys.DueSettle(shard, t.Now, o.Star, c.epoch), format.SettleMarker{}.Encode()))
			}); !answered {
				return false
			}
		}
		s.armed = true
	}
	if o.Force {
		return true
	}
	switch s.settle.Step(t, e, o.Star, c.epoch, true) {
	case core.Working:
		return false
	case core.Done:
		if s.settle.State == format.ChainSettled {
			d.Report.Settled++
		} else if s.settle.Kept != 0 {
			d.Report.block(Blocker{Reason: Unsettled, Key: c.head.Key, Until: s.settle.Kept, Detail: "slots that its cut has dropped are kept: see nova lost ls --dropped"})
		}
	case core.Broken:
		d.Report.block(Blocker{Reason: Damaged, Key: c.head.Key, Detail: s.settle.Why})
	}
	return true
}
