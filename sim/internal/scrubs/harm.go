package scrubs

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/checks"
	"nova/sim/world"
)

// mostHarms bounds the harms on one metastore.
const mostHarms = 12

// harmKind is what has happened to an object.
type harmKind string

const (
	lost       harmKind = "lost"
	halved     harmKind = "cut to half its size"
	shortened  harmKind = "one byte too short"
	lengthened harmKind = "one byte too long"
	flipped    harmKind = "damaged in one byte"
	unreadable harmKind = "unreadable"
	leaked     harmKind = "leaked"
)

// harm is an object that only the scrub sees lost, damaged or leaked.
type harm struct {
	kind   harmKind
	key    string
	stores []core.Store
	served *world.Object // nil: nothing
	healed bool

	part    keys.ScrubPart // that must report it
	since   core.Ms        // a pass that begins later must
	matters func() bool    // reports whether the object has been needed until now
	judged  bool
}

func (all *Scrubs) harmOf(at core.Obj) *harm {
	for _, h := range all.harmed {
		if h.key == at.Key && !h.healed && slices.Contains(h.stores, at.Store) {
			return h
		}
	}
	return nil
}

func (all *Scrubs) hasHarmed(key string) bool {
	return slices.ContainsFunc(all.harmed, func(h *harm) bool { return h.key == key })
}

func pick[T any](all *Scrubs, from []T) T { return from[all.random.IntN(len(from))] }

// harmSomething harms an object if it finds one of the kind that it draws. Settled objects come late in a run, so
// they get most of the harms.
func (all *Scrubs) harmSomething() {
	var h *harm
	switch n := all.random.IntN(8); {
	case len(all.harmed) == mostHarms:
	case n >= 2:
		h = all.harmSettled()
	case len(all.harmed) >= mostHarms/3:
	case n == 0:
		h = all.harmSlot()
	default:
		h = all.harmBackup()
	}
	if h != nil && !all.hasHarmed(h.key) {
		h.since = all.now
		all.harmed = append(all.harmed, h)
	}
}

// apply sets what is served in place of an object. A flipped byte is the first of a chunk.
func (h *harm) apply(o *world.Object, chunk format.Chunk) *harm {
	body := o.Body
	switch h.kind {
	case lost:
		return h
	case halved:
		body = body.Slice(0, o.Size()/2)
	case shortened:
		body = body.Slice(0, o.Size()-1)
	case lengthened:
		body = world.Join(body, world.Literal("x"))
	case flipped:
		body = body.Flipped(chunk.Off)
	case unreadable, leaked:
	}
	h.served = &world.Object{Key: h.key, Body: body}
	return h
}

// drawKind draws a harm that the scrub must find within one pass. On a bucket, that is one that a listing shows.
func (all *Scrubs) drawKind() harmKind {
	kinds := []harmKind{lost, lost, halved, shortened, lengthened}
	if all.readsAll {
		kinds = append(kinds, flipped, flipped, flipped, unreadable)
	}
	return pick(all, kinds)
}

func (all *Scrubs) keysUnder(b *world.Bucket, prefix string) (found []string) {
	for i := range b.Len() {
		if key := b.Object(i).Key; strings.HasPrefix(key, prefix) {
			found = append(found, key)
		}
	}
	return found
}

func (all *Scrubs) harmSettled() *harm {
	s := all.sim
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	objects := all.keysUnder(home, "data/")
	if objects == nil {
		return nil
	}
	o := home.Lookup(pick(all, objects))
	name, _ := keys.ParseSettled(o.Key)
	h := &harm{kind: all.drawKind(), key: o.Key, stores: []core.Store{home.Name}, part: keys.ScrubRefs}
	if all.oneIn(4) {
		name.Revision, name.Inc.Generation = name.Revision+1<<20, all.auditors[0].env.Generation
		h.kind, h.key, h.part, h.matters = leaked, name.Key(), keys.ScrubWatchers, func() bool { return true }
		return h.apply(o, format.Chunk{})
	}
	liveChunks := func() (live []format.Chunk) {
		from, end := keys.RefRange(name.Stream, 0)
		for _, ref := range checks.Rows(&s.World.Meta, from, end) {
			for _, p := range checks.PlacesIn(s.World, &s.Stores, ref, func(key string) bool { return key == o.Key }) {
				live = append(live, p.Chunks...)
			}
		}
		return slices.DeleteFunc(live, func(c format.Chunk) bool { return c.Len == 0 })
	}
	chunks := liveChunks()
	if len(chunks) == 0 {
		return nil
	}
	chunk := pick(all, chunks)
	h.matters = func() bool { return slices.Contains(liveChunks(), chunk) }
	if h.kind == flipped || h.kind == unreadable {
		h.part = keys.ScrubBytes
	}
	return h.apply(o, chunk)
}

// waitingSlots returns the slots that batch markers name, and that are not known to be missing.
func (all *Scrubs) waitingSlots() (slots []string) {
	for _, row := range checks.Rows(&all.sim.World.Meta, "due/denorm/", "due/denorm0") {
		due, _ := keys.ParseDue(row.Key)
		marker, _ := format.DecodeBatchMarker(row.Val) // Package law reports a row that does not decode.
		for _, s := range marker.Slots {
			if s.State == format.SlotStands {
				slots = append(slots, keys.Slot(due.Star, due.Epoch, s.Slot))
			}
		}
	}
	return slots
}

// harmSlot harms all replicas of a slot, or one of them while its chain is open.
func (all *Scrubs) harmSlot() *harm {
	w, slots := all.sim.World, all.waitingSlots()
	if slots == nil {
		return nil
	}
	h := &harm{kind: all.drawKind(), key: pick(all, slots), part: keys.ScrubSlots}
	var o *world.Object
	for _, b := range w.Buckets() {
		if replica := b.Lookup(h.key); replica != nil {
			o, h.stores = replica, append(h.stores, b.Name)
		}
	}
	if o == nil || checks.IsFence(o) || checks.FooterOf(o).Len() == 0 || checks.FooterOf(o).Chunk(0).Len == 0 {
		return nil
	}
	onlyOne := h.kind != unreadable && all.oneIn(2)
	if onlyOne {
		h.stores = []core.Store{pick(all, h.stores)}
	}
	h.matters = func() bool {
		star, epoch, _, _ := keys.ParseSlot(h.key)
		row, _ := w.Meta.Lookup(keys.ChainHead(star, epoch))
		head, _ := format.DecodeChainHead(row.Val)
		isRetired := slices.ContainsFunc(h.stores, func(s core.Store) bool { return w.Bucket(s).Retired })
		mayLack := onlyOne && head.State != format.ChainOpen
		return !isRetired && !mayLack && !all.cluster.HasHarmed(h.key) && slices.Contains(all.waitingSlots(), h.key)
	}
	return h.apply(o, checks.FooterOf(o).Chunk(0))
}

// harmBackup harms the first part of the newest backup, or damages the newest object of the change log.
func (all *Scrubs) harmBackup() *harm {
	s := all.sim
	home, newest := s.World.Bucket(s.Stores.Home(core.Standard)), all.newestBackups()
	if len(newest) == 0 {
		return nil
	}
	h := &harm{kind: pick(all, []harmKind{halved, flipped}), key: newest[0].Part(0), stores: []core.Store{home.Name}, part: keys.ScrubBackups}
	log := all.keysUnder(home, keys.LogsPrefix)
	if n := len(log); n > 0 && all.oneIn(2) {
		if hole := all.makeHole(home.Lookup(log[n-1]), newest[0]); hole != nil {
			return hole
		}
		h.key = log[n-1]
	}
	generation, stamp, notLog := keys.ParseLog(h.key)
	isFuture := notLog == nil && (generation > all.auditors[0].env.Generation || stamp > s.World.Meta.Rev())
	o := home.Lookup(h.key)
	if o == nil || isFuture || (notLog == nil && h.key < keys.LogEnd(newest[0].Generation, newest[0].Rev)) {
		return nil
	}
	h.matters = func() bool { return slices.Contains(all.newestBackups(), newest[0]) }
	return h.apply(o, format.Chunk{})
}

// makeHole may lose an object of the change log that a later one names.
func (all *Scrubs) makeHole(later *world.Object, since keys.Backup) *harm {
	text, err := format.Unseal(later.Key, later.Tail(later.Size()))
	object, _ := format.DecodeLogObject(text) // It names nothing if it does not decode.
	links := backup.LinksIn(later.Key, &object, since)
	_, stamp, _ := keys.ParseLog(later.Key)
	if err != nil || links == nil || stamp > all.sim.World.Meta.Rev() || since.Generation != all.auditors[0].env.Generation || all.oneIn(2) {
		return nil
	}
	h := &harm{kind: lost, key: pick(all, links).To.Key, stores: all.sim.Stores.ByClass[core.Standard], part: keys.ScrubBackups}
	h.matters = func() bool {
		var listed []string
		for _, store := range h.stores {
			listed = append(listed, all.keysUnder(all.sim.World.Bucket(store), keys.LogsPrefix)...)
		}
		listed = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(listed))), func(key string) bool { return key == h.key })
		isNamed := slices.Contains(listed, later.Key) && !all.hasHarmed(later.Key) && slices.Contains(backup.Unlisted(listed, links), h.key)
		return isNamed && slices.Contains(all.newestBackups(), since)
	}
	return h
}

// newestBackups returns the two backups that a restore would choose from, the newest first.
func (all *Scrubs) newestBackups() (backups []keys.Backup) {
	var manifests []string
	for _, b := range all.sim.World.Buckets() {
		if !b.Retired {
			manifests = append(manifests, all.keysUnder(b, keys.ManifestsPrefix)...)
		}
	}
	slices.Sort(manifests)
	for _, key := range slices.Backward(slices.Compact(manifests)) {
		if b, err := keys.ParseManifest(key); err == nil && len(backups) < 2 {
			backups = append(backups, b)
		}
	}
	return backups
}
