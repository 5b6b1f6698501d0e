package clients

import (
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// mishap lets something happen that no process of the cluster does, or sends an operator to deal
// with it. It reports whether it was the turn of a mishap.
func (w *Workload) mishap(s *sim.Sim) bool {
	if w.mishapEvery == 0 || !s.Tape().Chance(1, w.mishapEvery) {
		return false
	}
	switch n := s.Tape().Choose(8); {
	case n < 4:
		w.harmObject(s)
	case n < 7:
		w.acceptSome(s)
	default:
		w.misdateSome(s)
	}
	return true
}

func (w *Workload) misdateSome(s *sim.Sim) {
	rows := rowsUnder(s, [...]string{"due/settle", "due/reap", "due/trimcheck", "sched/denorm", "sched/orphan"}[s.Tape().Choose(5)])
	if rows != nil && w.misdate(s, rows[s.Tape().Choose(len(rows))].Key) == "" {
		s.CountRequest(sim.AskMisdate)
	}
}

const year = core.Ms(365 * 24 * 3_600_000)

// misdate moves a marker or a schedule row years ahead, where a wrong clock would have put it. It
// returns why it cannot, or "".
func (w *Workload) misdate(s *sim.Sim, key string) string {
	row, stands := s.World.Meta.Lookup(key)
	due, err := keys.ParseDue(key)
	if !stands || err != nil || due.At > s.Now()+year {
		return "no such marker exists"
	}
	s.TellRequest(&sim.Request{Kind: sim.AskMisdate.String(), Key: key})
	due.At += 2 * year
	s.RecordFault(sim.FaultRecord{Cause: sim.MisdatedMarker, Keys: []string{due.Key(), due.Object}, Until: due.At})
	writes := []core.Write{core.Del(key), core.Put(due.Key(), row.Val)}
	if due.Queue == keys.Denorm {
		row, _ := s.World.Meta.Lookup(keys.DueDenorm(due.Shard, due.Star, due.Epoch, due.Slot))
		marker, _ := format.DecodeBatchMarker(row.Val)
		marker.Birth, marker.Ready = marker.Birth+2*year, due.At
		writes = append(writes, core.Put(row.Key, marker.Encode()))
	}
	s.Intervene(core.Txn(writes...))
	return ""
}

// strayEpoch is an epoch that has no record.
const strayEpoch = 1 << 40

// leaveStrays gives each sweep of a decommission something to find: slots that came back, a marker
// that was put back, and an object that is not Nova's and must stay.
func (w *Workload) leaveStrays(s *sim.Sim, c *world.Change) {
	if !strings.HasPrefix(c.Key, "gone/") {
		return
	}
	star, _ := keys.ParseDecommission(c.Key)
	record, err := format.DecodeDecommission(c.Val)
	n := w.strays[star]
	if err != nil || n == 0 {
		return
	}
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	foreign := keys.StarPrefix(star) + "notes"
	if c.New {
		s.World.PutObject(home.Name, foreign, world.Literal("not a slot"), s.Now())
		w.foreign[star] = true
	}
	if record.Phase == format.DecommissionDone {
		if w.foreign[star] && !home.Remove(foreign) {
			s.BreakLaw(law.Acked, "the decommission of %s has deleted %s, which is no slot", star, foreign)
		}
		return
	}
	s.CallAfter(0, func() {
		for i := range n {
			at := core.Obj{Store: s.World.Buckets()[(n+i/3)%len(s.World.Buckets())].Name, Key: keys.Slot(star, strayEpoch, uint64(i))}
			s.RecordFault(sim.FaultRecord{Cause: sim.Straggler, Store: at.Store, Keys: []string{at.Key}, Until: s.Now()})
			s.Intervene(core.Create(at, core.LiteralBody(format.EncodeFence(star, strayEpoch, uint64(i))), s.Now()))
		}
		marker := keys.DueTrimCheck(keys.ShardOfChain(star, strayEpoch, s.Dials.Shards), s.Now()+2*s.Dials.ReadGrace, star, strayEpoch)
		s.Intervene(core.Txn(core.Put(marker, format.TrimCheckMarker{}.Encode())))
	})
}

// worldChanged is told of every change of the world.
func (w *Workload) worldChanged(s *sim.Sim, cs []world.Change) {
	for i := range cs {
		w.harmCopy(s, &cs[i])
		w.noteFence(s, &cs[i])
		if c := &cs[i]; c.Kind == world.RowPut {
			w.judgeRef(s, c)
			w.harmCommitted(s, c)
			w.restoreIfAccepted(s, c)
			w.leaveStrays(s, c)
		}
	}
}
