package restores

import (
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim/world"
)

// A rollback can undo a change whose log object is still on its way. That object is void only if it has a
// term, and the next term begins before the next stamp. So no stamp passes a gate until its fleet has a term.
//
// In production each process takes a term of its own. Here the first server's counts for the whole fleet,
// because each client is a process too.

// logPosition is how far a metastore has got in the change log.
type logPosition struct {
	rev, stamp int64
	term       format.Term
}

func positionOf(m *world.Meta) *logPosition {
	stamp, _ := m.Lookup(keys.StampKey)
	row, _ := m.Lookup(keys.TermKey)
	term, _ := format.DecodeTerm(row.Val) // An absent row has proposed none.
	return &logPosition{m.Rev(), stamp.Rev, term}
}

// awaitsTerm reports whether a fleet may not stamp yet. A term can void nothing without a rollback or a late
// log object. The other fleets therefore stamp at once, and so also cover the logs of releases without terms.
func (c *Cluster) awaitsTerm(f *fleet) bool {
	termsMatter := f.isSnapshot || (c.LosesMetastore() && c.Options.LateCreates)
	return termsMatter && !f.hasTerm
}

// stepTerm has a server try to take a term, and again after each check while its fleet awaits one. It reports
// whether an effect is in flight.
func (g *gate) stepTerm(t core.Turn) bool {
	if g.termTried && g.checks > g.checksAtTerm && !g.done && g.cluster.awaitsTerm(g.fleet) {
		g.term, g.termTried = backup.TakeTerm{}, false
	}
	if g.termTried {
		return false
	}
	v := g.term.Step(t, &g.proc.Env)
	g.judgeFinding(g.term.Finding)
	if v == core.Done && g.term.Finding == backup.Sound {
		g.fleet.hasTerm = true
	}
	g.termTried, g.checksAtTerm = v != core.Working, g.checks
	return !g.termTried
}

// noteStraggler notes the late object of a proposal, a change or a backup that a rollback has undone. It shows the
// rollback, although the check of the snapshot may have passed. A log object does so only until the next term.
func (c *Cluster) noteStraggler(writer *fleet, key string) {
	if writer == nil || writer.rolledBackTo == nil {
		return
	}
	for f := writer.successor; f != nil; f = f.successor { // The processes of a lost metastore may still run.
		c.noteStragglerFor(f, writer.rolledBackTo, key)
	}
}

func (c *Cluster) noteStragglerFor(f *fleet, kept *logPosition, key string) {
	if generation, term, err := keys.ParseTermObject(key); err == nil {
		if f.isSnapshot && generation == f.generation && term > kept.term.Proposed {
			f.lacksTerm = true
		}
		return
	}
	if b, isBackup := backupOf(key); isBackup {
		if f.isSnapshot && b.Generation == f.generation && b.Rev > kept.rev {
			f.lacksLog = true
		}
		return
	}
	generation, stamp, term, err := keys.ParseLogInTerm(key)
	undone := stamp > kept.stamp || term > keys.LogTermOf(kept.term.Current) // No run has so many terms that they wrap.
	if err != nil || !undone {
		return
	}
	if !slices.Contains(c.undoneLogs, key) {
		c.undoneLogs = append(c.undoneLogs, key)
	}
	if f.isSnapshot && generation == f.generation && !f.hasTerm {
		f.lacksLog = true
	}
}

// backupOf returns the backup that a manifest or a hold names.
func backupOf(key string) (keys.Backup, bool) {
	if hold, err := keys.ParseHold(key); err == nil {
		return hold.Backup, true
	}
	b, err := keys.ParseManifest(key)
	return b, err == nil
}

// judgeFinding allows only the finding of a process that has outlived its metastore, or that a straggler explains.
func (g *gate) judgeFinding(finding backup.Finding) {
	switch f := g.fleet; {
	case finding == backup.Sound, finding == backup.Superseded && f.old != nil:
	case finding == backup.Forked && f.lacksTerm, finding == backup.SetBack && f.lacksLog:
		g.cluster.restoreRefused(f)
	default:
		g.cluster.BreakLaw(law.Drains, "%s refuses a sound metastore: %s", g.proc.Name, finding)
	}
}
