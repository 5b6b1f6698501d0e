package erasures

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// judge holds the erasure time to the run's objects. It shares no code with the watch: it knows each deletion from
// the transaction that made it, and reads the footer of every object in every bucket.
type judge struct {
	sim        *sim.Sim
	run        *checks.Judge
	stragglers checks.Stragglers
	deletions  []deletion // in their order
	hadRecords map[uint64]bool
	erased     core.Ms // the erasure time
}

type deletion struct {
	stream uint64
	at     core.Ms // the later of the true time, and of the time in the tombstone
}

func newJudge(s *sim.Sim, run *checks.Judge) judge {
	return judge{sim: s, run: run, stragglers: checks.Stragglers{}, hadRecords: map[uint64]bool{}}
}

func (j *judge) wrong(text string, args ...any) {
	j.sim.BreakLaw(law.Watched, "the erasure time %s", fmt.Sprintf(text, args...))
}

// changed notes deletions, and judges each new object.
func (j *judge) changed(changes []world.Change, serves bool) {
	for i := range changes {
		c := &changes[i]
		j.stragglers.Changed(j.sim, c)
		switch c.Kind {
		case world.RowPut:
			if serves {
				j.noteRow(c)
			}
		case world.ObjectPut:
			j.judgeObject(c.Store, c.Object)
		default:
		}
	}
}

func (j *judge) noteRow(c *world.Change) {
	if id, _, err := keys.ParseRef(c.Key); err == nil {
		j.hadRecords[id] = true
	}
	id, err := keys.ParseStream(c.Key)
	if err != nil || j.deletionOf(id) != nil {
		return
	}
	if stream, _ := format.DecodeStream(c.Val); stream.Deleted {
		j.deletions = append(j.deletions, deletion{id, max(stream.DeletedAt, j.sim.Now())})
	}
}

// forgetUndone forgets the deletions that a restore has undone, which it may do to one that was never acknowledged.
func (j *judge) forgetUndone() {
	j.deletions = slices.DeleteFunc(j.deletions, func(d deletion) bool {
		row, exists := j.sim.World.Meta.Lookup(keys.Stream(d.stream))
		stream, _ := format.DecodeStream(row.Val)
		return exists && !stream.Deleted
	})
}

func (j *judge) deletionOf(stream uint64) *deletion {
	if i := slices.IndexFunc(j.deletions, func(d deletion) bool { return d.stream == stream }); i >= 0 {
		return &j.deletions[i]
	}
	return nil
}

// raised judges a new value of the row.
func (j *judge) raised(row core.Row, now core.Ms) {
	n, err := format.DecodeNumber(row.Val)
	was := j.erased
	j.erased = core.Ms(n)
	if err != nil || j.erased > now {
		j.wrong("is %d at %d, and has not come yet", j.erased, now)
	}
	if j.erased < was {
		j.wrong("falls from %d to %d", was, j.erased)
	}
	passed := false
	for _, d := range j.deletions {
		if was <= d.at && d.at < j.erased {
			passed = true
			if j.hadRecords[d.stream] {
				j.sim.CountSituation(sim.ErasureProven)
			}
		}
	}
	if passed {
		j.eachObject(j.judgeObject)
	}
}

func (j *judge) eachObject(visit func(core.Store, *world.Object)) {
	for _, b := range j.sim.World.Buckets() {
		for i := range b.Len() {
			visit(b.Name, b.Object(i))
		}
	}
}

// judgeObject requires that an object has no chunk of a stream that was deleted before the erasure time.
func (j *judge) judgeObject(store core.Store, object *world.Object) {
	if j.erased == 0 || !checks.HoldsRecords(object.Key) {
		return
	}
	_, _, _, notSlot := keys.ParseSlot(object.Key)
	for _, chunk := range checks.FooterOf(object).Chunks() {
		d := j.deletionOf(chunk.Stream)
		if d == nil || d.at >= j.erased {
			continue
		}
		// A star learns of a deletion only once it has stored the next append, which it then refuses. Such
		// records were never in the stream.
		if notSlot == nil && object.Born > d.at+j.sim.Dials.Admission {
			continue
		}
		if !j.isUnwatched(store, object.Key) {
			j.wrong("is %d, but %s:%s has records of stream %d, which was deleted at %d", j.erased, store, object.Key, d.stream, d.at)
		}
	}
}

// isUnwatched reports whether a fault of the store has put an object where no row can know of it (docs/losses.md).
func (j *judge) isUnwatched(store core.Store, key string) bool {
	name := string(store) + ":" + key
	_, landedLate := j.stragglers[name]
	return (landedLate && j.sim.ExcusesKey(sim.StragglerUnwatched, key)) || j.run.MayLeak(law.Breach{Key: name})
}

// isHeld reports whether some objects may exist of which no row knows.
func (j *judge) isHeld() bool {
	return j.hasRows("restore/") || slices.ContainsFunc(j.sim.World.Buckets(), func(b *world.Bucket) bool { return b.Retired })
}

func (j *judge) hasRows(prefix string) (found bool) {
	j.sim.World.Meta.Range(prefix, keys.PrefixEnd(prefix), func(core.Row) bool { found = true; return false })
	return found
}

// judgeAtRest requires that the erasure time has passed every deletion, unless something may still keep bytes.
func (j *judge) judgeAtRest() {
	held := j.isHeld() || slices.ContainsFunc([]string{"park/", "due/teardown/", "due/denorm/"}, j.hasRows)
	for _, d := range j.deletions {
		if !held && j.erased <= d.at && d.at <= j.sim.Now() {
			j.wrong("is still %d at rest, although stream %d was deleted at %d", j.erased, d.stream, d.at)
		}
	}
}
