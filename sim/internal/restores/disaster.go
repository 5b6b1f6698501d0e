package restores

import (
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim"
	"nova/sim/world"
)

// What a request of the kind "lose" names in Key.
const (
	loseMetastore = "metastore" // Force: the old processes go on; Part 1: the newest backup is damaged
	loseRevisions = "revisions" // the last SeqNum of them; Force: the snapshot's revision is bumped
	loseSpace     = "space"     // for HoldFor
)

func (c *scene) drawDisaster() *sim.Request {
	tape, meta := c.Tape(), &c.World.Meta
	r := &sim.Request{Kind: sim.AskLose.String(), Force: tape.Chance(1, 2)}
	switch n := tape.Choose(8); {
	case n == 7 && !meta.NoSpace():
		r.Key, r.HoldFor = loseSpace, 8*c.Dials.ReadGrace
	case n >= 5 || n >= 2 && meta.NoSpace(): // Mostly to just before or after the stamp, where the check decides.
		stamp, _ := meta.Lookup(keys.StampKey)
		r.Key, r.SeqNum = loseRevisions, uint64(max(0, meta.Rev()-stamp.Rev+int64(tape.Choose(4))-2))
		if tape.Chance(1, 3) {
			r.SeqNum = uint64(tape.Choose(keptRevisions >> tape.Choose(6)))
		}
	default:
		r.Key, r.Part = loseMetastore, tape.Choose(3)/2
	}
	return r
}

func (c *scene) strike(r *sim.Request) (whyNot string) {
	if c.judge == nil {
		return "the metastore is lost already"
	}
	c.nextDisaster = 0
	switch r.Key {
	case loseSpace:
		c.World.Meta.ExceedQuota(0)
		c.CallAfter(r.HoldFor, func() { c.World.Meta.SetNoSpace(false) })
	case loseRevisions:
		c.setBack(r.SeqNum, r.Force)
	default:
		if c.retire(r.Force); r.Part == 1 {
			c.damageNewest(c.World)
		}
		c.startRestore()
	}
	return ""
}

// retire leaves the metastore to the processes that use it, and gives the cluster an empty one.
func (c *scene) retire(survivors bool) {
	f := c.fleet()
	f.old, c.World.Meta, c.judge = &world.World{Meta: c.World.Meta}, world.Meta{}, nil
	c.World.Meta.KeepHistory(keptRevisions)
	c.fleets = append(c.fleets, &fleet{number: f.number + 1, generation: f.generation})
	if survivors {
		c.Count.Restores.WithOldProcesses++
	} else {
		c.cutAll(func(*actor) bool { return true })
	}
}

// operate runs a command of the operator again and again, until the metastore is back or replaced.
func (c *scene) operate(role string, begin func() stepper) {
	a := &actor{scene: c, fleet: c.fleet(), name: "operator", role: role, begin: begin}
	a.ended = func() {
		c.CallAfter(c.Dials.BackoffFirst, func() {
			if c.judge == nil && a.fleet.old == nil && c.FoundBreach() == nil {
				c.StartProcess(a)
			}
		})
	}
	a.ended()
}

// startRestore restores the metastore. A fault may make an attempt give up, as a damaged read does.
func (c *scene) startRestore() {
	c.operate(roleRestore, func() stepper {
		var r restore.Restore
		mayFail, fleet := c.Faulty(), c.fleet().number
		return func(t core.Turn, e *core.Env) bool {
			v := r.Step(t, e, &restore.Order{})
			if r.Report.Phase > restore.Waiting {
				c.fenced = max(c.fenced, fleet)
			}
			if v == core.Broken && !mayFail && c.judge == nil {
				c.BreakLaw(law.Acked, "the restore fails: %s %v", r.Report.Why, r.Report.Losses)
			}
			return v != core.Working
		}
	})
}

// judgeFence judges an object that lands. A restore that has chosen its backup would miss it. Only
// a part of a backup does no harm, without its manifest, and a straggler, which nobody acknowledges.
func (c *scene) judgeFence(change *world.Change) {
	if change.Kind != world.ObjectPut || strings.HasPrefix(change.Key, keys.PartsPrefix) || c.LandingEffect().Straggles() {
		return
	}
	if p := c.LandingEffect().Proc; p.Actor.(*actor).fleet.number < c.fenced {
		c.BreakLaw(law.Acked, "%s of an ended generation writes %s after the restore's wait", p.Name, change.Key)
	}
}

// setBack replaces the metastore by a snapshot. Its processes lose their connections, and so drop
// their machines. It is back after their requests have expired (docs/backup.md has that limit).
func (c *scene) setBack(revisions uint64, bump bool) {
	rev := max(c.World.Meta.Rev()-int64(min(revisions, keptRevisions)), c.fleet().firstRev)
	snapshot, _ := c.World.Meta.At(rev) // The history reaches that far.
	whole := rev == c.World.Meta.Rev()
	c.retire(false)
	if c.World.Meta = snapshot; bump {
		c.World.Raise(rev + 1<<20)
	}
	c.CallAfter(c.Dials.RequestLife+c.Dials.Skew, func() { c.operate(roleHost, func() stepper { return c.checkSnapshot(whole) }) })
}

// checkSnapshot is the check of a process that starts. If it passes, the cluster goes on, and is
// judged as ever. If not, the operator restores.
func (c *scene) checkSnapshot(whole bool) stepper {
	var check backup.Check
	stores := c.Stores.ByClass[core.Standard]
	return func(t core.Turn, e *core.Env) bool {
		for ; len(stores) > 0; stores, check = stores[1:], (backup.Check{}) {
			switch v := check.Step(t, e, stores[0], backup.CheckRows); {
			case v != core.Done:
				return v != core.Working
			case check.Finding == backup.Sound:
			case whole:
				c.BreakLaw(law.Drains, "a snapshot that lacks nothing is refused: %s", check.Finding)
				return true
			default:
				c.Count.Restores.Refused++
				c.CallAfter(0, func() { c.retire(false); c.startRestore() })
				return true
			}
		}
		c.Count.Restores.Accepted++
		c.resume()
		return true
	}
}
