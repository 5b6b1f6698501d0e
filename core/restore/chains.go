package restore

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/protocol"
)

// chain is a chain that may have slots to absorb.
type chain struct {
	protocol.Chain
	cut      uint64
	cutRev   int64 // an old revision at which the cut was published and not yet swept; notCut: none was
	unlogged bool  // only its slots are known, and its constants are a guess
}

const notCut = math.MaxInt64

// byCut orders chains so that each stream's records come in order. A stream leaves a chain only
// once that is swept, and its next chain is cut after it has taken records. Epochs are no such
// order: a stream may move to an older epoch of another star.
func byCut(a, b chain) int {
	return cmp.Or(cmp.Compare(a.cutRev, b.cutRev), cmp.Compare(a.Epoch, b.Epoch))
}

// takeChain removes a chain from the list and returns it. One that is not listed is open and
// unlogged.
func (f *found) takeChain(star string, epoch uint64) chain {
	f.epoch = max(f.epoch, epoch)
	i := slices.IndexFunc(f.chains, func(c chain) bool { return c.Star == star && c.Epoch == epoch })
	if i < 0 {
		return chain{Chain: protocol.Chain{Star: star, Epoch: epoch}, cutRev: notCut, unlogged: true}
	}
	c := f.chains[i]
	f.chains = slices.Concat(f.chains[:i], f.chains[i+1:])
	return c
}

// constants returns the value that is known for the key of a chain's constants, or "".
func (f *found) constants(key string) string {
	star, epoch, _, _ := keys.ParseChain(key) // No chain has epoch 0.
	for _, c := range f.chains {
		if c.Star == star && c.Epoch == epoch && !c.unlogged {
			return c.Const.Encode()
		}
	}
	return ""
}

func (f *found) putChain(c chain) {
	i, _ := slices.BinarySearchFunc(f.chains, c, byCut)
	f.chains = slices.Concat(f.chains[:i], []chain{c}, f.chains[i:])
}

// noteChain takes a chain's constants or head. Constants come first, by key and by revision.
func (f *found) noteChain(row core.Row) {
	star, epoch, part, err := keys.ParseChain(row.Key)
	if err != nil || part == keys.PartTrim {
		return
	}
	c := f.takeChain(star, epoch)
	if consts, err := format.DecodeChainConst(row.Val); err == nil {
		c.Const, c.unlogged = consts, false
	}
	if head, err := format.DecodeChainHead(row.Val); err == nil && head.State != format.ChainOpen {
		if head.State != format.ChainCut {
			return
		}
		c.cut, c.cutRev = head.Cut, row.Rev
	}
	f.putChain(c)
}

// search lists one slot of each chain in each store, to find chains that the log has lost.
type search struct {
	step  searchStep
	calls fanout.Calls
	store int
	after string
	star  string
	epoch uint64
}

type searchStep uint8

const (
	searchListSlot searchStep = iota
	searchReadChain
)

func (s *search) run(t core.Turn, e *core.Env, o *Order, f *found, report *Report) core.Verdict {
	for stores := o.all(e); s.store < len(stores); {
		switch core.AtStep(&t, s.step) {
		case searchListSlot:
			page, v := s.calls.One(t, func() core.Op { return core.ListChain(stores[s.store], keys.SlotsPrefix, s.after) })
			if v != core.Done {
				return v
			}
			if len(page.Items) == 0 {
				s.store, s.after = s.store+1, ""
				continue
			}
			s.after = page.Items[0].Key
			if star, epoch, _, err := keys.ParseSlot(s.after); err == nil {
				s.star, s.epoch, s.after, s.step = star, epoch, keys.Slot(star, epoch, math.MaxUint64), searchReadChain
			}
		case searchReadChain:
			read := [...]string{keys.ChainConst(s.star, s.epoch), keys.Decommission(s.star)}
			rows, v := s.calls.All(t, len(read), func(i int) core.Op { return core.Get(read[i]) })
			if v != core.Done {
				return v
			}
			if s.step = searchListSlot; rows[0].Outcome == core.Absent && rows[1].Outcome == core.Absent {
				f.putChain(adopt(f.takeChain(s.star, s.epoch), e, stores[s.store], t.Now, report))
			}
		}
	}
	return core.Done
}

// adopt adds a store that holds slots of a chain to its bucket set, unless the log has said which.
func adopt(c chain, e *core.Env, store core.Store, now core.Ms, report *Report) chain {
	if !c.unlogged || len(c.Const.Stores) == format.MaxStores {
		return c
	}
	report.lose(fmt.Sprintf("the log lacks chain %q/%d, whose slots are absorbed all the same: other changes of that time may be undone", c.Star, c.Epoch))
	c.Const = format.ChainConst{Stores: append(slices.Clip(c.Const.Stores), store), Pipeline: uint32(e.Dials.Pipeline), Birth: now}
	if !slices.Contains(e.Stores.ByClass[core.Standard], store) {
		c.Const.Class = core.Express
	}
	return c
}
