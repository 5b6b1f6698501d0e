package serve

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// committedSlot reads the footer of a slot whose predecessors are committed, if it is committed too.
// It is if all stores of its chain have it, or if any has a slot at least one pipeline further: a
// star writes that one only after it has committed the first.
type committedSlot struct {
	step   committedStep
	read   protocol.ReadSlot
	next   uint32 // the store, or the later slot, that is read
	absent bool   // a store has nothing there, or a fence
	silent bool   // a store has not said what it has there

	footer format.Footer // "": the slot is not committed, or is in doubt
	doubt  Reason        // Undecided, Damaged or Missing: it may be committed
}

type committedStep uint8

const (
	committedReadReplicas committedStep = iota
	committedReadLater
	committedReadAny
)

// Step reports whether footer and doubt are set. Proven says that the slot is committed.
func (s *committedSlot) Step(t core.Turn, e *core.Env, c *protocol.Chain, slot uint64, proven bool) bool {
	if proven {
		s.step = committedReadAny
	}
	stores := c.Const.Stores
	for {
		switch core.AtStep(&t, s.step) {
		case committedReadReplicas:
			if int(s.next) == len(stores) {
				if !s.absent && s.doubt == None {
					return true
				}
				if s.absent {
					s.doubt = None
				}
				s.next, s.step = 0, committedReadLater
				continue
			}
			footer, doubt, done := s.footerAt(t, e, c, stores[s.next:s.next+1], slot)
			if !done {
				return false
			}
			s.silent = s.silent || doubt == Undecided
			if s.next++; footer != "" {
				s.footer = footer
			} else if doubt == Missing {
				s.absent = true
			} else if s.doubt != Undecided {
				s.doubt = doubt
			}
		case committedReadLater:
			// Every search ends at a slot that no store has. That one gets a single look.
			if s.next == c.Const.Pipeline || s.next > 0 && s.footer == "" {
				s.footer = ""
				return true
			}
			later, doubt, done := s.footerAt(t, e, c, stores, slot+uint64(c.Const.Pipeline+s.next))
			if !done {
				return false
			}
			if s.next++; later != "" {
				s.step = committedReadAny
			} else if s.doubt == None && (doubt != Missing && s.footer != "" || doubt == Undecided && !s.silent) {
				s.doubt = doubt
			}
		case committedReadAny: // The slot is committed. It may have been written since the first look.
			if s.footer != "" {
				s.doubt = None
				return true
			}
			footer, doubt, done := s.footerAt(t, e, c, stores, slot)
			s.footer, s.doubt = footer, doubt
			return done
		}
	}
}

// footerAt reads a slot's footer from any of some stores. The reason says why there is none.
func (s *committedSlot) footerAt(t core.Turn, e *core.Env, c *protocol.Chain, stores []core.Store, slot uint64) (_ format.Footer, _ Reason, done bool) {
	s.read.Patient = s.step == committedReadReplicas // A retired store may have acknowledged the slot.
	v := s.read.Step(t, e, stores, keys.Slot(c.Star, c.Epoch, slot), format.FooterWindow{})
	if v == core.Working {
		return "", None, false
	}
	footer := s.read.Footer
	s.read = protocol.ReadSlot{}
	switch {
	case v == core.Again:
		return "", Undecided, true
	case v == core.Broken:
		return "", Damaged, true
	case footer == "":
		return "", Missing, true
	}
	return footer, None, true
}

// ChainFooters are the footers of consecutive committed slots of one chain.
type ChainFooters struct {
	Star    string
	Epoch   uint64
	First   uint64          // the slot of the first footer
	Footers []format.Footer // immutable
}

// add copies the footer, which may be a small part of a reply.
func (c *ChainFooters) add(footer format.Footer) {
	c.Footers = append(slices.Clip(c.Footers), format.Footer(strings.Clone(string(footer))))
}

// from returns the footers that begin at a slot.
func (c ChainFooters) from(slot uint64) ChainFooters {
	if slot < c.First || slot-c.First >= uint64(len(c.Footers)) {
		return ChainFooters{Star: c.Star, Epoch: c.Epoch, First: slot}
	}
	c.First, c.Footers = slot, c.Footers[slot-c.First:]
	return c
}

// KnownFooters is what earlier runs of FindEnd have read, the latest first. A host keeps it, so that
// the streams of a chain share the reads of its slots. It is immutable.
type KnownFooters []ChainFooters

func (k KnownFooters) of(c *protocol.Chain) ChainFooters {
	for _, known := range k {
		if known.Star == c.Star && known.Epoch == c.Epoch {
			return known
		}
	}
	return ChainFooters{Star: c.Star, Epoch: c.Epoch}
}

// With returns k with other footers for one chain. It keeps as many as fit into a number of bytes.
func (k KnownFooters) With(c ChainFooters, bytes int) KnownFooters {
	if len(c.Footers) == 0 {
		return k
	}
	var kept KnownFooters
	for i, chain := range append(KnownFooters{c}, k...) {
		if i > 0 && chain.Star == c.Star && chain.Epoch == c.Epoch {
			continue
		}
		n := 0
		for ; n < len(chain.Footers) && len(chain.Footers[n]) <= bytes; n++ {
			bytes -= len(chain.Footers[n])
		}
		if n < len(chain.Footers) {
			chain.Footers = slices.Clone(chain.Footers[:n])
		}
		if n > 0 {
			kept = append(kept, chain)
		}
	}
	return kept
}
