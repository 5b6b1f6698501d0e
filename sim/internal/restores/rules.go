package restores

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim/world"
)

// A wrong decision of package backup does harm only beside a restore or a copy of the metastore. So
// these rules judge each where it is made, by their own arithmetic.

// isOlder reports whether either clock has counted more than a span from one instant to another.
func isOlder(from, to backup.Instant, span core.Ms) bool {
	return max(to.Wall-from.Wall, to.Steady-from.Steady) > span
}

// renewLease renews the read lease with a check that began at an instant.
func (g *gate) renewLease(began backup.Instant) {
	if g.lease.Renew(began); began.Steady >= g.renewed.Steady {
		g.renewed = began
	}
}

func provesTail(op *core.Op) bool {
	return op.Kind == core.KGet && strings.HasPrefix(op.Key, "chain/") && strings.HasSuffix(op.Key, "/"+keys.PartHead)
}

// isConfirmed reports whether the generation was confirmed recently enough for a reply, and judges that.
func (g *gate) isConfirmed(now core.Ms, op *core.Op) bool {
	d := &g.proc.Env.Dials
	trusts := g.rules.Trusts(d, now, op)
	if age := now - g.rules.Confirmed(); trusts && age > d.Admission && (op.IsStore() || provesTail(op)) {
		g.cluster.BreakLaw(law.Acked, "the gate of %s trusts %s, and has confirmed its generation %d ms ago", g.proc.Name, op, age)
	}
	return trusts
}

// judgeLease is called for a reply that counts.
func (g *gate) judgeLease(op *core.Op, now backup.Instant) {
	listsSlots := op.Kind == core.KList && strings.HasPrefix(op.Key, "chain/")
	if span := g.fleet.lease; span != 0 && (provesTail(op) || listsSlots) && isOlder(g.renewed, now, span) {
		g.cluster.BreakLaw(law.Acked, "the gate of %s trusts %s at %+v, and its read lease of %d ms began at %+v",
			g.proc.Name, op, now, span, g.renewed)
	}
}

// noteListing takes a listing of the terms that began at an instant.
func (g *gate) noteListing(began backup.Instant) {
	if g.rules.Listed(began); began.Steady >= g.listed.Steady {
		g.listed = began
	}
}

// flushCounts reports whether the gate may act on a log object, and judges that.
func (g *gate) flushCounts(logged backup.Instant) bool {
	d := &g.proc.Env.Dials
	counts := g.rules.FlushCounts(d, logged)
	if counts && isOlder(g.listed, logged, min(250, d.RequestLife/32)) {
		g.cluster.BreakLaw(law.Acked, "%s acts on a log object of %+v, and last listed the terms at %+v", g.proc.Name, logged, g.listed)
	}
	return counts
}

// oldestNeeded returns the backup from which the whole undo window is restored, among those of a generation
// that are given newest first. It is the second newest or an older one, and zero if there is none.
func (c *Cluster) oldestNeeded(all []keys.Backup, generation uint32) (oldest keys.Backup) {
	own := slices.DeleteFunc(slices.Clone(all), func(b keys.Backup) bool { return b.Generation != generation })
	for i := 1; i < len(own); i++ {
		oldest = own[i]
		if slices.ContainsFunc(own[:i], func(newer keys.Backup) bool { return newer.Began-oldest.Began >= c.Dials.ReadGrace }) {
			break
		}
	}
	return oldest
}

// floor returns the floor of a generation, and judges it.
func (c *Cluster) floor(generation uint32) core.Floor {
	list := c.backups(c.World)
	floor := list.FloorOf(generation, &c.Dials)
	oldest := c.oldestNeeded(list.Backups, generation)
	if own := list.Newest(generation); list.Answered < len(c.Stores.ByClass[core.Standard]) && len(own) > 0 && own[0].Began-oldest.Began < c.Dials.ReadGrace {
		oldest = keys.Backup{} // A lost store may have the backup with which the window begins.
	}
	if floor.Rev != oldest.Rev {
		c.BreakLaw(law.Bytes, "the floor is %d, and the undo window begins with %s", floor.Rev, oldest.Manifest())
	}
	if f := c.fleet; c.Serves() && generation == f.generation && list.Answered == len(c.Stores.ByClass[core.Standard]) {
		if floor.Rev < f.floor {
			c.BreakLaw(law.Bytes, "the floor falls from %d to %d, so a backup counts again whose objects may be gone", f.floor, floor.Rev)
		}
		// A late manifest of a restore can lower the first floor, but all backups of a restore have the same rows.
		if slices.ContainsFunc(list.Backups, func(b keys.Backup) bool { return b.Generation == generation && b.Rev < floor.Rev }) {
			f.floor = floor.Rev
		}
	}
	return floor
}

// judgePrune holds that a manifest goes only when later backups have covered the undo window.
func (c *Cluster) judgePrune(change *world.Change) {
	b, err := keys.ParseManifest(change.Key)
	if err != nil {
		return
	}
	if change.Kind == world.ObjectPut && !slices.Contains(c.manifests, b) {
		c.manifests = append(c.manifests, b)
	}
	if change.Kind != world.ObjectDel || !c.Serves() {
		return
	}
	later := slices.DeleteFunc(slices.Clone(c.manifests), func(x keys.Backup) bool { return x.Manifest() <= change.Key })
	spansWindow := func(x keys.Backup) bool {
		return slices.ContainsFunc(later, func(y keys.Backup) bool { return y.Began-x.Began >= c.Dials.ReadGrace })
	}
	if !slices.ContainsFunc(later, spansWindow) {
		c.BreakLaw(law.Acked, "%s is deleted, and the later backups do not span the undo window", change.Key)
	}
}

// judgeSwept holds that the sweep deletes an object only when no backup of its generation, or of an earlier
// one, is kept. A restore may have skipped a backup that names the object, and a recovery may use that.
func (g *gate) judgeSwept(key string) {
	c := g.cluster
	object, _ := keys.ParseSettled(key) // The sweep has parsed it.
	kept := c.backups(c.World).Recoverable(g.proc.Env.Generation, c.Dials.ReadGrace)
	if n := len(kept); n > 0 && kept[n-1].Generation <= object.Inc.Generation {
		c.BreakLaw(law.Bytes, "%s sweeps %s, and %s is still kept", g.proc.Name, key, kept[n-1].Manifest())
	}
}

// judgeManifest holds that a store refuses every snapshot from before a backup once it is sent the manifest,
// which may land at any later time. The log does that for a backup that has stamped.
func (g *gate) judgeManifest(op *core.Op) {
	c := g.cluster
	if op.Kind != core.KCreate || g.fleet.old != nil || c.judge == nil {
		return
	}
	b, err := keys.ParseManifest(op.Key)
	if stamp, _ := c.World.Meta.Lookup(keys.StampKey); err != nil || stamp.Rev >= b.Rev {
		return
	}
	snapshot, ok := c.World.Meta.At(b.Rev - 1)
	if !ok {
		return
	}
	defer c.BeginTrial()()
	w := c.World.Clone()
	w.Meta, w.Bucket(op.Store).Down = snapshot, false
	var check backup.Check
	v := c.runAlone(w, func(t core.Turn, _ *core.Env) core.Verdict {
		return check.Step(t, &g.proc.Env, op.Store, backup.CheckRows)
	})
	if v == core.Done && check.Finding == backup.Sound {
		c.BreakLaw(law.Acked, "%s sends %s to %s, which accepts a snapshot that would give that revision out again",
			g.proc.Name, op.Key, op.Store)
	}
}
