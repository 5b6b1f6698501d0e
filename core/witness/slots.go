package witness

import (
	"errors"
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/protocol"
)

// slotSearch finds a time such that every slot that exists was filled after it.
//
// No row says whose records a rewritten slot has, but a star fills its slots in order, and the slots below the
// cursor trimmed are deleted. So the search reads the footer of each chain's first remaining slot, whose record
// times are no later than the filling of any slot of that chain.
type slotSearch struct {
	step   slotStep
	rows   snapshot
	chain  chain   // whose rows are being read
	chains []chain // that may have slots, and are left to search; immutable
	tried  uint32  // slots of the first of them that no store has
	slot   protocol.ReadSlot
	calls  fanout.Calls
	oldest core.Ms
}

type chain struct {
	star    string
	epoch   uint64
	consts  format.ChainConst
	head    format.ChainHead
	trimmed uint64
}

type slotStep uint8

const (
	slotsBegin slotStep = iota
	slotsReadChains
	slotsReadFirst
	slotsReadHead
)

// run makes one search. The time is very late if no slot exists.
func (s *slotSearch) run(t core.Turn, e *core.Env) (core.Ms, core.Verdict) {
	v := s.search(t, e)
	oldest := s.oldest
	if v != core.Working {
		*s = slotSearch{}
	}
	return oldest, v
}

func (s *slotSearch) search(t core.Turn, e *core.Env) core.Verdict {
	for {
		switch core.AtStep(&t, s.step) {
		case slotsBegin:
			s.rows.ranges, s.oldest, s.step = []rowRange{rangeOf(keys.ChainsRange())}, math.MaxInt64, slotsReadChains
		case slotsReadChains:
			rows, v := s.rows.next(t, &e.Dials)
			if v != core.Done {
				return v
			}
			for _, row := range rows {
				if s.takeChainRow(row) != nil {
					return core.Broken
				}
			}
			if s.rows.ended() {
				s.step = slotsReadFirst
			}
		case slotsReadFirst:
			if len(s.chains) == 0 {
				return core.Done
			}
			c := &s.chains[0]
			v := s.slot.Step(t, e, c.consts.Stores, keys.Slot(c.star, c.epoch, c.trimmed+uint64(s.tried)), format.FooterWindow{})
			if v != core.Done {
				return v
			}
			s.takeSlot()
		case slotsReadHead:
			c := &s.chains[0]
			reply, v := s.calls.One(t, func() core.Op { return core.Get(keys.ChainHead(c.star, c.epoch)) })
			if v != core.Done {
				return v
			}
			head, err := format.DecodeChainHead(reply.Val)
			if err != nil || max(head.Checkpoint, head.Cut) > c.trimmed { // The slots are being deleted, or are missing.
				return core.Again
			}
			s.nextChain()
		}
	}
}

// takeChainRow takes one of a chain's rows, of which the cursors come last.
func (s *slotSearch) takeChainRow(row core.Row) error {
	star, epoch, part, err := keys.ParseChain(row.Key)
	c := &s.chain
	if c.star != star || c.epoch != epoch {
		*c = chain{star: star, epoch: epoch}
	}
	switch part {
	case keys.PartConst:
		c.consts, err = format.DecodeChainConst(row.Val)
	case keys.PartHead:
		c.head, err = format.DecodeChainHead(row.Val)
	case keys.PartTrim:
		var cursors format.ChainTrim
		cursors, err = format.DecodeChainTrim(row.Val)
		c.trimmed = cursors.Trimmed
		if len(c.consts.Stores) == 0 {
			return errNoConstants
		}
		if c.head.State != format.ChainSettled || c.trimmed < c.head.Cut {
			s.chains = append(slices.Clip(s.chains), *c)
		}
	}
	return err
}

var errNoConstants = errors.New("a chain lacks its constants")

// takeSlot takes what the stores have of one slot. A star writes several slots at once, so only a gap as wide as
// its pipeline can be the end of the chain.
func (s *slotSearch) takeSlot() {
	footer, gone := s.slot.Footer, s.slot.Gone
	s.slot = protocol.ReadSlot{}
	if gone {
		s.tried++
		if s.tried == s.chains[0].consts.Pipeline {
			s.step = slotsReadHead
		}
		return
	}
	for i := range footer.Len() {
		s.oldest = min(s.oldest, footer.Chunk(i).Newest)
	}
	s.nextChain()
}

func (s *slotSearch) nextChain() { s.chains, s.tried, s.step = s.chains[1:], 0, slotsReadFirst }
