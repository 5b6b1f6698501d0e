package scrub

import (
	"slices"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/restore"
)

// lookupsAtOnce is for how many objects one step of a strayWalk looks up the ref.
const lookupsAtOnce = 32

// strayWalk lists the settled objects in the home, and looks up the ref of each. A stray is an object without
// one. Most strays are being written or deleted, so a watcherSearch judges those of each page. The position is
// the last key that was listed.
type strayWalk struct {
	step     strayStep
	calls    fanout.Calls
	page     batch          // what the listing adds up to
	names    []keys.Settled // of the page, whose refs are yet to be looked up; immutable
	strays   []string       // ascending; immutable
	watchers watcherSearch
}

type strayStep uint8

const (
	strayList strayStep = iota
	strayFindRefs
	strayFindWatchers
)

func (w *strayWalk) next(t core.Turn, e *core.Env, position string) (*batch, core.Verdict) {
	home := e.Stores.ByClass[core.Standard][:1:1]
	for {
		switch core.AtStep(&t, w.step) {
		case strayList:
			page, v := w.calls.One(t, func() core.Op { return core.List(home[0], admin.SettledPrefix, position, e.Dials.Limit(listPage)) })
			if v != core.Done {
				return nil, v
			}
			w.takePage(page, position)
		case strayFindRefs:
			n := min(len(w.names), lookupsAtOnce)
			refs, v := w.calls.All(t, n, func(i int) core.Op { return scanRefOf(&w.names[i]) })
			if v != core.Done {
				return nil, v
			}
			for i := range refs {
				if !mayName(refs[i].Rows, &w.names[i]) {
					w.strays = append(slices.Clip(w.strays), w.names[i].Key())
				}
			}
			w.names = w.names[n:]
			if len(w.names) > 0 {
				return nil, v
			}
			w.step = strayFindWatchers
		case strayFindWatchers:
			unwatched, v := w.watchers.run(t, e, w.strays)
			if v != core.Done {
				return nil, v
			}
			found := w.page
			for _, key := range unwatched {
				found.unwatched = append(found.unwatched, format.Finding{Kind: format.Unwatched, Object: key, Stores: home})
			}
			*w = strayWalk{}
			return &found, v
		}
	}
}

// takePage keeps the settled objects of a listing. Other files are not Nova's, and nova verify reports them.
func (w *strayWalk) takePage(page *core.Reply, position string) {
	var names []keys.Settled
	for _, item := range page.Items {
		position = item.Key
		if name, err := keys.ParseSettled(item.Key); err == nil && name.HasInc {
			names = append(names, name)
		}
	}
	w.names, w.page, w.step = names, batch{objects: int64(len(names)), position: position, last: !page.More}, strayFindRefs
}

// mayName reports whether the first of some refs watches an object. One that does not decode may.
func mayName(refs []core.Row, name *keys.Settled) bool {
	entry, err := liveEntry(refs, name)
	return entry != nil || err != nil
}

// watcherSearch finds the settled objects that nothing watches, among some that existed before it began.
//
// A watcher moves from row to row, in either direction, so the search reads all rows at one revision. Then it
// asks the store. An object that existed before and after that revision also existed at it, and needed a
// watcher there.
type watcherSearch struct {
	step     searchStep
	calls    fanout.Calls
	revision core.Version
	ranges   []rowRange // that are yet to be read; immutable
	from     string     // of the next page of the first range; "": its beginning
	watched  core.Results[bool]
}

// rowRange is rows that may watch the object with an index, or any object.
type rowRange struct {
	from, end string
	object    int
}

const anyObject = -1

type searchStep uint8

const (
	searchReadRevision searchStep = iota
	searchReadRows
	searchFindObjects
)

// run judges some objects, whose keys ascend. The search is ready for another run when it has ended.
func (s *watcherSearch) run(t core.Turn, e *core.Env, objects []string) ([]string, core.Verdict) {
	if len(objects) == 0 {
		return nil, core.Done
	}
	unwatched, v := s.search(t, e, objects)
	if v != core.Working {
		*s = watcherSearch{}
	}
	return unwatched, v
}

func (s *watcherSearch) search(t core.Turn, e *core.Env, objects []string) (unwatched []string, _ core.Verdict) {
	for {
		switch core.AtStep(&t, s.step) {
		case searchReadRevision:
			from, end := keys.RestoredRange() // Any range would do.
			reply, v := s.calls.One(t, func() core.Op { return core.ScanAt(from, end, 1, core.NewestRevision) })
			if v != core.Done {
				return nil, v
			}
			s.revision, s.ranges, s.step = core.Version{Rev: reply.Rev}, watcherRanges(&e.Dials, objects), searchReadRows
			s.watched.Make(len(objects))
		case searchReadRows:
			if len(s.ranges) == 0 || !slices.Contains(s.watched.All(), false) {
				s.step = searchFindObjects
				continue
			}
			r, limit := s.ranges[0], e.Dials.Limit(refsPage)
			if r.object != anyObject {
				limit = 1
			}
			if r.object != anyObject && *s.watched.At(r.object) {
				s.ranges = s.ranges[1:]
				continue
			}
			page, v := s.calls.One(t, func() core.Op { return core.ScanAt(max(r.from, s.from), r.end, limit, s.revision.Rev) })
			if v != core.Done {
				return nil, v
			}
			s.takePage(page, objects)
		case searchFindObjects: // By listings, so that an object that cannot be read does not hold up the pass.
			var left []string
			for i, watched := range s.watched.All() {
				if !watched {
					left = append(left, objects[i])
				}
			}
			replies, v := s.calls.All(t, len(left), func(i int) core.Op { return core.List(e.Stores.Home(core.Standard), left[i], "", 1) })
			for i := range replies {
				if v == core.Done && len(replies[i].Items) > 0 && replies[i].Items[0].Key == left[i] {
					unwatched = append(unwatched, left[i])
				}
			}
			return unwatched, v
		}
	}
}

// watcherRanges returns every range in which the watcher of some objects can be. The key of a reap-check or a
// GC marker does not begin with its object, so all markers of the object's shard are read.
func watcherRanges(d *core.Dials, objects []string) []rowRange {
	var shards []int
	var ofOne []rowRange
	for i, key := range objects {
		name, _ := keys.ParseSettled(key) // The listing has parsed it.
		shard, ref := keys.ShardOfObject(key, d.Shards), scanRefOf(&name)
		shards, ofOne = append(shards, shard), append(ofOne, rowRange{ref.Key, ref.End, i})
		for _, row := range [...]string{keys.DueOrphan(shard, name.Derived().Key()), keys.DueOrphan(shard, key), keys.Late(name)} {
			ofOne = append(ofOne, rowRange{row, row + "\x00", i})
		}
	}
	var ofAny []rowRange
	add := func(from, end string) { ofAny = append(ofAny, rowRange{from, end, anyObject}) }
	add(keys.RestoredRange())
	slices.Sort(shards)
	for _, shard := range slices.Compact(shards) {
		for _, queue := range [...]keys.Queue{keys.Reap, keys.GC} {
			add(keys.MarkersRange(queue, shard))
			add(keys.ParkedRange(queue, shard))
		}
	}
	return append(ofAny, ofOne...)
}

// takePage takes a page of the first range. Of a range for one object, only the first row matters.
func (s *watcherSearch) takePage(page *core.Reply, objects []string) {
	r, n := s.ranges[0], len(page.Rows)
	switch {
	case r.object == anyObject:
		for _, row := range page.Rows {
			s.takeWatcher(row, objects)
		}
	case n > 0:
		name, _ := keys.ParseSettled(objects[r.object])
		_, _, notRef := keys.ParseRef(page.Rows[0].Key)
		s.watched.Set(r.object, notRef != nil || mayName(page.Rows, &name))
	}
	switch {
	case !page.More || (r.object != anyObject && n > 0):
		s.ranges, s.from = s.ranges[1:], ""
	case page.Val != "":
		s.from = page.Val
	case n > 0:
		s.from = page.Rows[n-1].Key + "\x00"
	}
}

// takeWatcher takes a marker, a parked marker, or the row of a restore whose sweep has not finished.
func (s *watcherSearch) takeWatcher(row core.Row, objects []string) {
	if generation, err := keys.ParseRestored(row.Key); err == nil {
		restored, badValue := format.DecodeRestored(row.Val)
		for i, key := range objects {
			if name, _ := keys.ParseSettled(key); badValue != nil || restore.Orphaned(generation, restored, name.Inc) {
				s.watched.Set(i, true)
			}
		}
		return
	}
	marker := row.Key
	if _, parked, err := keys.ParsePark(marker); err == nil {
		marker = parked
	}
	due, _ := keys.ParseDue(marker) // A foreign key names no object.
	if i, found := slices.BinarySearch(objects, due.Object); found {
		s.watched.Set(i, true)
	}
}
