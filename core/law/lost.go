package law

import (
	"fmt"
	"slices"

	"nova/core/format"
)

// Loss is a missing slot that a person accepted as lost.
type Loss struct {
	Star  string
	Epoch uint64
	Slot  uint64
}

// reach is the records [first, end).
type reach struct{ first, end uint64 }

// acceptLoss notes that a person has accepted the loss of a slot. No ref names one that is not
// absorbed, so its own footer says which records go with it.
func (j *Judge) acceptLoss(loss Loss) {
	j.accepted[loss] = true
	c := j.chains[chainID{loss.Star, loss.Epoch}]
	if c == nil || loss.Slot < c.head.v.Checkpoint {
		return
	}
	if i, found := c.findSlot(loss.Slot); found {
		for _, o := range c.slots[i].objects {
			for _, chunk := range o.chunks {
				s := j.stream(chunk.Stream)
				s.losses = append(s.losses, reach{chunk.First, chunk.End()})
			}
		}
	}
}

// lossAccepted reports whether an acknowledged chunk was in a slot whose loss a person
// has accepted.
func (s *stream) lossAccepted(a *Ack) bool {
	return slices.ContainsFunc(s.losses, func(r reach) bool { return r.first <= a.First && a.End() <= r.end })
}

// acceptedUpTo returns the first record, from one on, that is neither dead nor accepted as lost.
func (s *stream) acceptedUpTo(record uint64) uint64 {
	record = max(record, s.watermark.v)
	for {
		i := slices.IndexFunc(s.losses, func(r reach) bool { return r.first <= record && record < r.end })
		if i < 0 {
			return record
		}
		record = s.losses[i].end
	}
}

// judgeLost judges law 3 on an entry that says that records are lost. What stood there
// before said so already, or it named slots whose loss a person has accepted. Only a
// judge that follows a world in time (Judge.Now) sees what stood there before.
func (j *Judge) judgeLost(s *stream, r *ref, e *format.Entry) {
	if j.now == 0 {
		return
	}
	j.evaluated(3)
	was := s.refs
	if x := j.replaced; x != nil && x.stream == s && x.last == r.last {
		was = append([]*ref{x}, was...)
	}
	refuse := func(first, end uint64, why string) {
		first = s.acceptedUpTo(max(first, e.First))
		if first < end && first < e.End() && end > e.First {
			j.transient = append(j.transient, Breach{3, r.fact.row.Key, fmt.Sprintf("records [%d, %d) are written off as lost, and %s", max(first, e.First), min(end, e.End()), why)})
		}
	}
	for _, old := range was {
		for i := range old.row.Spans {
			sp := &old.row.Spans[i]
			if j.accepted[Loss{old.row.Star, old.row.Epoch, sp.Slot}] {
				s.losses = append(s.losses, reach{sp.Chunk.First, sp.Chunk.End()})
			} else {
				refuse(sp.Chunk.First, sp.Chunk.End(), fmt.Sprintf("no person accepted the loss of slot %d of %s/%d", sp.Slot, old.row.Star, old.row.Epoch))
			}
		}
		for i := range old.row.Entries {
			if x := &old.row.Entries[i]; !x.Lost {
				refuse(max(x.First, x.LiveFrom), x.End(), "a settled object holds them")
			}
		}
	}
}
