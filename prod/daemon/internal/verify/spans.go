package verify

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
)

// spanRefs is refs that name slots, each after the descriptor and the watermark of its stream.
type spanRefs struct {
	rows        []core.Row
	bytes       int64
	first, last string // keys of the slots
}

// groupBySlots divides the guests of chains into groups of about a size, ascending by their slots. No
// two groups share a slot. A ref lies within one batch, so a group exceeds the size by at most that.
func groupBySlots(guests []core.Row, size int64) []spanRefs {
	var refs []spanRefs
	begin := 0
	for i, row := range guests {
		if ref, err := format.DecodeRef(row.Val); err == nil && strings.HasPrefix(row.Key, "ref/") {
			bySlot := func(a, b format.Span) int { return cmp.Compare(a.Slot, b.Slot) }
			refs = append(refs, spanRefs{
				rows: guests[begin : i+1], bytes: int64(len(row.Key) + len(row.Val)),
				first: keys.Slot(ref.Star, ref.Epoch, slices.MinFunc(ref.Spans, bySlot).Slot),
				last:  keys.Slot(ref.Star, ref.Epoch, slices.MaxFunc(ref.Spans, bySlot).Slot),
			})
			begin = i + 1
		}
	}
	slices.SortFunc(refs, func(a, b spanRefs) int { return strings.Compare(a.first, b.first) })
	groups := make([]spanRefs, 1)
	for _, ref := range refs {
		if g := groups[len(groups)-1]; g.bytes >= size && ref.first > g.last {
			groups = append(groups, spanRefs{})
		}
		g := &groups[len(groups)-1]
		g.rows, g.bytes, g.last = append(g.rows, ref.rows...), g.bytes+ref.bytes, max(g.last, ref.last)
	}
	return groups
}

// judgeSpans checks that the slots of some chains have what refs claim. A chain may have millions of
// chunks, so it takes some slots at a time. It leaves the slots that exist, without their footers.
func (l *look) judgeSpans(chains *law.Snapshot, guests []core.Row) error {
	left := chains.Objects
	slices.SortFunc(left, func(a, b law.Object) int { return strings.Compare(a.Key, b.Key) })
	chains.Objects = nil
	groups := groupBySlots(guests, cmp.Or(l.c.Together, judgedTogether()))
	for i, group := range groups {
		n := sort.Search(len(left), func(k int) bool { return left[k].Key > group.last && i+1 < len(groups) })
		some := law.Snapshot{Rows: chains.Rows, Objects: slices.Clone(left[:n])}
		left = left[n:]
		if err := l.c.readTails(l.ctx, &some); err != nil {
			return err
		}
		j, breaches := l.judge(&some, law.Chains, group.rows)
		l.evaluated[law.Bytes] += j.Report().Evaluated[law.Bytes]
		l.found.add(slices.DeleteFunc(breaches, func(b law.Breach) bool { return b.Law != law.Bytes }))
		for _, slot := range some.Objects {
			slot.Tail = ""
			chains.Objects = append(chains.Objects, slot)
		}
	}
	return nil
}
