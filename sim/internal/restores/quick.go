package restores

import (
	"cmp"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/restore"
	"nova/sim"
)

// race is the restore of one lost metastore, as the processes that have outlived it meet it.
type race struct {
	old       *fleet
	manifests []core.Op   // of the unfinished backups, until they land
	chosen    keys.Backup // by the last attempt
	// lastSeen has the backups at the end of the full wait, or is nil. From then on the gate of an old
	// process admits no delete, so a manifest that lands later raises no floor that is used.
	lastSeen *backup.List
	slow     bool // an attempt has waited for the whole request lifetime

	waited core.Ms // by all attempts, until since
	since  core.Ms // when the wait began that runs; 0: none does
}

func (c *Cluster) isQuick() bool { return c.Options.QuickRestores && c.LosesMetastore() }

// Outruns reports whether old processes go on beside a restore that may not wait for them.
func (c *Cluster) Outruns() bool { return c.isQuick() && c.fleet.survives }

// IsReplaced reports whether a process must give no answer any more: a restore has waited for its last
// request, or the servers of a later metastore have started.
func (c *Cluster) IsReplaced(p *sim.Proc) bool {
	return c != nil && c.fleets[p].number < max(c.fenced, c.fleet.number)
}

// NoteAcked counts an acknowledgement that comes after a quick restore has begun to read.
func (c *Cluster) NoteAcked(p *sim.Proc) {
	if c.isOutrun(p) {
		c.Count.Restores.LateAcks++
	}
}

// isOutrun reports whether a restore has gone on without waiting for a process.
func (c *Cluster) isOutrun(p *sim.Proc) bool {
	return c.fleets[p] != nil && c.fleets[p].number < c.outrun && !c.IsFenced(p)
}

// beginRace is called just before a fleet loses the metastore. From now on its read lease is Options.OldLease.
func (c *Cluster) beginRace(f *fleet, survivors bool) (objects []core.Op) {
	if c.race = (race{old: f}); !c.isQuick() {
		return nil
	}
	if survivors {
		objects = c.beginBackups(f)
	}
	if c.Options.OldLease == sim.NoLease {
		f.lease = 0
		return objects
	}
	if f.lease = backup.UsualLease(&c.Dials); c.Options.OldLease == sim.ShortLease {
		f.lease = backup.ShortLease(&c.Dials)
	}
	if !survivors {
		f.lease = 0
	}
	c.World.Meta.Range("chain/", keys.PrefixEnd("chain/"), func(row core.Row) bool {
		if star, epoch, part, err := keys.ParseChain(row.Key); err == nil && part == keys.PartHead {
			if head, _ := format.DecodeChainHead(row.Val); head.State == format.ChainOpen {
				lease := core.Obj{Store: c.Stores.Home(core.Standard), Key: keys.ReadLease(star, f.generation, epoch, f.lease)}
				objects = append(objects, core.Create(lease, core.LiteralBody("read lease"), c.Dials.NotAfter(c.Now())))
			}
		}
		return true
	})
	return objects
}

// beginBackups returns the parts of backups that have confirmed the generation, and keeps their manifests back.
func (c *Cluster) beginBackups(f *fleet) (parts []core.Op) {
	for i := range c.Options.UnfinishedBackups {
		w := c.World.Clone()
		cluster, _ := w.Meta.Lookup(keys.ClusterKey)
		b := backup.Backup{Cluster: cluster.Val, Claim: cluster.Version} // As in a restore, it changes no row.
		var creates []core.Op
		v := c.runAlone(w, func(t core.Turn, e *core.Env) core.Verdict {
			e.Generation, e.Process = f.generation, fmt.Sprint("unfinished-", i)
			v := b.Step(t, e)
			for _, effect := range t.Effects {
				if effect.Op.Kind == core.KCreate {
					creates = append(creates, effect.Op)
				}
			}
			return v
		})
		for _, op := range creates {
			if v == core.Done && op.Key == b.Name.Manifest() {
				c.race.manifests = append(c.race.manifests, op)
			} else {
				parts = append(parts, op)
			}
		}
	}
	return parts
}

// follow takes the report of each step of an attempt.
func (c *Cluster) follow(fleet int, report *restore.Report) {
	r := &c.race
	if r.since != 0 {
		r.waited, r.since = r.waited+c.Now()-r.since, 0
	}
	if r.chosen = report.Backup; report.Phase == restore.Waiting {
		r.since = c.Now()
	}
	switch slow := report.Slow != ""; {
	case slow && report.Phase > restore.Waiting:
		c.fenced = max(c.fenced, fleet)
		if r.lastSeen == nil {
			r.lastSeen = c.backups(c.World)
		}
	case slow && !r.slow && c.isQuick():
		r.slow = true
		c.Count.Restores.Slow++
	case report.Phase > restore.Waiting:
		c.outrun = max(c.outrun, fleet)
	}
	// The manifests land as late as they can: once the attempt has chosen its backup, or waits for them.
	if manifests := r.manifests; manifests != nil && (r.slow || report.Phase > restore.Waiting) {
		r.manifests = nil
		c.CallAfter(0, func() {
			for _, op := range manifests {
				op.Until = c.Dials.NotAfter(c.Now())
				c.Intervene(op)
			}
		})
	}
}

// stretches reports whether the work of the restore takes no time for the old processes. In production it
// can be short beside a confirmation, and even beside a handover. Here it outlasts both.
func (c *Cluster) stretches() bool { return c.Outruns() && c.Options.InstantRestores && !c.race.slow }

// stretch gives an old process the last listing that can have lacked the generation, if only the
// restore's waits have taken time since.
func (g *gate) stretch(now core.Ms) {
	c := g.cluster
	if !c.lost || !g.started || g.fleet != c.race.old || !c.stretches() {
		return
	}
	age := c.race.waited
	if c.race.since != 0 {
		age += c.Now() - c.race.since
	}
	listed := backup.Instant{Wall: now - age, Steady: c.Now() - age}
	g.rules.Confirm(listed.Wall, now)
	g.renewLease(listed)
	// The listing moves on with the time that does not count, and must not catch up with a log object.
	if !slices.ContainsFunc(g.flushes[:], func(f flush) bool { return f.running && f.Logged }) {
		g.noteListing(listed)
	}
}

// endRace judges a restore that has just ended.
func (c *Cluster) endRace() {
	if slices.ContainsFunc(c.Processes(), func(p *sim.Proc) bool { return p.Alive() && c.isOutrun(p) }) {
		c.Count.Restores.Outrun++
	}
	chosen := c.race.chosen
	if floor := cmp.Or(c.race.lastSeen, c.backups(c.World)).Floor(chosen.Generation); floor > chosen.Rev {
		c.BreakLaw(law.Acked, "old processes may delete up to revision %d, and the restore has used the backup of revision %d", floor, chosen.Rev)
	}
}

// startDelay is how long the operator takes to start the servers on a metastore that is back.
func (c *Cluster) startDelay() core.Ms {
	switch {
	case c.stretches(): // The restore has counted time that has not passed for the old processes.
		return backup.LongestLease(&c.Dials)
	case c.isQuick():
		return 0
	}
	return c.Dials.RequestLife / 2
}
