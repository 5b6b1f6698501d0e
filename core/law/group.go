package law

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// groupID is a derived key without its bucket. Stream ids are never used again, so the
// stream has only one.
type groupID struct {
	stream, epoch, first uint64
	revision             uint32
}

func groupOf(key keys.Settled) groupID {
	return groupID{key.Stream, key.Epoch, key.First, key.Revision}
}

// group is everything that stands or is said about one derived key.
type group struct {
	id    groupID
	dirty bool

	objects   []*object
	uploads   []openUpload
	entries   []entryRef     // that name an object of the group, live or dead
	intents   []intent       // at the derived key, and condemned ones
	schedules []objectMarker // schedule rows of the intents
	markers   []objectMarker // of reap and GC, and parked ones
}

func (g *group) empty() bool {
	return len(g.objects)+len(g.uploads)+len(g.entries)+len(g.intents)+len(g.schedules)+len(g.markers) == 0
}

type openUpload struct {
	upload Upload
	key    keys.Settled
}

// entryRef is a catalog entry, with its row.
type entryRef struct {
	ref   *ref
	entry *format.Entry
}

func (n entryRef) incarnation() keys.Incarnation {
	return keys.Incarnation{Generation: n.entry.Generation, CreatedRev: n.entry.CreatedRev}
}

// objectMarker is a row other than a ref that names an object by its key.
type objectMarker struct {
	fact         *fact
	key          keys.Settled
	store        core.Store
	anyStore     bool // parked or damaged: the marker may name the object in any store
	parkedIntent bool
}

// intent is an intent, condemned or not.
type intent struct {
	objectMarker
	inc               keys.Incarnation // of what is published under the intent; only if not condemned
	currentGeneration bool             // inc has the cluster's present generation
	damaged           bool
}

// covers reports whether an intent watches an object or an upload with a key.
func (j *Judge) covers(x *intent, key keys.Settled, store core.Store) bool {
	if x.key.HasInc {
		return x.key == key && (x.damaged || x.store == store)
	}
	if x.key != key.Derived() {
		return false
	}
	inc := x.inc
	if x.currentGeneration {
		inc.Generation = uint32(j.generation)
	}
	return x.damaged || inc == key.Inc && x.store == store
}

// judgeGroup judges law 1 on the objects and uploads of a derived key, law 6 on
// its entries, and that each intent is on the schedule.
func (j *Judge) judgeGroup(g *group) (bad []Breach) {
	s := j.streams[g.id.stream]
	untouchable := s != nil && s.damagedRefs > 0
	for _, o := range g.objects {
		j.evaluated(1)
		if !untouchable && !j.objectWatched(g, o) && !j.awaitsSweep(o.key, o.addr.Store, false) {
			bad = append(bad, Breach{1, objectName(o.addr), "no ref, no intent, and no marker names the object"})
		}
	}
	for i := range g.uploads {
		u := &g.uploads[i]
		j.evaluated(1)
		if !j.uploadWatched(g, u) && !j.awaitsSweep(u.key, u.upload.Store, true) {
			bad = append(bad, Breach{1, uploadName(u.upload), "no intent watches the unfinished upload"})
		}
	}
	for i, n := range g.entries {
		if n.entry.Lost {
			continue
		}
		j.evaluated(6)
		for _, m := range g.entries[:i] {
			if !m.entry.Lost && m.incarnation() == n.incarnation() && m.entry.Class == n.entry.Class {
				bad = append(bad, Breach{6, max(m.ref.fact.row.Key, n.ref.fact.row.Key), fmt.Sprintf("another entry names its object too (epoch %d, first %d, revision %d)", n.entry.Epoch, n.entry.First, n.entry.Revision)})
			}
		}
	}
	return j.judgeSchedule(g, bad)
}

func (j *Judge) objectWatched(g *group, o *object) bool {
	for _, n := range g.entries {
		if isRef(n.entry) && n.incarnation() == o.key.Inc && j.home(n.entry.Class) == o.addr.Store {
			return true
		}
	}
	for i := range g.intents {
		if j.covers(&g.intents[i], o.key, o.addr.Store) {
			return true
		}
	}
	for i := range g.markers {
		if m := &g.markers[i]; m.key == o.key && (m.anyStore || m.store == o.addr.Store) || m.parkedIntent && m.key == o.key.Derived() {
			return true
		}
	}
	return false
}

func (j *Judge) uploadWatched(g *group, u *openUpload) bool {
	for i := range g.intents {
		if j.covers(&g.intents[i], u.key, u.upload.Store) {
			return true
		}
	}
	return false
}

// judgeSchedule judges that each intent has one schedule row, or is parked: without
// either, no duty ever comes for it. A schedule row needs its intent, or it would come
// up for ever.
func (j *Judge) judgeSchedule(g *group, bad []Breach) []Breach {
	for i := range g.intents {
		x := &g.intents[i]
		j.evaluated(1)
		n, parked := 0, false
		for k := range g.schedules {
			if g.schedules[k].key == x.key {
				n++
			}
		}
		for k := range g.markers {
			parked = parked || g.markers[k].parkedIntent && g.markers[k].key == x.key
		}
		switch {
		case n == 0 && !parked:
			bad = append(bad, Breach{1, x.fact.row.Key, "no schedule row brings the intent up"})
		case n > 1 || n == 1 && parked:
			bad = append(bad, Breach{8, x.fact.row.Key, "more than one row brings the intent up"})
		}
	}
	for i := range g.schedules {
		there := false
		for k := range g.intents {
			there = there || g.intents[k].key == g.schedules[i].key
		}
		if !there {
			bad = append(bad, Breach{1, g.schedules[i].fact.row.Key, "no intent exists for the schedule row"})
		}
	}
	return bad
}
