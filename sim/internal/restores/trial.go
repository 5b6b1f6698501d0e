package restores

import (
	"math/bits"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// trials chooses the instants at which a copy of the buckets is restored. A run with TriesEveryChange
// takes each change of the buckets. The others take the instants at which a mistake still shows.
type trials struct {
	manifest  string                   // the newest that has landed
	deleted   bool                     // an object has gone since the older backup was last tried
	unlogged  [sim.AskSetting + 1]uint // acknowledgements while some change was not logged
	past      past
	ofDeletes int             // trials so far
	uncovered []*world.Object // see followLosses
	otherLogs []*world.Object // likewise
	losses    int             // backups before which objects were lost
	lossy     int             // restores under faults so far
}

// tryAfter tries a backup at the last instant at which it is needed: in turn the oldest of the undo window,
// and the second newest. No delete is ever undone, so that judges all deletes under its floor.
func (c *Cluster) tryAfter(change *world.Change) {
	t := &c.trials
	t.deleted = t.deleted || change.Kind == world.ObjectDel && checks.HoldsRecords(change.Key)
	if !c.LosesMetastore() {
		return
	}
	if c.followPast(); c.lost || change.Store == "" {
		return
	}
	c.stepCopier()
	c.followLosses(change)
	if c.Faulty() && c.Options.TriesEveryChange {
		c.tryRestore(c.World.Clone(), c.Count.Restores.Trials%2 == 0, "after "+change.String())
	}
	if b, err := keys.ParseManifest(change.Key); err == nil && change.Key > t.manifest {
		c.tryPast(change, b)
		if t.manifest = change.Key; t.deleted {
			before := c.World.Clone()
			before.Bucket(change.Store).Remove(change.Key)
			t.deleted = false
			if t.ofDeletes++; t.ofDeletes%2 == 0 {
				c.tryRestore(before, true, "before "+change.Key)
			} else {
				c.tryRestore(before, false, "before "+change.Key+", from "+c.leaveOldest(before).Manifest())
			}
		}
	}
}

// TryAcknowledged is called when a client has been told something. While a change is not logged, it
// tries a restore: the first time, the second, the fourth and so on, for each kind of request.
func (c *Cluster) TryAcknowledged(q sim.RequestKind) {
	if c.lost {
		return
	}
	if _, waits := c.World.Meta.Lookup(keys.ChangePrefix + keys.StampKey); waits {
		c.trials.unlogged[q]++
		if bits.OnesCount(c.trials.unlogged[q]) == 1 {
			c.tryRestore(c.World.Clone(), false, "at an acknowledgement, which the gate has let pass while a change is not logged")
		}
	}
}

// TryAtRest restores a copy of the cluster at rest.
func (c *Cluster) TryAtRest() { c.tryRestore(c.World.Clone(), false, "at rest") }

// tryRestore restores a copy of the world without faults, and judges the result.
func (c *Cluster) tryRestore(w *world.World, fromOlder bool, when string) {
	if c.FoundBreach() != nil || c.judge == nil || !c.LosesMetastore() {
		return
	}
	defer c.BeginTrial()()
	w.RestoreAll()
	c.Count.Restores.Trials++
	if when = "a restore " + when; fromOlder {
		when += ", from the older backup"
		c.damageNewest(w)
	}
	order := c.order()
	if row, _ := w.Meta.Lookup(keys.ClusterKey); c.Count.Restores.Trials%3 == 0 {
		order.NewCluster = row.Val // The backups came after the server had looked for them, and must win.
	}
	order.RevokeTokens = c.Count.Restores.Trials%3 == 1 // No other row may go with them. Host seeds judge the tokens.
	var again *world.World
	if c.Count.Restores.Trials%4 == 0 {
		again = w.Clone()
	}
	switch report, v := c.restoreAlone(w, order); {
	case v != core.Done:
		c.BreakLaw(law.Acked, "%s fails while %s: %s %v", when, report.Phase, report.Why, report.Losses)
	case !fromOlder && report.Damaged != nil:
		c.BreakLaw(law.Acked, "%s finds %s damaged", when, report.Damaged[0])
	case report.Void > int64(len(c.undoneLogs)): // The checks below still demand all that was acknowledged.
		c.BreakLaw(law.Acked, "%s leaves out %d log objects, and rollbacks have undone only %d", when, report.Void, len(c.undoneLogs))
	default:
		c.judgeChanges(w, when)
		c.judge.JudgeCopy(w, when)
		c.judgeAbsorbed(w, when)
		if again != nil {
			c.tryStragglers(again, order, &report, when)
		}
	}
}

// restoreAlone restores a world's metastore without faults, and judges the cuts of its chains.
func (c *Cluster) restoreAlone(w *world.World, order *restore.Order) (restore.Report, core.Verdict) {
	w.Meta = world.Meta{}
	for _, bucket := range w.Buckets() {
		bucket.Down = false
	}
	var r restore.Restore
	c.NoteInput(*order)
	v := c.runAlone(w, func(t core.Turn, e *core.Env) core.Verdict { return r.Step(t, e, order) })
	if v == core.Done {
		c.judgeCuts(w, order, r.Report.Backup)
	}
	return r.Report, v
}

// damageNewest damages the last part of the newest backup in every store.
func (c *Cluster) damageNewest(w *world.World) {
	newest, last := c.backups(w).Backups[0], uint32(0)
	for _, bucket := range w.Buckets() {
		for bucket.Lookup(newest.Part(last+1)) != nil {
			last++
		}
	}
	for _, bucket := range w.Buckets() {
		if bucket.Lookup(newest.Part(last)) != nil {
			bucket.Damage(newest.Part(last), world.Literal("damaged"))
		}
	}
}

// backups lists the backups in all standard stores, also in those that are down.
func (c *Cluster) backups(w *world.World) *backup.List {
	for _, bucket := range w.Buckets() {
		if bucket.Down {
			bucket.Down = false
			defer func() { bucket.Down = true }()
		}
	}
	var list backup.List
	c.runAlone(w, func(t core.Turn, e *core.Env) core.Verdict {
		if list.Run(t, e.Stores.ByClass[core.Standard]) {
			return core.Done
		}
		return core.Working
	})
	return &list
}

// mostAlone bounds the effects of a machine that runs alone.
const mostAlone = 100_000

// runAlone runs a machine on a world, outside the run's time and without faults. It returns Working
// for one that does not end.
func (c *Cluster) runAlone(w *world.World, step func(core.Turn, *core.Env) core.Verdict) core.Verdict {
	env := &core.Env{Dials: c.Dials, Stores: c.Stores, Process: "alone", Generation: 1}
	x := c.TrialExchange(c.Now())
	var inFlight []core.Effect
	v := step(x.Start(), env)
	c.TrialTurn(&x, "", nil)
	for n := 0; v == core.Working && n < mostAlone; n++ {
		inFlight = append(inFlight, x.Effects...)
		effect, reply := &inFlight[len(inFlight)-1], core.Reply{}
		if inFlight = inFlight[:len(inFlight)-1]; effect.Op.Kind == core.KWait {
			x.Now = max(x.Now, effect.Op.Until)
		} else {
			reply = w.Apply(&effect.Op, world.When{Now: x.Now, Admitted: x.Now})
		}
		v = step(x.Deliver(effect.Path, reply), env)
		c.TrialTurn(&x, "", nil)
	}
	return v
}
