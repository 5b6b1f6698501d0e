package verify

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/sizes"
)

// A chain may have hundreds of thousands of slots, which millions of spans name. So its rows are judged
// first, and then some slots at a time, each with its spans and with the rows that bear on it.

// slotFooter is the length that is assumed for a slot's footer, each time that the slot is listed.
const slotFooter = 32 << 10

// slotRange is consecutive slots of a chain, which share a part of the spill.
type slotRange struct {
	chainID
	index uint64
}

// partOfSlot returns the part of the spill for a slot and its spans.
func (l *look) partOfSlot(o owner) int {
	r := slotRange{o.chain, o.unit / sizes.Limit[uint64](256, 4)}
	part, ok := l.slotRanges[r]
	if !ok {
		r.star, part = strings.Clone(r.star), l.parts.addPart() // The name may share its memory with a page of rows.
		l.slotRanges[r] = part
	}
	return part
}

// slotParts returns the parts of the spill for the slots of the parts [from, to), in the order of the slots.
func (l *look) slotParts(from, to int) (parts []int) {
	ranges := slices.DeleteFunc(slices.Collect(maps.Keys(l.slotRanges)), func(r slotRange) bool {
		part := ownerInChain(r.star, r.epoch, 0).part()
		return part < from || part >= to
	})
	slices.SortFunc(ranges, func(a, b slotRange) int {
		return cmp.Or(strings.Compare(a.star, b.star), cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.index, b.index))
	})
	for _, r := range ranges {
		parts = append(parts, l.slotRanges[r])
	}
	return parts
}

// addSpans puts each live span of a row beside its slot.
func (l *look) addSpans(row core.Version, ref format.Ref) error {
	spans := ref.Spans
	for i, span := range spans {
		if span.Chunk.End() <= l.stream.watermark {
			continue
		}
		ref.First, ref.End, ref.Spans = span.Chunk.First, span.Chunk.End(), spans[i:i+1]
		f := finding{kind: findingSpan, row: core.Row{Version: row, Val: ref.Encode()}}
		if err := l.put(ownerInChain(ref.Star, ref.Epoch, span.Slot), &f); err != nil {
			return err
		}
	}
	return nil
}

// chainRow is a row of a chain, and the slots [first, last] on whose verdict it can bear.
type chainRow struct {
	core.Row
	first, last uint64
}

// chainRows has the rows of some chains, without those that bear on no slot.
type chainRows map[chainID][]chainRow

// indexChains takes rows in the order of their keys. A batch marker bears on the slots that it names, and
// the earliest batch of a chain watches all later slots too. The other rows bear on all slots.
func indexChains(rows []core.Row) chainRows {
	chains, earliest := chainRows{}, map[chainID]chainRow{}
	for _, row := range rows {
		o, _ := ownerOfRow(row)
		due, parked, err := parseMarker(row.Key)
		switch {
		case err != nil || due.Queue != keys.Denorm:
			chains[o.chain] = append(chains[o.chain], chainRow{row, 0, math.MaxUint64})
			continue
		case due.Sched && !parked:
			continue
		}
		onward := chainRow{row, due.Slot, math.MaxUint64}
		if known, ok := earliest[o.chain]; !ok || due.Slot < known.first {
			earliest[o.chain] = onward
		}
		switch marker, damaged := format.DecodeBatchMarker(row.Val); {
		case parked:
		case damaged != nil:
			chains[o.chain] = append(chains[o.chain], onward)
		default:
			chains[o.chain] = append(chains[o.chain], chainRow{row, marker.Slots[0].Slot, marker.End() - 1})
		}
	}
	for id, row := range earliest {
		chains[id] = append(chains[id], row)
	}
	return chains
}

// bearingOn returns the rows that bear on a group, in which the slots of each chain are together and ascend.
func (c chainRows) bearingOn(slots []owner) (rows []core.Row) {
	first := 0
	for i, o := range slots {
		if i+1 < len(slots) && slots[i+1].chain == o.chain {
			continue
		}
		for _, row := range c[o.chain] {
			if row.first <= o.unit && slots[first].unit <= row.last {
				rows = append(rows, row.Row)
			}
		}
		first = i + 1
	}
	slices.SortFunc(rows, func(a, b core.Row) int { return strings.Compare(a.Key, b.Key) })
	return slices.Compact(rows)
}

// judgeChains judges the rows of some chains, and then their slots.
func (l *look) judgeChains(parts, slotParts []int) error {
	findings, err := l.parts.take(parts...)
	if err != nil {
		return err
	}
	s := snapshotOf(findings)
	l.addVerdict(l.judge(&s, law.Chains, nil))
	chains := indexChains(s.Rows)
	return l.eachGroup(slotParts, l.c.judgedTogether(), func(group []*finding) error { return l.judgeSlots(chains, group) })
}

// span is one live span of a row, as a row of its own.
type span struct {
	core.Row
	stream uint64
	origin string // the key of the row that has it
}

// judgeSlots judges some slots, and the spans that name them. The rows of their chains are judged already, and
// are incomplete here. So it leaves out what a judge finds and counts in those rows alone.
func (l *look) judgeSlots(chains chainRows, group []*finding) error {
	var slots []owner
	var spans []span
	for _, f := range group {
		if f.kind == findingObject {
			slots = append(slots, ownerOfObject(f.object.Key))
		} else if ref, err := format.DecodeRef(f.row.Val); err == nil {
			id, row := ref.Spans[0].Chunk.Stream, f.row
			row.Key = keys.Ref(id, ref.End-1)
			slots, spans = append(slots, ownerInChain(ref.Star, ref.Epoch, f.unit)), append(spans, span{row, id, f.row.Key})
		}
	}
	s := snapshotOf(group)
	if err := l.readObjects(&s); err != nil {
		return err
	}
	s.Rows = chains.bearingOn(slots)
	known, ofRows := l.judge(&law.Snapshot{Rows: s.Rows}, law.Chains, nil)
	counted := known.Report().Evaluated
	for more := true; more; more = len(spans) > 0 {
		var guests []core.Row
		var origins map[string]string
		guests, origins, spans = guestsOf(spans)
		j, breaches := l.judge(&s, law.Chains, guests)
		breaches = slices.DeleteFunc(breaches, func(b law.Breach) bool { return slices.Contains(ofRows, b) })
		for i, b := range breaches {
			breaches[i].Key = cmp.Or(origins[b.Key], b.Key)
		}
		l.found.add(breaches)
		evaluated := j.Report().Evaluated
		for n := range evaluated {
			l.evaluated[n] += evaluated[n] - counted[n]
		}
		counted = evaluated
		counted[law.Bytes] = 0 // A further judge has the same slots, and other spans.
	}
	return nil
}

// liveDescriptor is given to a judge for the stream of each span, since only live spans are put beside slots.
var liveDescriptor = format.Stream{Bucket: "live", Name: "live"}.Encode()

// guestsOf returns the rows by which a judge takes some spans, and the origin of each by its key. Rows that
// overlap can have spans with one key. It returns the later ones for another judge.
func guestsOf(spans []span) (guests []core.Row, origins map[string]string, left []span) {
	origins = make(map[string]string, len(spans))
	described := map[uint64]bool{}
	for _, s := range spans {
		if origins[s.Key] != "" {
			left = append(left, s)
			continue
		}
		if !described[s.stream] {
			described[s.stream] = true
			guests = append(guests, core.Row{Version: core.Version{Key: keys.Stream(s.stream), Rev: s.Rev}, Val: liveDescriptor})
		}
		guests, origins[s.Key] = append(guests, s.Row), s.origin
	}
	return guests, origins, left
}
