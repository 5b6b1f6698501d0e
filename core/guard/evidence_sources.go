package guard

import (
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// sources is what a job knows of the sources of settled objects, and of the damage that holds them.
type sources struct {
	uncheckedRead keyRange          // the rows of unchecked/ that the job has scanned
	unchecked     map[string]string // by such a row that exists: the key of its object, or "" once that is checked

	holds

	// Of a rebuild.
	listed map[string]uint64     // by the key of a slot or an object that a row of source/ names: the row's stream
	chunks map[format.Chunk]bool // in the footers of those, each without its offset
}

// holds is what a job has found out about damage in its last search, unless it has since checked an object or
// deleted a page of slots.
type holds struct {
	damageRead  []keyRange
	sourcesRead keyRange
	pending     map[uint64][]holding // by stream: the damage whose sources are not all read
	heldObjects map[string]bool
	heldSlots   ranges // of the job's chain
}

// holding is a row of damage/ that holds its sources.
type holding struct {
	sources keyRange // where their rows are
	records ranges
}

// keyRange is the keys [from, end).
type keyRange struct{ from, end string }

func rangeOf(from, end string) keyRange { return keyRange{from, end} }

func (r keyRange) covers(other keyRange) bool { return r.from <= other.from && other.end <= r.end }

// pageOf returns the keys of which a page has all rows.
func pageOf(op *core.Op, r *core.Reply) keyRange {
	if n := len(r.Rows); r.More && n > 0 {
		return keyRange{op.Key, r.Rows[n-1].Key + "\x00"}
	}
	return keyRange{op.Key, op.End}
}

// then returns the keys that are known after a further page, which may go on from them.
func (r keyRange) then(page keyRange) keyRange {
	if r.from <= page.from && page.from <= r.end {
		page.from = r.from
	}
	return page
}

func (s *sources) learnUncheckedPage(op *core.Op, r *core.Reply) {
	page := pageOf(op, r)
	maps.DeleteFunc(s.unchecked, func(key, _ string) bool { return key >= page.from })
	s.uncheckedRead = s.uncheckedRead.then(page)
	for i := range r.Rows {
		s.learnUnchecked(&r.Rows[i])
	}
}

func (s *sources) learnUnchecked(r *core.Row) {
	check, _ := format.DecodeUnchecked(r.Val) // A damaged row names no object.
	if !isSettled(check.Object) {
		check.Object = ""
	}
	set(&s.unchecked, r.Key, check.Object)
}

// learnCheck takes the reply to a check of a settled object. What the job knew of damage is outdated then.
func (s *sources) learnCheck(op *core.Op, r *core.Reply) {
	if !r.Outcome.Definite() || r.Outcome == core.Refused {
		return
	}
	for key, object := range s.unchecked {
		if object == op.Key {
			s.unchecked[key], s.holds = "", holds{}
		}
	}
}

// learnChecked takes the job's own delete of a row of unchecked/. A trim-check may pass a million of those.
func (e *evidence) learnChecked(key string) {
	delete(e.sources.unchecked, key)
	if !e.isOf(keys.TrimCheck) || len(e.streams) == 0 {
		return
	}
	for id := range e.streams {
		e.forgetStream(id)
	}
	maps.DeleteFunc(e.rows, func(key string, _ row) bool { return kindOf(key) == "source" })
}

// isFirstPage reports whether a scan begins a range, and does not go on after a row.
func isFirstPage(op *core.Op) bool { return !strings.HasSuffix(op.Key, "\x00") }

// learnDamage takes a page of damage/. A lane may run several markers with the same evidence, so each search
// for holds replaces the result of the last.
func (h *holds) learnDamage(op *core.Op, r *core.Reply) {
	page := pageOf(op, r)
	if isFirstPage(op) && rangeOf(keys.DamagedRecordsRange()).covers(keyRange{op.Key, op.Key + "\x00"}) {
		*h = holds{}
	}
	if n := len(h.damageRead); n > 0 && h.damageRead[n-1].end == page.from {
		h.damageRead[n-1].end = page.end
	} else {
		h.damageRead = append(h.damageRead, page)
	}
	for _, row := range r.Rows {
		id, first, badKey := keys.ParseHolding(row.Key)
		damage, badValue := format.DecodeDamagedRecords(row.Val)
		if badKey != nil || badValue != nil || !isSettled(damage.Object) || damage.Hold.Released {
			continue
		}
		x := holding{sources: rangeOf(keys.SourcesRange(id, first, damage.End()))}
		for _, damaged := range damage.Ranges {
			x.records.add(damaged.First, damaged.End)
		}
		set(&h.pending, id, append(h.pending[id], x))
	}
}

// learnSources takes a page of source/. A job of a drain looks for holds, and any other is a rebuild.
func (e *evidence) learnSources(op *core.Op, r *core.Reply) {
	s := &e.sources
	if isFirstPage(op) {
		s.sourcesRead, s.listed, s.chunks = keyRange{}, nil, nil
	}
	s.sourcesRead = s.sourcesRead.then(pageOf(op, r))
	for _, row := range r.Rows {
		name, badKey := keys.ParseSource(row.Key)
		source, badValue := format.DecodeSource(row.Val)
		switch {
		case badKey != nil || badValue != nil:
		case e.id.lane == noLane:
			s.list(name, &source)
		case slices.ContainsFunc(s.pending[name.Stream], func(x holding) bool {
			return x.sources.covers(keyRange{row.Key, row.Key}) && x.records.meet(name.First, source.End)
		}):
			e.hold(name, &source)
		}
	}
	for id, pending := range s.pending {
		s.pending[id] = slices.DeleteFunc(pending, func(x holding) bool { return s.sourcesRead.covers(x.sources) })
		if len(s.pending[id]) == 0 {
			delete(s.pending, id)
		}
	}
}

func (e *evidence) hold(name keys.Source, source *format.Source) {
	set(&e.sources.heldObjects, name.Object, true)
	if _, ofChain := e.chain.slotOf(name.Object); ofChain {
		for _, slot := range source.Slots {
			e.sources.heldSlots.add(slot, slot+1)
		}
	}
}

func (s *sources) list(name keys.Source, source *format.Source) {
	set(&s.listed, name.Object, name.Stream)
	star, epoch, _, _ := keys.ParseSlot(name.Object) // A settled object has no slots.
	for _, slot := range source.Slots {
		set(&s.listed, keys.Slot(star, epoch, slot), name.Stream)
	}
}

// learnFooter takes the reply to a read of a listed object's tail or footer.
func (s *sources) learnFooter(op *core.Op, r *core.Reply) {
	id, listed := s.listed[op.Key]
	if !listed || r.Outcome != core.OK {
		return
	}
	footer, _ := format.DecodeFooter(r.Val) // Other bytes have no chunks.
	if tail, err := format.ParseTail(r.Val, r.Size); op.Kind == core.KReadTail && err == nil {
		footer = tail.Footer
	}
	for i := range footer.Len() {
		if c := footer.Chunk(i); c.Stream == id {
			c.Off = 0
			set(&s.chunks, c, true)
		}
	}
}
