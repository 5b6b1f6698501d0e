package duty

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// rebuild replaces a settled object that a RecordCheck has just found damaged, if each of its live
// chunks has an intact copy: in the object itself, or in a source (decision 0161).
// Its requests grow only with the chunks and the sources of that object.
//
//   - rebuildReadSources reads the rows of source/ within the object's records.
//   - rebuildReadFooters reads the footers of their slots and objects.
//   - rebuildCheckCopies finds an intact copy of each chunk.
//   - rebuildWriteObject writes a new revision, like a GC rewrite. Its commit also moves the row of the
//     damage, which goes on holding the sources: { damage/records@ ; −damage/records, +damage/repaired }.
//
// A crash before the commit leaves the row of the damage, and perhaps an intent, which the next try adopts.
//
// Done: the entry names the new object. Broken: some chunk has no intact copy. Again: nothing is definite.
type rebuild struct {
	step    rebuildStep
	sources sourceScan
	objects []sourceObject // whose footers are left to read; immutable
	reads   core.Group[protocol.ReadSlot]
	chunks  core.Results[[]plan.ChunkCopy] // by object, of those that are being read
	unsure  bool                           // a footer may have further copies
	found   []plan.ChunkCopy               // immutable
	groups  [][]plan.ChunkCopy             // immutable
	pick    protocol.PickCopies
	output  plan.Output
	rewrite protocol.Rewrite

	Sourceless bool // with Broken: no source has any of the damaged records
}

// sourceObject is a slot or a settled object of a source.
type sourceObject struct {
	key     string
	stores  []core.Store // immutable
	settled bool
}

type rebuildStep uint8

const (
	rebuildReadSources rebuildStep = iota
	rebuildReadFooters
	rebuildCheckCopies
	rebuildWriteObject
)

// Step rebuilds the object of a check in a stream.
func (r *rebuild) Step(t core.Turn, e *core.Env, id uint64, c *RecordCheck) core.Verdict {
	for {
		switch core.AtStep(&t, r.step) {
		case rebuildReadSources:
			if v := r.sources.read(t, e, id, c.Place.Records); v != core.Done {
				return v
			}
			if !r.takeSources(c) {
				return core.Broken
			}
			r.sources, r.step = sourceScan{}, rebuildReadFooters
		case rebuildReadFooters:
			if !r.readFooters(t, e, id) {
				return core.Working
			}
			r.groups = plan.GroupCopies(&c.ref.Entries[c.entry()], c.watermark, c.Found.Object, r.found)
			r.found, r.step = nil, rebuildCheckCopies
		case rebuildCheckCopies:
			v := r.pick.Step(t, e, r.groups)
			if v == core.Working {
				return v
			}
			if !isWhole(r.pick.Picked, &c.Place) {
				if r.unsure || v == core.Again {
					return core.Again
				}
				return core.Broken
			}
			r.planOutput(t.Now, e, id, c)
			r.groups, r.pick, r.step = nil, protocol.PickCopies{}, rebuildWriteObject
		case rebuildWriteObject:
			v := r.rewrite.Step(t, e, &r.output, noLease)
			if v == core.Done {
				t.NoteOf(core.NoteRebuilt, 1, fmt.Sprintf("%s: records %d to %d", c.Found.Object, c.Place.LiveFrom, c.Place.End-1))
			}
			return min(v, core.Again) // If a copy has just been damaged, the next try may find another.
		}
	}
}

// takeSources lists the objects of the sources that have live records. It reports false if their
// rows show already that some damaged record has no copy.
func (r *rebuild) takeSources(c *RecordCheck) bool {
	home := c.Place.Replicas[0].Store
	live := slices.DeleteFunc(slices.Clone(r.sources.found), func(s source) bool { return s.End <= c.Place.LiveFrom })
	r.Sourceless = !slices.ContainsFunc(live, func(s source) bool { return s.overlaps(&c.Found) })
	for _, damaged := range c.Found.Ranges {
		covered := max(damaged.First, c.Place.LiveFrom)
		for _, s := range live { // They are sorted by their first records.
			if s.name.First <= covered {
				covered = max(covered, s.End)
			}
		}
		if covered < damaged.End {
			return false
		}
	}
	r.found = plan.CopiesIn(c.inspect.Footer, c.Found.Object, []core.Store{home})
	for _, s := range live {
		star, epoch, _, err := keys.ParseSlot(s.name.Object)
		if err != nil {
			r.objects = append(r.objects, sourceObject{s.name.Object, []core.Store{home}, true})
		}
		for _, slot := range s.Slots {
			r.objects = append(r.objects, sourceObject{keys.Slot(star, epoch, slot), s.Stores, false})
		}
	}
	return true
}

// readFooters adds the stream's chunks in the objects to found, and reports whether it has finished.
func (r *rebuild) readFooters(t core.Turn, e *core.Env, id uint64) bool {
	for len(r.objects) > 0 {
		page := r.objects[:min(len(r.objects), e.Dials.Limit(core.MaxGroup))]
		if r.chunks.Len() == 0 {
			r.chunks.Make(len(page))
		}
		if !r.reads.Run(t, len(page), e.Dials.FootersAbreast, func(i int, m *protocol.ReadSlot, t core.Turn) bool {
			m.Settled = page[i].settled
			v := m.Step(t, e, page[i].stores, page[i].key, format.FooterWindow{})
			all := plan.CopiesIn(m.Footer, page[i].key, page[i].stores)
			r.chunks.Set(i, slices.Clone(slices.DeleteFunc(all, func(c plan.ChunkCopy) bool { return c.Stream != id })))
			r.unsure = r.unsure || v == core.Again
			return v != core.Working
		}) {
			return false
		}
		r.found, r.objects = slices.Concat(r.found, slices.Concat(r.chunks.All()...)), r.objects[len(page):]
		r.reads, r.chunks = core.Group[protocol.ReadSlot]{}, core.Results[[]plan.ChunkCopy]{}
	}
	return true
}

// isWhole reports whether ascending chunks have all live records of a place.
func isWhole(chunks []plan.ChunkCopy, p *plan.Place) bool {
	run := plan.Touching(chunks)
	return len(run) > 0 && run[0].First <= p.LiveFrom && run[len(run)-1].End() == p.End
}

func (r *rebuild) planOutput(now core.Ms, e *core.Env, id uint64, c *RecordCheck) {
	r.output = plan.GCOutput(&e.Stores, c.stream.Val.Bucket, id, c.stream.Version, c.watermark, c.ref, c.entry())
	r.output.FromCopies(r.pick.Picked)
	repaired := format.DamagedRecords{
		Object: c.Found.Object, Ranges: []format.Records{c.Place.Records}, Since: c.Found.Since,
		Hold: format.Hold{TriedAt: now, Lasted: c.Found.Hold.Lasted},
	}
	r.output.Also = []core.Write{core.If(c.row.Version), core.Del(c.row.Key), core.Put(keys.Repaired(id, c.Place.First), repaired.Encode())}
}

// repairedJob ends the hold of a row of damage/repaired. The change log lacks a rebuild's commit, so the
// sources are kept until the backups have it, unless the hold's time is up. Then the new object is
// checked like any other, and the row goes.
type repairedJob struct {
	task
	step  repairedStep
	check RecordCheck
}

type repairedStep uint8

const (
	repairedAskFloor repairedStep = iota
	repairedCheckObject
	repairedDropRow
)

// Step reports whether the job has ended.
func (j *repairedJob) Step(t core.Turn, e *core.Env, stream uint64, row core.Row) bool {
	repaired, _ := format.DecodeDamagedRecords(row.Val) // A row that does not decode holds nothing, and goes.
	for {
		switch core.AtStep(&t, j.step) {
		case repairedAskFloor:
			covered, answered := protocol.BackedUp(&j.call, t, e, row.Version)
			if !answered || (!covered && t.Now < plan.EndOfHold(&e.Dials, repaired.Hold)) {
				return answered
			}
			j.step = repairedCheckObject
		case repairedCheckObject:
			v := j.check.Step(t, e, Suspect{Stream: stream, Record: max(repaired.End(), 1) - 1})
			if v == core.Working || v == core.Again {
				return v == core.Again
			}
			j.step = repairedDropRow
		case repairedDropRow:
			return j.do(t, func() core.Op { return core.Txn(core.If(row.Version), core.Del(row.Key)) }) != core.Working
		}
	}
}
