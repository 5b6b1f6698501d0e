package restores

import (
	"math/rand/v2"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim/checks"
	"nova/sim/world"
)

// A restore to a time goes by the dates of records, and reports dates that contradict each other. In production,
// a wrong clock or a long queue of appends gives such dates. Clients of the simulator also date records back, to make
// work for retention.

// datedSlot is a replica of a slot, with the time of its newest record.
type datedSlot struct {
	*world.Object
	store  core.Store
	chain  string // the prefix of its chain's slots
	chunks []format.Chunk
	date   core.Ms
}

// datedSlots returns the intact replicas of all slots, those of each store and chain in order.
func datedSlots(w *world.World) (slots []datedSlot) {
	for _, bucket := range w.Buckets() {
		for i := range bucket.Len() {
			o := bucket.Object(i)
			star, epoch, _, err := keys.ParseSlot(o.Key)
			if err != nil || checks.IsFence(o) {
				continue
			}
			slot := datedSlot{Object: o, store: bucket.Name, chain: keys.ChainPrefix(star, epoch), chunks: checks.FooterOf(o).Chunks()}
			for _, chunk := range slot.chunks {
				slot.date = max(slot.date, chunk.Newest)
			}
			slots = append(slots, slot)
		}
	}
	return slots
}

// holds reports whether a slot has a chunk.
func (s *datedSlot) holds(a *checks.Chunk) bool { return isInAny([]*world.Object{s.Object}, a) }

// judgeLosses holds that a restore of intact buckets to a time reports only what their dates show.
func (c *Cluster) judgeLosses(w *world.World, p *past, report *restore.Report, when string) {
	slots := datedSlots(w)
	for _, l := range report.OfSlots {
		if !c.isMisdated(slots, keys.Slot(l.Star, l.Epoch, l.Slot)) {
			c.BreakLaw(law.Acked, "%s reports a loss that no date explains: %s", when, l.What)
		}
	}
	for _, l := range report.OfStreams {
		row, _ := w.Meta.Lookup(keys.Name(l.Basin, l.Stream))
		if name, err := format.DecodeName(row.Val); err != nil || !c.goesBackOver(slots, name.ID, p.until) {
			c.BreakLaw(law.Acked, "%s reports a loss that no date explains: %s", when, l.What)
		}
	}
	predated := 0 // streams with a record that is dated before their creation
	for i, s := range c.streams {
		isOld := func(x format.Chunk) bool { return x.Stream == s.id && x.Newest < p.until-c.Dials.Skew }
		_, exists := w.Meta.Lookup(keys.Stream(s.id))
		isNew := !exists && (i >= len(p.before) || p.before[i].name == "")
		if isNew && slices.ContainsFunc(slots, func(x datedSlot) bool { return slices.ContainsFunc(x.chunks, isOld) }) {
			predated++
		}
	}
	if len(report.Losses) > len(report.OfSlots)+len(report.OfStreams)+predated {
		c.BreakLaw(law.Acked, "%s reports a loss that no date explains, among %q", when, report.Losses)
	}
}

// isMisdated reports whether a slot is dated over a skew after a later slot of its chain, or after the time at
// which it landed. The chain's cut may show the latter.
func (c *Cluster) isMisdated(slots []datedSlot, key string) bool {
	i := slices.IndexFunc(slots, func(s datedSlot) bool { return s.Key == key })
	if i < 0 {
		return false
	}
	earliest := slots[i].date - c.Dials.Skew
	return slices.ContainsFunc(slots, func(s datedSlot) bool {
		hasLandedEarlier := s.Key == key && s.Born+c.Clocks().Least() < earliest
		return hasLandedEarlier || (s.chain == slots[i].chain && s.Key > key && s.date < earliest)
	})
}

// goesBackOver reports whether a stream has a record from before a time behind one that is later, by its own
// date or by that of its slot or an earlier slot of the chain.
func (c *Cluster) goesBackOver(slots []datedSlot, stream uint64, until core.Ms) bool {
	var early, late []uint64
	for _, slot := range slots {
		isLate := func(s datedSlot) bool {
			return s.chain == slot.chain && s.Key <= slot.Key && s.date > until+c.Dials.Skew
		}
		for _, chunk := range slot.chunks {
			switch {
			case chunk.Stream != stream:
			case chunk.Newest > until || slices.ContainsFunc(slots, isLate):
				late = append(late, chunk.First)
			default:
				early = append(early, chunk.First)
			}
		}
	}
	return early != nil && late != nil && slices.Min(late) < slices.Max(early)
}

// tryClockAhead dates a few slots ahead that were written after a backup, as a star does whose clock is wrong for
// a while. An acknowledged slot with a right date follows them, so a restore has their records or reports the chain.
func (c *Cluster) tryClockAhead(w *world.World, p *past, order *restore.Order, from keys.Backup) {
	random := rand.New(rand.NewPCG(uint64(c.Now()), uint64(c.Count.Effects)))
	date := [...]core.Ms{p.until + c.Dials.Skew, c.Now() + 4*c.Dials.Skew, c.Now() + 3_600_000}[random.IntN(3)]
	slots, acked, count := datedSlots(w), c.ackedChunks(), 1+random.Uint64N(8)/2
	after := func(s datedSlot) string {
		star, epoch, number, _ := keys.ParseSlot(s.Key) // datedSlots has parsed it.
		return keys.Slot(star, epoch, number+count)
	}
	isNoticed := func(end string) bool {
		return slices.ContainsFunc(slots, func(s datedSlot) bool {
			return s.Key == end && s.date < date-c.Dials.Skew && slices.ContainsFunc(acked, s.holds)
		})
	}
	recent := slices.DeleteFunc(slices.Clone(slots), func(s datedSlot) bool {
		return s.Born < from.Began || !slices.ContainsFunc(p.acked, s.holds) || !isNoticed(after(s))
	})
	if len(recent) == 0 {
		return
	}
	first := recent[random.IntN(len(recent))]
	end := after(first)
	for _, s := range slots {
		if s.Key >= first.Key && s.Key < end {
			w.PutObject(s.store, s.Key, s.redated(date), s.Born)
		}
	}
	when := "a restore to a time, after a clock was ahead from " + first.Key + " on,"
	report, v := c.restoreAlone(w, order)
	isLacking := func(a *checks.Chunk) bool {
		live, _ := checks.StreamState(&w.Meta, a.Stream)
		return live && a.First >= writerOf(&w.Meta, a.Stream).End
	}
	isRedated := func(l restore.SlotLoss) bool { // The backup may have absorbed the first of them.
		key := keys.Slot(l.Star, l.Epoch, l.Slot)
		return key >= first.Key && key < end
	}
	switch i := slices.IndexFunc(p.acked, isLacking); {
	case v != core.Done:
		c.BreakLaw(law.Acked, "%s fails while %s: %s", when, report.Phase, report.Why)
	case i < 0:
	case slices.ContainsFunc(report.OfSlots, isRedated):
		c.Count.Restores.ClockAhead++
	default:
		c.BreakLaw(law.Acked, "%s lacks record %d of stream %d, and reports none of those slots", when, p.acked[i].First, p.acked[i].Stream)
	}
}

// redated returns the slot's bytes with another time for all its records.
func (s *datedSlot) redated(date core.Ms) world.Body {
	chunks, size := slices.Clone(s.chunks), int64(0)
	for i := range chunks {
		chunks[i].Oldest, chunks[i].Newest = date, date
		size = max(size, chunks[i].Off+chunks[i].Len)
	}
	footer := checks.FooterOf(s.Object)
	tail, _ := format.EncodeSlotTail(size, chunks, footer.Links(), footer.Busy(), footer.Commands()...)
	return world.Join(s.Body.Slice(0, size), world.Literal(tail))
}
