package trials

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// condition is that of a slot in all stores of its chain.
type condition string

const (
	intact condition = "intact"
	lost   condition = "lost"
	torn   condition = "torn"
)

// settling is the chain of a dead star. Its settlement must use every proof that a slot was
// committed, wait at each harmed slot until it is back or accepted, and name each slot that it drops.
type settling struct {
	*trial
	chain     *protocol.Chain
	slots     []condition
	inFlight  uint64 // how many earlier slots were not acknowledged as each was written
	committed uint64 // see protocol.Settlement.Committed
	accepted  map[uint64]bool
}

func (t *trial) settle() {
	s := settling{trial: t, chain: t.addChain(), accepted: map[uint64]bool{}}
	t.dropRows("ref/")
	t.dropRows("trim/")
	s.inFlight = t.random.Uint64N(uint64(s.chain.Const.Pipeline))
	s.slots = make([]condition, 1+t.random.IntN(8))
	for slot := range s.slots {
		s.set(uint64(slot), pick(t, []condition{intact, intact, intact, intact, lost, lost, torn}))
	}
	proven := t.random.Uint64N(uint64(len(s.slots)+1)) * t.random.Uint64N(2)
	if proven > 0 && proven <= uint64(t.env.Dials.SettleBatch) && t.oneIn(2) {
		t.addMarker(s.chain, proven)
	} else {
		s.committed = proven
	}
	t.note(fmt.Sprintf("the slots are %v, each written beside %d earlier ones, and %d are proven", s.slots, s.inFlight, proven))
	cut := s.firstUnproven(proven)
	for range 2 * (1 + len(s.slots)) {
		if s.attempt(cut) {
			s.judgeRecords(cut)
			s.judgeLowCut(cut)
			return
		}
	}
	t.wrong("a settlement does not end")
}

func (s *settling) key(slot uint64) string { return keys.Slot(s.chain.Star, s.chain.Epoch, slot) }

func (s *settling) set(slot uint64, c condition) {
	if s.slots[slot] = c; c == lost {
		return
	}
	for _, store := range s.chain.Const.Stores {
		s.addSlotAfter(s.chain, slot, slot-min(slot, s.inFlight), store)
		if o := s.world.Bucket(store).Lookup(s.key(slot)); c == torn {
			s.world.PutObject(store, o.Key, o.Body.Flipped(o.Size()-format.TrailerSize-1), 0)
		}
	}
}

// firstUnproven returns the first slot, from one on, of which nothing shows that it was committed.
func (s *settling) firstUnproven(slot uint64) uint64 {
	for end := uint64(len(s.slots)); slot < end; slot++ {
		beyond := s.slots[min(end, slot+uint64(s.chain.Const.Pipeline)):]
		if s.chain.Const.Class == core.Express {
			beyond = beyond[:min(len(beyond), s.env.Dials.FootersAbreast)]
		}
		near := s.slots[min(end, slot+s.inFlight+1):min(end, slot+uint64(s.chain.Const.Pipeline))]
		if s.slots[slot] == lost && !slices.Contains(near, intact) && !slices.ContainsFunc(beyond, func(c condition) bool { return c != lost }) {
			break
		}
	}
	return slot
}

// attempt settles, and deals with the slot at which that stops. It reports whether it was the last.
func (s *settling) attempt(cut uint64) bool {
	c := s.chain
	if s.failed == nil {
		s.failAt = s.random.IntN(80)
	}
	s.dropRows("lease/settle/")
	m := protocol.Settlement{Committed: s.committed}
	v := s.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &s.env, c.Star, c.Epoch, false) })
	head, _ := format.DecodeChainHead(s.row(keys.ChainHead(c.Star, c.Epoch)).Val)
	var waitsAt uint64
	for waitsAt < cut && (s.slots[waitsAt] == intact || s.accepted[waitsAt]) {
		waitsAt++
	}
	switch {
	case v == core.Again:
		return false
	case head.Cut != cut || head.Checkpoint > waitsAt || m.Missing != (waitsAt < cut) || m.Missing != (v == core.Broken):
		s.wrong(fmt.Sprintf("a settlement ends %s (%s) at %s; it must cut at %d, and absorb up to %d", v, m.Why, sim.Describe(head), cut, waitsAt))
	case v == core.Done:
	case s.oneIn(3):
		s.note(fmt.Sprintf("slot %d is back", waitsAt))
		s.set(waitsAt, intact)
		return false
	default:
		s.note(fmt.Sprintf("the loss of slot %d is accepted", waitsAt))
		s.accepted[waitsAt] = true
		var accept admin.AcceptLoss
		order := admin.Loss{Star: c.Star, Epoch: c.Epoch, From: waitsAt, To: waitsAt + 1}
		s.sim.NoteInput(order)
		s.run(func(turn core.Turn) core.Verdict { return accept.Step(turn, &s.env, &order) })
		return false
	}
	return true
}

// judgeRecords holds that the record of each intact slot is in a span, or is reported as dropped, and
// that the refs leave no gap.
func (s *settling) judgeRecords(cut uint64) {
	var next uint64
	inSpan := map[uint64]bool{}
	for _, row := range s.rows("ref/") {
		ref, _ := format.DecodeRef(row.Val)
		if ref.First != next || len(ref.Spans) == 0 && (len(ref.Entries) == 0 || !ref.Entries[0].Lost) {
			s.wrong(fmt.Sprintf("%s does not continue at record %d", row.Key, next))
		}
		for _, span := range ref.Spans {
			inSpan[span.Slot] = true
		}
		next = ref.End
	}
	for i, c := range s.slots {
		slot := uint64(i)
		named := slices.ContainsFunc(s.notes, func(n core.Note) bool { return strings.HasPrefix(n.Key, s.key(slot)) })
		deleted := s.world.Bucket(s.chain.Const.Stores[0]).Lookup(s.key(slot)) == nil
		if inSpan[slot] != (c == intact && slot < cut) || c == intact && deleted && !named {
			s.wrong(fmt.Sprintf("%s is %s; absorbed: %t, deleted: %t, reported: %t", s.key(slot), c, inSpan[slot], deleted, named))
		}
	}
}

// judgeLowCut holds that the star, if it comes back, reports acknowledged slots above the cut.
func (s *settling) judgeLowCut(cut uint64) {
	s.notes = nil
	m := protocol.Settlement{Committed: uint64(len(s.slots))}
	s.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &s.env, s.chain.Star, s.chain.Epoch, false) })
	reported := slices.ContainsFunc(s.notes, func(n core.Note) bool { return n.Kind == core.NoteMissing })
	if reported != (cut < uint64(len(s.slots))) {
		s.wrong(fmt.Sprintf("a star finds its %d slots cut at %d, and reports a loss: %t", len(s.slots), cut, reported))
	}
}

// wide holds that a settlement absorbs every stream of a slot that has many, whatever request fails.
func (t *trial) wide() {
	const streams = 16
	c := t.addChain()
	t.env.Dials.SlotsAhead, t.env.Dials.StreamsPerTxn = 2, 1
	var chunks []format.Chunk
	for i := range uint64(streams) {
		id := 1<<30 + i
		t.put(keys.Stream(id), format.Stream{Bucket: "trial", Name: fmt.Sprint(i)}.Encode())
		t.put(keys.Writer(id), format.Writer{Star: c.Star, Epoch: c.Epoch}.Encode())
		chunks = append(chunks, format.Chunk{Stream: id, Count: 1, Off: int64(i), Len: 1, CRC: format.CRC([]byte("x"))})
	}
	tail, _ := format.EncodeTail(format.SlotObject, streams, chunks)
	t.world.PutObject(c.Const.Stores[0], keys.Slot(c.Star, c.Epoch, 0), world.Literal(strings.Repeat("x", streams)+tail), 0)
	t.failAt = t.random.IntN(100)
	for range 2 {
		t.dropRows("lease/settle/")
		var m protocol.Settlement
		t.run(func(turn core.Turn) core.Verdict { return m.Step(turn, &t.env, c.Star, c.Epoch, false) })
	}
	for _, chunk := range chunks {
		if checks.PlacesOf(t.world, &t.env.Stores, chunk.Stream) == nil {
			t.wrong(fmt.Sprintf("a settlement leaves out the record of stream %d", chunk.Stream))
		}
	}
}
