package explore

import (
	"cmp"
	"slices"
	"strings"

	"nova/core"
	"nova/core/law"
	"nova/sim/checks"
	"nova/sim/world"
)

// judgeStorage holds a storage to the laws that need no history, and notes its live objects.
func (x *tables) judgeStorage(r *storage) {
	before := x.follower.judge.Report().Evaluated
	if bs := x.follower.check(r.world); len(bs) > 0 {
		r.breach = &bs[0]
		if x.found == nil {
			x.found = r.breach
		}
	}
	for l, n := range x.follower.judge.Report().Evaluated {
		if l != 4 && l != 5 { // judgeChange counts these
			x.judged[l] += int64(n - before[l])
		}
	}
	for _, b := range r.world.Buckets() {
		for i := range b.Len() {
			at := core.Obj{Store: b.Name, Key: b.Object(i).Key}
			if x.follower.judge.Live(at) {
				r.liveObjects = append(r.liveObjects, at)
			}
		}
	}
	slices.SortFunc(r.liveObjects, compareObjects)
}

// judgeChange holds one change to the laws about changes: 4, 5 and 6.
func (x *tables) judgeChange(was *storage, old *history, c *world.Change, now core.Ms) {
	switch c.Kind {
	case world.RowPut, world.RowDel:
		prev, _ := was.world.Meta.Lookup(c.Key)
		next := core.Row{Version: core.Version{Key: c.Key}}
		if c.Kind == world.RowPut {
			next = core.Row{Version: core.Version{Key: c.Key, Rev: c.Rev}, Val: c.Val}
		}
		if bs := law.Monotone(prev, next); len(bs) > 0 {
			x.reportBreach(bs[0].Law, "%s", bs[0].Text())
		}
		x.judged[5]++
		if why := checks.PrematureDecommission(&was.world.Meta, c); why != "" {
			x.reportBreach(law.Drains, "%s", why)
		}
	case world.ObjectDel:
		x.judged[4]++
		object := core.Obj{Store: c.Store, Key: c.Key}
		refs, named := old.refsTo(was, object)
		if !named {
			return
		}
		if bs := refs.JudgeDeletion(object, now, x.world.Dials.ReadGrace, x.world.clockSpread()); len(bs) > 0 {
			x.reportBreach(4, "%s", bs[0].Text())
		}
	case world.ObjectPut:
		x.judged[6]++
	}
}

// judgeRest holds a storage to law 8, once nothing moves any more.
func (x *tables) judgeRest(n uint32) {
	r := x.storages.values[x.histories.values[n].storage]
	if !r.restJudged {
		r.restJudged = true
		for _, b := range law.JudgeAtRest(checks.Snapshot(r.world), &x.world.Dials) {
			if !x.world.isAllowedToRemain(b.Key) {
				r.restBreach = &b
				break
			}
		}
	}
	x.judged[8]++
	if r.restBreach != nil && x.found == nil {
		x.found = r.restBreach
	}
}

// clockSpread returns how far the clocks of any two actors are apart at most.
func (w *SmallWorld) clockSpread() core.Ms {
	var c law.Clocks
	for i := range w.Actors {
		c.AddProcess(w.Actors[i].Skew, &w.Dials)
	}
	return c.Spread()
}

// follower holds many worlds to the laws with a single judge. The judge is told how each
// world differs from the one before, and judges only what the difference can affect: a
// search meets thousands of worlds that are much alike.
type follower struct {
	judge *law.Judge
	world *world.World // the last one that was judged
}

func newFollower(w *SmallWorld) *follower {
	f := &follower{}
	f.judge = law.NewJudge(&w.Dials, &w.Stores, func(o core.Obj, off, n int64) (uint32, bool) { return f.world.Checksum(o, off, n) })
	for _, a := range w.acks {
		f.judge.Apply(law.Change{Kind: law.Acknowledged, Ack: a})
	}
	f.world = world.New(w.initial.Limits, w.initial.Dialect, bucketsOf(w.initial)...)
	return f
}

func bucketsOf(w *world.World) (names []core.Store) {
	for _, b := range w.Buckets() {
		names = append(names, b.Name)
	}
	return names
}

// check returns the breaches of a world. The world must not change afterwards.
func (f *follower) check(w *world.World) []law.Breach {
	was := f.world
	f.world = w
	f.updateRows(&was.Meta, &w.Meta)
	for i, b := range w.Buckets() {
		f.updateObjects(was.Buckets()[i], b)
		f.updateUploads(was.Buckets()[i], b)
	}
	// The first check also reports breaches of the difference between the two worlds. No
	// machine has made this difference, so only the second check counts.
	f.judge.Check()
	return f.judge.Check()
}

func (f *follower) apply(c world.Change) { f.judge.Apply(checks.LawChange(&c)) }

// mergeSorted calls f for each pair of equal elements in two sorted lists of lengths n and
// m. An element that only one list has comes with the index -1 for the other.
func mergeSorted(n, m int, compare func(i, k int) int, f func(i, k int)) {
	i, k := 0, 0
	for i < n || k < m {
		c := 0
		switch {
		case i == n:
			c = 1
		case k == m:
			c = -1
		default:
			c = compare(i, k)
		}
		switch {
		case c < 0:
			f(i, -1)
			i++
		case c > 0:
			f(-1, k)
			k++
		default:
			f(i, k)
			i, k = i+1, k+1
		}
	}
}

func (f *follower) updateRows(was, is *world.Meta) {
	mergeSorted(was.Len(), is.Len(), func(i, k int) int { return strings.Compare(was.Row(i).Key, is.Row(k).Key) }, func(i, k int) {
		switch {
		case k < 0:
			f.apply(world.Change{Kind: world.RowDel, Key: was.Row(i).Key})
		case i < 0 || was.Row(i) != is.Row(k):
			r := is.Row(k)
			f.apply(world.Change{Kind: world.RowPut, Key: r.Key, Rev: r.Rev, Val: r.Val})
		}
	})
}

func (f *follower) updateObjects(was, is *world.Bucket) {
	mergeSorted(was.Len(), is.Len(), func(i, k int) int { return strings.Compare(was.Object(i).Key, is.Object(k).Key) }, func(i, k int) {
		if i >= 0 && k >= 0 {
			if a, b := was.Object(i), is.Object(k); a == b || a.Body.Equal(&b.Body) {
				return
			}
		}
		if i >= 0 {
			f.apply(world.Change{Kind: world.ObjectDel, Store: is.Name, Key: was.Object(i).Key})
		}
		if k >= 0 {
			f.apply(world.Change{Kind: world.ObjectPut, Store: is.Name, Key: is.Object(k).Key, Object: is.Object(k)})
		}
	})
}

func (f *follower) updateUploads(was, is *world.Bucket) {
	a, b := was.Uploads(), is.Uploads()
	mergeSorted(len(a), len(b), func(i, k int) int {
		return cmp.Or(strings.Compare(a[i].Key, b[k].Key), strings.Compare(a[i].ID, b[k].ID))
	}, func(i, k int) {
		switch {
		case k < 0:
			f.apply(world.Change{Kind: world.UploadGone, Store: is.Name, Key: a[i].Key, Upload: a[i]})
		case i < 0:
			f.apply(world.Change{Kind: world.UploadPut, Store: is.Name, Key: b[k].Key, Upload: b[k]})
		}
	})
}
