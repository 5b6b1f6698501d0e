// Package restores is the scene in which a cluster loses its metastore, or has it set back to a
// snapshot, while all other faults strike as usual. Beside the invariants of package law, it holds
// these two:
//
//   - Each retained backup restores, with every acknowledged record and change (trial.go).
//   - A metastore that was set back is refused, or violates nothing (disaster.go).
package restores

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/admin"
	"nova/core/backup"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/core/restore"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// keptRevisions is how far back the metastore can be read before it compacts.
const keptRevisions = 256

// scene is the clients, the operator and the judge of a run.
type scene struct {
	*sim.Sim
	ledger
	fleets       []*fleet   // oldest first; the last has the metastore
	judge        *law.Judge // nil: the metastore is lost, and not back yet
	serial       uint64     // of the last request
	requests     map[uint64]*request
	nextDisaster int64 // in effects
	stopped      bool
	trials       trials
	late         checks.Stragglers

	fenced         int // fleets below this number must write nothing that a restore reads
	noBackupsUntil core.Ms
	quotaHardship  bool // the metastore is full, or is about to be
}

// fleet is the processes that were started on one metastore.
type fleet struct {
	number     int
	generation uint32
	firstRev   int64        // at which the metastore was ready for them
	old        *world.World // holds their metastore once the cluster has lost it
	stars      []*actor
	auditors   []*actor
	leaders    map[uint64]*sim.Proc // by stream; never ranged over
}

// Scene sets a run up. Its dials must have BackupEvery.
func Scene(s *sim.Sim) {
	c := &scene{Sim: s, ledger: ledger{chunks: checks.NewLedger()}, requests: map[uint64]*request{}, late: checks.Stragglers{}}
	s.Count.Restores.Runs = 1
	s.SetClients(c)
	s.World.Raise(1 << 16) // A restored metastore has far lower revisions than the old one.
	s.World.Meta.KeepHistory(keptRevisions)
	cluster := format.Membership{Cluster: format.Cluster{ID: "sim"}, Stores: slices.Concat(s.Stores.ByClass[:]...),
		Agreement: format.AgreementOf(&s.Dials), Upgrade: format.Upgrade{To: format.Format2}}
	s.Intervene(core.Txn(core.Put(keys.ClusterKey, cluster.Encode()), core.Put(keys.GenerationKey, format.EncodeGeneration(1, format.Format2))))
	if s.Dials.UsesNotices() {
		s.Intervene(plan.EnableNotices())
	}
	for range backup.Retained { // as nova init does
		var b backup.Backup
		c.runAlone(s.World, func(t core.Turn, e *core.Env) core.Verdict { return b.Step(t, e) })
	}
	s.World.Changes, s.Laws = nil, c
	c.fleets = []*fleet{{}}
	c.resume()
}

func (c *scene) fleet() *fleet { return c.fleets[len(c.fleets)-1] }

// resume judges a metastore that is ready, and starts the stars and auditors on it.
func (c *scene) resume() {
	f := c.fleet()
	row, _ := c.World.Meta.Lookup(keys.GenerationKey)
	generation, _ := format.DecodeNumber(row.Val) // The judge reports a damaged row.
	f.generation, f.firstRev, f.leaders = uint32(generation), c.World.Meta.Rev(), map[uint64]*sim.Proc{}
	c.judge, c.nextDisaster = c.judgeWorld(c.World, "on the new metastore"), 0
	if c.hardship() == noBackupsAtFirst {
		c.noBackupsUntil = c.hardshipEnd()
	}
	for i, class := range []core.Class{core.Standard, core.Class(c.Seed / 2 % 2)} {
		f.stars = append(f.stars, c.newStar(f, fmt.Sprint("star-", i), class))
	}
	for i := range 1 + c.Seed/4%2 {
		f.auditors = append(f.auditors, c.newAuditor(f, fmt.Sprint("auditor-", i)))
	}
	c.CallAfter(0, func() {
		for _, a := range slices.Concat(f.stars, f.auditors) {
			c.ensureRunning(a)
		}
	})
	c.CallAfter(c.Dials.ReadGrace, func() { c.cutAll(func(a *actor) bool { return a.fleet.number < f.number }) })
}

func (c *scene) ensureRunning(a *actor) {
	if c.Running(a) == nil && a.MayRestart() && c.FoundBreach() == nil {
		c.StartProcess(a)
	}
}

func (c *scene) cutAll(which func(*actor) bool) {
	for _, p := range slices.Clone(c.Processes()) {
		if p.Alive() && which(p.Actor.(*actor)) {
			c.CutProcess(p)
		}
	}
}

func (c *scene) newStar(f *fleet, name string, class core.Class) *actor {
	return &actor{scene: c, fleet: f, name: name, role: roleStar, restarts: true, begin: func() stepper {
		return (&serve.Star{Name: name, Class: class}).Step
	}}
}

func (c *scene) newAuditor(f *fleet, name string) *actor {
	return &actor{scene: c, fleet: f, name: name, role: roleAuditor, restarts: true, begin: func() stepper {
		var auditor duty.Auditor
		var sweep restore.Sweep
		return func(t core.Turn, e *core.Env) bool {
			sweep.Step(t.Branch(branchSweep), e)
			return auditor.Step(t, e)
		}
	}}
}

// StopRequests cuts the stars, so that every chain must be settled and trimmed.
func (c *scene) StopRequests(*sim.Sim) {
	c.stopped = true
	c.beginLastHardship()
	c.cutAll(func(a *actor) bool { return a.role == roleStar })
}

// UnfinishedWork returns what is left to do, or "".
func (c *scene) UnfinishedWork(*sim.Sim) string {
	f := c.fleet()
	for _, a := range f.auditors {
		c.ensureRunning(a)
	}
	if c.judge == nil || c.quotaHardship {
		return "the metastore is not back"
	}
	for _, p := range c.Processes() {
		if a := p.Actor.(*actor); a.role != roleAuditor || a.fleet != f {
			return p.Name + " still runs"
		}
	}
	from, end := keys.ParkRange()
	c.World.Meta.Range(from, end, func(core.Row) bool {
		var unpark admin.Unpark
		c.startClient(f, "unpark", func(t core.Turn, e *core.Env) bool { return unpark.Step(t, e, &admin.Unparking{}) != core.Working })
		return false
	})
	if left := law.JudgeAtRest(snapshot(c.World), &c.Dials); len(left) > 0 {
		return left[0].String()
	}
	return c.unpruned()
}

// unpruned names an object of a backup or of the log that no restore would read, or "".
func (c *scene) unpruned() string {
	retained := c.backups(c.World).Newest(c.fleet().generation)
	oldest := retained[len(retained)-1]
	for _, bucket := range c.World.Buckets() {
		for i := range bucket.Len() {
			key := bucket.Object(i).Key
			manifest, noManifest := keys.ParseManifest(key)
			part, _, noPart := keys.ParsePart(key)
			_, _, noLog := keys.ParseLog(key)
			if noManifest == nil && !slices.Contains(retained, manifest) || noPart == nil && part.Manifest() < oldest.Manifest() ||
				noLog == nil && key < keys.LogEnd(oldest.Generation, oldest.Rev) {
				return fmt.Sprintf("%s/%s is not pruned", bucket.Name, key)
			}
		}
	}
	return ""
}

// ReadEverything judges the cluster at rest, and a restore of it.
func (c *scene) ReadEverything(*sim.Sim) {
	c.judgeWorld(c.World, "at rest")
	c.judgeAbsorbed(c.World, "at rest")
	c.tryRestore(c.World.Clone(), false, "at rest")
	c.cutAll(func(a *actor) bool { a.restarts = false; return true }) // Backups never end, so there is no still phase.
}
