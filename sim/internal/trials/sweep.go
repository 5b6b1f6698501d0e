package trials

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/restore"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// backupRev is a revision above those of all intents of a run.
const backupRev = 1 << 40

// orphan is a settled object whose commit a restore has undone.
type orphan struct {
	key    string
	places []checks.Place // where the refs have its records
}

// sweep holds that the sweep after a restore deletes an object if and only if its records are intact
// in other settled objects, and that the restore's row watches the object until then. The row also
// watches an unfinished upload to that key.
func (t *trial) sweep() {
	o, row := t.addOrphan(), keys.Restored(2)
	t.env.Generation, t.env.Dials.BackupEvery = 2, 0 // A trial has no floor.
	t.env.Dials.DeleteBatch += t.home().Len() / 8    // A few pages are enough.
	t.dropRows("auditor/")
	t.put(keys.Auditor(t.env.Process), "")
	t.put(row, format.Restored{Generation: 1, Rev: backupRev, At: 1}.Encode())
	settled := !slices.ContainsFunc(o.places, func(p checks.Place) bool { return p.InSlot() })
	harmed, onlyCopy := t.harmOrphan(&o)
	t.world.Apply(new(core.CreateUpload(core.Obj{Store: t.home().Name, Key: o.key}, t.now)), world.When{Now: t.now, Admitted: t.now})
	t.failAt = t.random.IntN(40)
	waits := 0
	t.before = func(op *core.Op) {
		if op.Kind == core.KWait {
			waits++
		}
	}
	var sweep restore.Sweep
	t.finish(func(turn core.Turn) bool { return sweep.Step(turn, &t.env) || waits > 2*t.env.Dials.ParkAfter })

	restored, err := format.DecodeRestored(t.row(row).Val)
	switch kept := t.home().Lookup(o.key) != nil; {
	case kept != (harmed || !settled):
		t.wrong(fmt.Sprintf("a sweep keeps %s: %t; other settled objects have its records: %t", o.key, kept, kept))
	case kept != (err == nil) || restored.Swept >= o.key:
		t.wrong(fmt.Sprintf("a sweep keeps %s: %t, and leaves the row %s", o.key, kept, sim.Describe(restored)))
	case err != nil && slices.ContainsFunc(t.home().Uploads(), func(u *world.Upload) bool { return u.Key == o.key }):
		t.wrong("a sweep ends, and leaves an upload to " + o.key)
	case restored.Lossy && !harmed || !restored.Lossy && onlyCopy && settled:
		t.wrong(fmt.Sprintf("a sweep reports %s as an only copy: %t", o.key, restored.Lossy))
	}
}

// addOrphan adds an object with the records of some neighbouring places.
func (t *trial) addOrphan() orphan {
	return t.addOrphanOf(keys.Incarnation{Generation: 1, CreatedRev: backupRev + 1})
}

func (t *trial) addOrphanOf(inc keys.Incarnation) orphan {
	from := min(t.random.IntN(len(t.places)), t.random.IntN(len(t.places)))
	places := t.places[from:min(from+1+t.random.IntN(3), len(t.places))]
	var body world.Body
	var chunks []format.Chunk
	for _, p := range places {
		for _, c := range p.Chunks {
			for _, store := range p.Stores {
				if o := t.world.Bucket(store).Lookup(p.Key); c.Lost() || checks.HasChunk(o, &c) {
					body = world.Join(body, o.Body.Slice(c.Off, c.Len))
					break
				}
			}
			c.Off = body.Size() - c.Len
			chunks = append(chunks, c)
		}
	}
	tail, _ := format.EncodeTail(format.SettledObject, body.Size(), chunks)
	name := keys.Settled{Bucket: checks.BucketOf(&t.world.Meta, t.stream), Stream: t.stream, Epoch: 1, First: chunks[0].First, Inc: inc, HasInc: true}
	t.world.PutObject(t.home().Name, name.Key(), world.Join(body, world.Literal(tail)), 0)
	return orphan{name.Key(), places}
}

// harmOrphan may harm the orphan or another copy of its records. It reports whether it has, and
// whether the harm shows definitely that the orphan is an only copy.
func (t *trial) harmOrphan(o *orphan) (harmed, onlyCopy bool) {
	switch p, n := pick(t, o.places), t.random.IntN(8); {
	case n == 0:
		t.harm(o.key, []core.Store{t.home().Name}, nil)
		return t.home().Served(o.key) != t.home().Lookup(o.key), false
	case n == 1:
		t.note("the refs are gone")
		t.dropRows("ref/")
		return true, true
	case n == 2 || p.InSlot():
		return false, false
	case n == 3:
		t.markLost(&p)
		return true, true
	default:
		t.harm(p.Key, p.Stores, p.Chunks)
		harmed = slices.ContainsFunc(p.Chunks, func(c format.Chunk) bool { return !c.Lost() && !p.Intact(t.world, &c) })
		return harmed || !p.Readable(t.world), harmed && p.Readable(t.world)
	}
}

// oldIntent holds that the orphan duty deletes an object of an earlier generation only if its records are
// intact in other settled objects.
func (t *trial) oldIntent() {
	t.dropWork(keys.Orphan)
	o := t.addOrphan()
	t.env.Generation = 2
	t.arm(keys.Orphan, &checks.Place{Key: o.key})
	_, onlyCopy := t.harmOrphan(&o)
	onlyCopy = onlyCopy || slices.ContainsFunc(o.places, func(p checks.Place) bool { return p.InSlot() })
	readable := t.home().Served(o.key) == t.home().Lookup(o.key)
	t.failAt = t.random.IntN(60)
	if t.audit(keys.Orphan, 6); onlyCopy && readable && t.home().Lookup(o.key) == nil {
		t.wrong("the orphan duty deletes " + o.key + ", which may be the only copy of its records")
	}
}
