package checks

import (
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// trimmedChunks holds the invariant that wholly trimmed chunks leave the bucket, however small they are: while a
// settled object with live records has such a chunk, a marker exists that leads to its GC rewrite. That bounds the
// chunk's life, because package law bounds the date of each such marker, package lateness requires that auditors run
// the markers that are due, and none is left at rest.
//
// It also holds that a stream's markers for such a rewrite are a whole Dials.GCEvery apart.
type trimmedChunks struct {
	watermarks map[uint64]uint64  // by stream, as they were when a trim's marker was last put
	dates      map[uint64]core.Ms // by stream, of the first marker for its daily GC
}

func newTrimmedChunks() trimmedChunks {
	return trimmedChunks{watermarks: map[uint64]uint64{}, dates: map[uint64]core.Ms{}}
}

func (l *trimmedChunks) changed(s *sim.Sim, cs []world.Change) {
	for i := range cs {
		c := &cs[i]
		switch {
		case c.Kind == world.RowPut && strings.HasPrefix(c.Key, "ref/"):
			id, _, _ := keys.ParseRef(c.Key) // Invariant 0 reports a key that does not parse.
			l.judge(s, id)
		case c.Kind == world.RowDel && strings.HasPrefix(c.Key, "due/gc/"):
			due, _ := keys.ParseDue(c.Key)
			object, _ := keys.ParseSettled(due.Object)
			l.judge(s, object.Stream)
		case strings.HasPrefix(c.Key, "due/retention/"):
			due, _ := keys.ParseDue(c.Key)
			switch id, kind := due.Retention(); {
			case c.Kind == world.RowDel:
				l.judge(s, id)
			case kind == keys.ByTrim:
				_, l.watermarks[id] = StreamState(&s.World.Meta, id)
			case kind == keys.ForGC && !isMoved(&due, cs):
				l.judgeDate(s, id, &due)
			}
		}
	}
}

// isMoved reports whether a transaction deletes a marker, which may be parked, for the same work as one that it puts.
func isMoved(put *keys.Due, cs []world.Change) bool {
	return slices.ContainsFunc(cs, func(c world.Change) bool {
		due := markerOf(c.Key)
		return c.Kind == world.RowDel && due.Queue == put.Queue && due.Stream == put.Stream
	})
}

// markerOf parses the key of a marker, which may be parked. For another key it returns the zero value.
func markerOf(key string) keys.Due {
	if _, parked, err := keys.ParsePark(key); err == nil {
		key = parked
	}
	due, _ := keys.ParseDue(key)
	return due
}

func (l *trimmedChunks) judgeDate(s *sim.Sim, id uint64, due *keys.Due) {
	if marker, _ := s.World.Meta.Lookup(due.Key()); marker.Val != (format.RetentionMarker{}).Encode() { // It has failed.
		return
	}
	first, known := l.dates[id]
	if !known {
		l.dates[id] = due.At
	} else if (due.At-first)%s.Dials.GCEvery != 0 {
		s.BreakLaw(law.Drains, "%s: another marker for the stream's GC was due at %d, and they must be a multiple of %d ms apart", due.Key(), first, s.Dials.GCEvery)
	}
}

// judgeAtRest also finds an object that was missing as its last marker went, and is back.
func (l *trimmedChunks) judgeAtRest(s *sim.Sim) {
	for _, id := range slices.Sorted(maps.Keys(l.watermarks)) {
		l.judge(s, id)
	}
}

// judge judges the object in which a stream's watermark lies.
func (l *trimmedChunks) judge(s *sim.Sim, id uint64) {
	watermark := l.watermarks[id]
	if watermark == 0 {
		return
	}
	var places []Place
	from, end := keys.RefRange(id, watermark)
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		places = PlacesIn(s.World, &s.Stores, r, func(string) bool { return true })
		return false
	})
	if len(places) == 0 || places[0].InSlot() {
		return
	}
	p := &places[0]
	chunks := FooterOf(s.World.Bucket(p.Stores[0]).Lookup(p.Key)).Chunks()
	i := slices.IndexFunc(chunks, func(c format.Chunk) bool { return !c.Lost() }) // A lost chunk has no bytes.
	if i < 0 {
		return
	}
	s.Count.LawChecks[law.Drains]++
	if first := chunks[i]; first.End() <= watermark && !leadsToGC(&s.World.Meta, p) {
		s.BreakLaw(law.Drains, "%s has records %d to %d, the stream was trimmed to %d, and no marker leads to a GC rewrite",
			p.Key, first.First, first.End()-1, watermark)
	}
}

// leadsToGC reports whether some marker, which may be parked, leads to the GC rewrite of a place's object.
func leadsToGC(m *world.Meta, p *Place) bool {
	markers := slices.Concat(Rows(m, "due/gc/", "due/gc0"), Rows(m, "due/retention/", "due/retention0"), Rows(m, "park/", "park0"))
	return slices.ContainsFunc(markers, func(r core.Row) bool {
		due := markerOf(r.Key)
		if due.Queue == keys.GC {
			return due.Object == p.Key
		}
		id, kind := due.Retention()
		return due.Queue == keys.Retention && id == p.Stream && (kind == keys.ByTrim || kind == keys.ForGC)
	})
}
