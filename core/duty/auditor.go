package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// QueueSet says which drains an auditor runs. The zero set means all of them.
type QueueSet uint16

// Only is the set of these queues.
func Only(qs ...keys.Queue) (s QueueSet) {
	for _, q := range qs {
		s |= 1 << q
	}
	return s
}

// Has reports whether the queue's drain runs.
func (s QueueSet) Has(q keys.Queue) bool { return s == 0 || s&(1<<q) != 0 }

// Work is a queue, and the duty for its markers.
type Work[M any] struct {
	Queue keys.Queue
	Run   Run[M]
}

// Which duty works on which queue.
var (
	TeardownWork  = Work[Teardown]{keys.Teardown, (*Teardown).Step}
	SettleWork    = Work[Settle]{keys.Settle, (*Settle).Step}
	RetentionWork = Work[Retention]{keys.Retention, (*Retention).Step}
	ReapWork      = Work[ReapCheck]{keys.Reap, (*ReapCheck).Step}
	TrimCheckWork = Work[TrimCheck]{keys.TrimCheck, (*TrimCheck).Step}
	DenormWork    = Work[SettleRewrite]{keys.Denorm, (*SettleRewrite).Step}
	GCWork        = Work[GCRewrite]{keys.GC, (*GCRewrite).Step}
	OrphanWork    = Work[Orphan]{keys.Orphan, (*Orphan).Step}
)

// Drains holds a drain for each of the eight queues.
type Drains struct {
	teardown  Drain[Teardown]
	settle    Drain[Settle]
	retention Drain[Retention]
	reap      Drain[ReapCheck]
	trimCheck Drain[TrimCheck]
	denorm    Drain[SettleRewrite]
	gc        Drain[GCRewrite]
	orphan    Drain[Orphan]
}

// Step steps the drain of one queue, for ever.
func (d *Drains) Step(t core.Turn, e *core.Env, q keys.Queue) { d.run(t, e, q, false) }

// Pass steps the drain of one queue, and reports whether one pass is over.
func (d *Drains) Pass(t core.Turn, e *core.Env, q keys.Queue) bool { return d.run(t, e, q, true) }

func (d *Drains) run(t core.Turn, e *core.Env, q keys.Queue, onePass bool) bool {
	switch q {
	case keys.Teardown:
		return runDrain(&d.teardown, t, e, TeardownWork, onePass)
	case keys.Settle:
		return runDrain(&d.settle, t, e, SettleWork, onePass)
	case keys.Retention:
		return runDrain(&d.retention, t, e, RetentionWork, onePass)
	case keys.Reap:
		return runDrain(&d.reap, t, e, ReapWork, onePass)
	case keys.TrimCheck:
		return runDrain(&d.trimCheck, t, e, TrimCheckWork, onePass)
	case keys.Denorm:
		return runDrain(&d.denorm, t, e, DenormWork, onePass)
	case keys.GC:
		return runDrain(&d.gc, t, e, GCWork, onePass)
	case keys.Orphan:
		return runDrain(&d.orphan, t, e, OrphanWork, onePass)
	}
	panic("duty: no such queue")
}

func runDrain[M any](d *Drain[M], t core.Turn, e *core.Env, w Work[M], onePass bool) bool {
	if onePass {
		return d.Pass(t, e, w.Queue, w.Run)
	}
	d.Step(t, e, w.Queue, w.Run)
	return false
}

// Auditor is the root of an audit process: it registers itself, so that the
// shards are shared out among those that are alive, and runs the eight drains
// side by side, for ever. Its zero value runs all of them.
type Auditor struct {
	Queues QueueSet

	registrar registrar
	early     earlyRewrite
	late      lateSweep
	damage    damageWatch
	deadStars deadStarWatch
	drains    Drains
}

// earlyBranch follows the branches of the queues and of the registrar.
const earlyBranch = core.Branch(keys.Queues + 1)

const lateBranch = core.Branch(keys.Queues + 4)

const damageBranch = core.Branch(keys.Queues + 5)

const deadStarBranch = core.Branch(keys.Queues + 6)

// Step never finishes.
func (a *Auditor) Step(t core.Turn, e *core.Env) bool {
	to, replied := t.Addressed()
	if !replied || to == core.Branch(keys.Queues) {
		a.registrar.step(t.Branch(core.Branch(keys.Queues)), e)
	}
	if e.Dials.StagedBytes > 0 && a.Queues.Has(keys.Denorm) && (!replied || to == earlyBranch) {
		a.early.Step(t.Branch(earlyBranch), e)
	}
	if e.Dials.LateSweep > 0 && a.Queues.Has(keys.TrimCheck) && (!replied || to == lateBranch) {
		a.late.Step(t.Branch(lateBranch), e)
	}
	if e.Dials.DamageEvery > 0 && a.Queues.Has(keys.Reap) && (!replied || to == damageBranch) {
		a.damage.Step(t.Branch(damageBranch), e)
	}
	if watchesDeadStars(&e.Dials) && a.Queues.Has(keys.Settle) && (!replied || to == deadStarBranch) {
		a.deadStars.Step(t.Branch(deadStarBranch), e)
	}
	for q := range keys.Queue(keys.Queues) {
		if a.Queues.Has(q) && (!replied || to == core.Branch(q)) {
			a.drains.Step(t.Branch(core.Branch(q)), e, q)
		}
	}
	return false
}

// registrar keeps auditor/{id} standing while the process lives: its session may
// be lost, and the row with it, and come back. Without space in the metastore it
// cannot register, and audits all the same (placement is an optimisation).
type registrar struct {
	at   registrarStep
	call core.Call
}

type registrarStep uint8

const (
	registrarLook registrarStep = iota
	registrarPut
	registrarWait
)

func (g *registrar) step(t core.Turn, e *core.Env) {
	for {
		switch core.AtStep(&t, g.at) {
		case registrarLook:
			r, ok := g.call.AwaitFunc(t, func() core.Op { return core.Get(keys.Auditor(e.Process)) })
			if !ok {
				return
			}
			if g.at = registrarWait; r.Outcome == core.Absent {
				g.at = registrarPut
			}
		case registrarPut:
			_, ok := g.call.AwaitFunc(t, func() core.Op {
				key := keys.Auditor(e.Process)
				return core.Txn(core.IfMissing(key), core.PutLeased(key, format.EncodeNumber(uint64(max(t.Now, 0)))))
			})
			if !ok {
				return
			}
			g.at = registrarWait
		case registrarWait:
			if _, ok := g.call.AwaitFunc(t, func() core.Op { return core.Wait(t.Now + e.Dials.SessionTTL) }); !ok {
				return
			}
			g.at = registrarLook
		}
	}
}
