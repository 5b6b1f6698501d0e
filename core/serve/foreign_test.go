package serve

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
)

// slotOfAnother is a whole slot as another cluster writes it, whose star has the
// same name: one record of a stream that has the same number.
func slotOfAnother(stream, first uint64, now core.Ms) string {
	body := fmt.Sprintf("record %d of another cluster", first)
	tail, _ := format.EncodeTail(format.SlotObject, int64(len(body)), []format.Chunk{{
		Stream: stream, First: first, Count: 1, CRC: format.CRC([]byte(body)), Len: int64(len(body)),
		Oldest: now, Newest: now,
	}})
	return body + tail
}

// A star finds another cluster's slot at the key of one of its own. What it sent
// for that slot is in no object, so it must not be acknowledged; what came before
// it is, and of what came after it nobody can say.
//
// Spec F15: A star acknowledges only what it wrote itself, whatever stands below the cut
// Spec C11.
func TestAnothersSlotIsNotAcknowledged(t *testing.T) {
	for _, at := range []struct {
		name    string
		stores  []core.Store
		foreign core.Store
		silent  bool // that store gives the star's PUTs no answer
	}{
		{"one store", []core.Store{"a"}, "a", false},
		{"the first of two", []core.Store{"a", "b"}, "a", false},
		{"the second of two", []core.Store{"a", "b"}, "b", false},
		{"a store that answers late", []core.Store{"a"}, "a", true},
		{"the first of two, late", []core.Store{"a", "b"}, "a", true},
	} {
		for slot := range uint64(3) {
			t.Run(fmt.Sprintf("%s, slot %d", at.name, slot), func(t *testing.T) {
				w := newWorld(t, slot, at.stores...)
				c := newClient(w)
				p := w.star("p1", "s1")
				x := w.create("x")
				c.mustOpen(p, x)
				// Appends 3, 6 and so on have one record, as the other's slot: the numbers fit.
				next := uint64(0)
				for range slot {
					c.ids += 2 - c.ids%3
					a := c.await(p, c.append(p, x))
					next = a.Acks[0].First + 1
				}
				w.PutObject(core.Obj{Store: at.foreign, Key: keys.Slot("s1", 1, slot)}, slotOfAnother(x, next, w.Now))
				puts := 0
				w.Fault = func(_ *proc, op *core.Op) machinetest.Fault {
					if at.silent && op.Kind == core.KCreate && op.Store == at.foreign && puts < putTries {
						puts++
						return machinetest.Dropped
					}
					return machinetest.NoFault
				}
				c.ids += 2 - c.ids%3
				taken := c.append(p, x)
				c.append(p, x) // These may be sent for the slots behind it, or for a later epoch.
				last := c.append(p, x)
				if a := c.await(p, taken); a.Outcome != Failed || a.Reason != Undecided {
					t.Errorf("the append whose slot is another's: %+v", a)
				}
				c.await(p, last)
				// The star serves on, and every acknowledgement is borne out.
				if a := c.await(p, c.append(p, x)); a.Outcome != Acked {
					t.Errorf("the next append: %+v", a)
				}
				c.await(p, c.close(p))
				c.hear()
				if len(c.acked) < int(slot)+1 {
					t.Errorf("%d appends were acknowledged", len(c.acked))
				}
				for _, a := range c.acked {
					if !w.names(x, a) {
						t.Errorf("acknowledged %q as record %d, where other bytes stand", a.bytes, a.first)
					}
				}
			})
		}
	}
}

// names reports whether a row of the stream says that these bytes stand where they
// were acknowledged.
func (w *world) names(stream uint64, a ackedChunk) bool {
	for _, k := range w.Keys(fmt.Sprintf("ref/%016x/", stream)) {
		row, _ := format.DecodeRef(w.Row(k).Val)
		for _, s := range row.Spans {
			if s.Chunk.First == a.first {
				return s.Chunk.CRC == format.CRC([]byte(a.bytes))
			}
		}
	}
	return false
}
