package guard

import (
	"math"
	"slices"
	"sort"
)

// endless is above every record and slot.
const endless = uint64(math.MaxUint64)

// ranges is a set of records or slots. Its ranges ascend and do not touch.
type ranges []interval

// interval is the numbers [from, end).
type interval struct{ from, end uint64 }

// after returns the index of the first range that ends above n.
func (rs ranges) after(n uint64) int {
	return sort.Search(len(rs), func(i int) bool { return rs[i].end > n })
}

func (rs *ranges) add(from, end uint64) {
	if from >= end {
		return
	}
	i := rs.after(max(from, 1) - 1)
	k := i
	for ; k < len(*rs) && (*rs)[k].from <= end; k++ {
		from, end = min(from, (*rs)[k].from), max(end, (*rs)[k].end)
	}
	*rs = slices.Replace(*rs, i, k, interval{from, end})
}

func (rs *ranges) remove(from, end uint64) {
	if !rs.meet(from, end) {
		return
	}
	i := rs.after(from)
	k := i
	for k < len(*rs) && (*rs)[k].from < end {
		k++
	}
	first, last := (*rs)[i], (*rs)[k-1]
	*rs = slices.Delete(*rs, i, k)
	rs.add(first.from, from)
	rs.add(end, last.end)
}

// cover reports whether the set has all of [from, end).
func (rs ranges) cover(from, end uint64) bool {
	i := rs.after(from)
	return from >= end || i < len(rs) && rs[i].from <= from && end <= rs[i].end
}

// meet reports whether the set has any of [from, end).
func (rs ranges) meet(from, end uint64) bool {
	i := rs.after(from)
	return from < end && i < len(rs) && rs[i].from < end
}

func (rs ranges) has(n uint64) bool { return rs.meet(n, n+1) }

// set sets an element of a map, and makes the map if necessary.
func set[K comparable, V any](m *map[K]V, k K, v V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[k] = v
}
