package restore

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

func TestTheSweepKeepsWhatWasRewrittenBeforeALoss(t *testing.T) {
	rewritten, _ := format.EncodeTail(format.SettledObject, 0, nil)
	for name, lose := range map[string]func(*cluster) Order{
		"a slot": func(c *cluster) Order {
			c.fill(c.create("s"), 8)
			c.remove(keys.Slot("s", 1, 2))
			return Order{AcceptLoss: true}
		},
		"a store": func(*cluster) Order { return Order{Lost: []core.Store{"b"}} },
	} {
		c := newCluster(t)
		var objects []string
		for ; c.Generation <= 3; c.Generation++ { // Only the second restore has a loss.
			var order Order
			if c.Generation == 2 {
				order = lose(c)
			}
			key := keys.Settled{Bucket: "b", Stream: 1, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: c.Generation, CreatedRev: 1000}).Key()
			c.World.PutObject("a", key, world.Literal(rewritten), c.Now)
			c.Meta, objects = world.Meta{}, append(objects, key)
			if report, v := c.restore(order); v != core.Done {
				t.Fatalf("%s: the restore ends %s: %+v", name, v, report)
			}
		}
		c.Now += c.Dials.OrphanGrace
		c.runFor(c.Dials.BackupEvery, new(Sweep).Step)
		if left := c.keysUnder(settledPrefix); !slices.Equal(left, objects[:2]) {
			t.Errorf("%s: %q are left, want %q", name, left, objects[:2])
		}
	}
}

// Records 0 to 7 are in slots, which are not rewritten again yet. No slot has record 100.
func TestTheSweepKeepsWhatMayBeTheOnlyCopy(t *testing.T) {
	for _, first := range []uint64{0, 100} {
		c := newCluster(t)
		stream := c.create("s")
		c.fill(stream, 8)
		tail, _ := format.EncodeTail(format.SettledObject, 1, []format.Chunk{{Stream: stream, First: first, Count: 1, Len: 1}})
		key := keys.Settled{Bucket: "b", Stream: stream, Epoch: 1, First: first}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 1000}).Key()
		c.World.PutObject("a", key, world.Literal("x"+tail), c.Now)
		c.Meta = world.Meta{}
		if report, v := c.restore(Order{}); v != core.Done {
			t.Fatalf("the restore ends %s: %+v", v, report)
		}
		c.Generation, c.Now = 2, c.Now+c.Dials.OrphanGrace
		c.runFor(core.Ms(c.Dials.ParkAfter+1)*c.Dials.BackupEvery, new(Sweep).Step)
		rows := c.Rows(keys.RestoredRange())
		if left := c.keysUnder(settledPrefix); len(left) != 1 || len(rows) != 1 || (Held(rows) == 1) != (first == 100) {
			t.Errorf("record %d: %q are left, and %d of %d restores are held", first, left, Held(rows), len(rows))
		}
	}
}

// A backup that lands after a restore has chosen another names objects that the restore has orphaned.
func TestTheSweepWaitsWhileABackupFromBeforeTheRestoreIsKept(t *testing.T) {
	c := newCluster(t)
	rewritten, _ := format.EncodeTail(format.SettledObject, 0, nil)
	object := core.Obj{Store: "a", Key: keys.Settled{Bucket: "b", Stream: 1, Epoch: 1}.WithIncarnation(keys.Incarnation{Generation: 1, CreatedRev: 1000}).Key()}
	c.PutObject(object, rewritten)
	restoredAt := c.Now
	c.Must(core.Txn(core.Put(keys.Restored(2), format.Restored{Generation: 1, Rev: 1, At: restoredAt}.Encode())))
	c.Generation, c.Now = 2, c.Now+c.Dials.OrphanGrace
	for _, step := range []struct {
		floor core.Floor
		stays bool
	}{
		{core.Floor{}, true},
		{core.Floor{Rev: 1, Before: restoredAt}, true},
		{core.Floor{Rev: 1, Before: restoredAt + 1}, false},
	} {
		c.floor = step.floor
		c.runFor(c.Dials.BackupEvery, new(Sweep).Step)
		if got := c.HasObject(object); got != step.stays {
			t.Errorf("under the floor %+v the object stays: %t", step.floor, got)
		}
	}
}
