package core

import "slices"

// MaxGroup is the most machines that one group can run.
const MaxGroup = 1 << 16

// Group runs n machines of one kind, a few at a time, started in the order of their
// indices. A clone of a Group must copy live, which changes in place.
type Group[M any] struct {
	next int       // index of the next machine to start
	done bool      // all n are finished
	live []Lane[M] // the running machines, sorted by index
}

// Lane is one running machine of a group, and its index.
type Lane[M any] struct {
	Index   int
	Machine M
}

// Run steps the machine that the turn's event is for, then starts new ones until width
// machines run. It returns true once all n are finished, and goes on doing so until
// the group is set to its zero value: groups can be stepped side by side.
func (g *Group[M]) Run(t Turn, n, width int, step func(i int, m *M, t Turn) bool) bool {
	if g.done {
		return true
	}
	if n > MaxGroup || width < 1 {
		panic("core: group out of bounds")
	}
	if s, ok := t.Addressed(); ok {
		if k := g.lane(int(s)); k >= 0 && step(int(s), &g.live[k].Machine, t.Branch(s)) {
			g.drop(k)
		}
	}
	for g.next < n && len(g.live) < width {
		i := g.next
		g.next++
		g.live = append(g.live, Lane[M]{Index: i})
		if k := len(g.live) - 1; step(i, &g.live[k].Machine, t.Branch(Branch(i))) {
			g.drop(k)
		}
	}
	if g.next >= n && len(g.live) == 0 {
		*g = Group[M]{done: true}
		return true
	}
	return false
}

// Idle reports whether nothing of the group is in flight.
func (g *Group[M]) Idle() bool { return len(g.live) == 0 }

func (g *Group[M]) lane(i int) int {
	lo, hi := 0, len(g.live)
	for lo < hi {
		if h := int(uint(lo+hi) >> 1); g.live[h].Index < i {
			lo = h + 1
		} else {
			hi = h
		}
	}
	if lo < len(g.live) && g.live[lo].Index == i {
		return lo
	}
	return -1
}

func (g *Group[M]) drop(k int) {
	copy(g.live[k:], g.live[k+1:])
	var zero Lane[M]
	g.live[len(g.live)-1] = zero
	g.live = g.live[:len(g.live)-1]
}

// Results holds one value for each index of a group, whatever the order of arrival. A
// clone of a Results must copy its slice, which changes in place.
type Results[T any] struct{ own []T }

// Make drops all values and makes room for n new ones.
func (r *Results[T]) Make(n int) { r.own = make([]T, n) }

// Set stores value i.
func (r *Results[T]) Set(i int, v T) { r.own[i] = v }

// Insert stores a new value before value i, which moves up, as all after it do.
func (r *Results[T]) Insert(i int, v T) { r.own = slices.Insert(r.own, i, v) }

// GrowIfFull makes room for n further values if there is none for one. Insert would double the room.
func (r *Results[T]) GrowIfFull(n int) {
	if len(r.own) == cap(r.own) {
		r.own = append(make([]T, 0, len(r.own)+n), r.own...)
	}
}

// Delete drops value i. All after it move down.
func (r *Results[T]) Delete(i int) { r.own = slices.Delete(r.own, i, i+1) }

// DeleteFirst drops the first n values.
func (r *Results[T]) DeleteFirst(n int) { r.own = slices.Delete(r.own, 0, n) }

// At returns a pointer to value i, to read it or to change it in place.
func (r *Results[T]) At(i int) *T { return &r.own[i] }

// Len is the number of values.
func (r *Results[T]) Len() int { return len(r.own) }

// All returns the values. The caller must neither keep nor change the slice.
func (r *Results[T]) All() []T { return r.own }
