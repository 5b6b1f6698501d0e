package host

import (
	"maps"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// misplacement is a stream on an open chain of a star of another class. Its next use ends that chain, which
// interrupts the star's other streams. So the fault classChanged lasts until then.
type misplacement struct {
	on     chain
	record *injection
}

// noteMisplaced takes a row that is written.
func (l *ledger) noteMisplaced(c *world.Change) {
	if l.misplaced == nil {
		return
	}
	if id, err := keys.ParseStream(c.Key); err == nil {
		l.place(id)
	} else if id, err := keys.ParseWriter(c.Key); err == nil {
		l.place(id)
	} else if star, epoch, part, err := keys.ParseChain(c.Key); err == nil && part == keys.PartHead {
		for id, m := range maps.Clone(l.misplaced) {
			if m.on == (chain{star, epoch}) {
				l.place(id)
			}
		}
	}
}

// place begins or ends the misplacement of a stream, as its rows say now.
func (l *ledger) place(id uint64) {
	meta := &l.s.world.Meta
	row, _ := meta.Lookup(keys.Writer(id))
	writer, _ := format.DecodeWriter(row.Val) // Without a row no star leads it.
	row, _ = meta.Lookup(keys.ChainHead(writer.Star, writer.Epoch))
	head, _ := format.DecodeChainHead(row.Val)
	if old, was := l.misplaced[id]; was {
		l.faults.end(old.record)
		delete(l.misplaced, id)
	}
	if head.State == format.ChainOpen && l.lives(id) && !strings.HasSuffix(writer.Star, l.descriptor(id).Class.String()) {
		record := l.faults.add(&injection{fault: classChanged, touched: keys.Stream(id), seenByAll: true, handedBy: writer.Star})
		l.misplaced[id] = misplacement{chain{writer.Star, writer.Epoch}, record}
	}
}
