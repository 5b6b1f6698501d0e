package checks

import (
	"fmt"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/world"
)

// commits knows the order in which slots were committed and streams deleted. A slot is
// committed when it and all slots before it stand in every store of the chain, or when they are
// below a published cut. Nothing can undo this. A chunk that was committed after its stream's
// tombstone must not be acknowledged.
type commits struct {
	changes   uint64            // how many there were; each change is known by its number
	deletedAt map[uint64]uint64 // by stream: the change that deleted it
	chains    map[*chainChunks]*chainCommits
	fresh     []*world.Object // committed slots of which no observer has heard
}

// chainCommits says at which change each slot of a chain was committed, from slot 0 on.
type chainCommits struct{ changes []uint64 }

func newCommits() commits {
	return commits{deletedAt: map[uint64]uint64{}, chains: map[*chainChunks]*chainCommits{}}
}

// followCommits follows one change.
func (l *Ledger) followCommits(s *sim.Sim, c *world.Change) {
	l.commits.changes++
	switch {
	case c.Kind == world.ObjectPut && strings.HasPrefix(c.Key, "chain/"):
		if _, _, _, err := keys.ParseSlot(c.Key); err == nil {
			l.commitStanding(s, l.chain(c.Key))
		}
	case c.Kind == world.RowPut && strings.HasSuffix(c.Key, "/"+keys.PartHead) && strings.HasPrefix(c.Key, "chain/"):
		if h, err := format.DecodeChainHead(c.Val); err == nil && h.State != format.ChainOpen {
			l.commits.commitBelow(l.chain(c.Key), h.Cut)
		}
	case strings.HasPrefix(c.Key, "stream/") && (c.Kind == world.RowPut || c.Kind == world.RowDel):
		id, err := keys.ParseStream(c.Key)
		if _, dead := l.commits.deletedAt[id]; err != nil || dead {
			return
		}
		if st, err := format.DecodeStream(c.Val); c.Kind == world.RowDel || err == nil && st.Deleted {
			l.commits.deletedAt[id] = l.commits.changes
		}
	}
}

// chain returns the commits of a chain.
func (m *commits) chain(way *chainChunks) *chainCommits {
	c := m.chains[way]
	if c == nil {
		c = &chainCommits{}
		m.chains[way] = c
	}
	return c
}

// commitBelow notes that all slots below end are committed.
func (m *commits) commitBelow(way *chainChunks, end uint64) {
	for c := m.chain(way); uint64(len(c.changes)) < end; {
		if n := uint64(len(c.changes)); way.slots[n] != nil {
			m.fresh = append(m.fresh, way.slots[n])
		}
		c.changes = append(c.changes, m.changes)
	}
}

// commitStanding commits the slots of an open chain that stand in every store.
func (l *Ledger) commitStanding(s *sim.Sim, way *chainChunks) {
	cr, _ := s.World.Meta.Lookup(way.constKey)
	hr, _ := s.World.Meta.Lookup(way.headKey)
	con, err := format.DecodeChainConst(cr.Val)
	head, err2 := format.DecodeChainHead(hr.Val)
	star, epoch, _, err3 := keys.ParseChain(way.constKey)
	if err != nil || err2 != nil || err3 != nil || head.State != format.ChainOpen {
		return // what comes late above a cut is not committed by it
	}
	for c := l.commits.chain(way); ; {
		slot := uint64(len(c.changes))
		for _, st := range con.Stores {
			if o := s.World.Bucket(st).Lookup(keys.Slot(star, epoch, slot)); o == nil || IsFence(o) {
				return
			}
		}
		l.commits.commitBelow(way, slot+1)
	}
}

// whyLate says that a chunk's stream was deleted before any slot with the chunk was committed,
// or returns "".
func (l *Ledger) whyLate(c *Chunk) string {
	tomb, deleted := l.commits.deletedAt[c.Stream]
	if !deleted {
		return ""
	}
	slot := "no slot of any chain"
	for _, at := range l.slots[c.Blob] {
		if when := l.commits.chain(at.chain).changes; at.slot < uint64(len(when)) && when[at.slot] < tomb {
			return ""
		}
		slot = at.key
	}
	return fmt.Sprintf("blob %d is acknowledged, and its stream's tombstone %s existed before %s was committed", c.Blob, keys.Stream(c.Stream), slot)
}
