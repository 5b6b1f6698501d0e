// Package erasures runs the auditors' erasure watch beside the cluster of a run, and judges the erasure time against
// the objects in the run's buckets.
//
// The watch reads the run's rows and objects between the changes that the other processes make. But it writes a row
// of its own, and draws from a source of its own, so a run is the same with and without it. Its auditor crashes,
// stalls, loses replies and has a wrong clock.
//
//	erasures.go  the auditor, and what it sees
//	judge.go     the objects that must be gone
//
// A violation is one of invariant 1, and its message begins with "the erasure time".
package erasures

import (
	"math/rand/v2"
	"slices"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/witness"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// Cluster is what the scene knows of its cluster.
type Cluster interface {
	// Serves reports whether the metastore is the cluster's, and not lost.
	Serves() bool
}

// Watches is the erasure watch of one run, through all starts of its auditor.
type Watches struct {
	judge
	cluster Cluster
	random  *rand.Rand
	calm    bool    // no more faults are drawn
	stall   int     // changes of the run for which nothing moves
	skew    core.Ms // of the auditor's clock
	lead    core.Ms // by which that clock is wrong besides
	waited  core.Ms // after the run has ended

	row     core.Row // keys.ErasedKey
	auditor *auditor // nil: it has crashed
}

type auditor struct {
	env       core.Env
	machine   witness.Watch
	exchange  core.Exchange
	inFlight  []core.Effect
	snapshot  *world.World // at the revision that the last page has named
	versioned bool         // the host has last said that a store keeps versions
	held      bool         // a restore or a retired store has held the time since before this look
}

// Observe lets the watch move after the changes of a run.
func Observe(s *sim.Sim, j *checks.Judge, c Cluster) *Watches {
	d := &s.Dials
	w := &Watches{judge: newJudge(s, j), cluster: c}
	w.random = rand.New(rand.NewPCG(uint64(d.PollEvery<<32+d.OrphanGrace<<12+d.AbsorbEvery), uint64(d.SizeTrigger<<40+d.WarmSet)))
	j.Observe(checks.Observer{AllChanges: w.afterChanges})
	return w
}

// Restart ends the auditor. The scene calls it when the metastore is lost or set back. The row stays, since a backup
// may have it.
func (w *Watches) Restart() {
	if w != nil {
		w.auditor = nil
		w.forgetUndone()
	}
}

func (w *Watches) oneIn(n int) bool { return !w.calm && w.random.IntN(n) == 0 }

func (w *Watches) now() core.Ms { return w.sim.Now() + w.waited + w.skew + w.lead }

// afterChanges mostly moves a few effects. At times it moves a whole look, or none for long.
func (w *Watches) afterChanges(changes []world.Change) {
	serves := w.cluster.Serves()
	w.changed(changes, serves)
	if !serves || w.sim.FoundBreach() != nil {
		return
	}
	if w.stall > 0 {
		w.stall--
		return
	}
	moves := w.random.IntN(8)
	switch n := w.random.IntN(512); {
	case n < 128:
		moves = 256
	case n < 136:
		w.stall = w.random.IntN(48)
	case n == 136:
		w.auditor = nil
	case n == 137:
		w.lead = 100 * w.sim.Dials.ReadGrace
	case n >= 448:
		w.lead = 0
	}
	for i := 0; i < moves && w.move(); i++ {
	}
}

// Finish judges a cluster at rest, whose erasure time must pass every deletion.
func (w *Watches) Finish() {
	if w == nil || !w.cluster.Serves() {
		return
	}
	w.calm, w.lead, w.auditor = true, 0, nil
	for range 3 {
		w.waited += witness.Interval(&w.sim.Dials)
		for w.move() {
		}
	}
	w.judgeAtRest()
}

// move answers one effect, and reports whether there was one to answer.
func (w *Watches) move() bool {
	if w.auditor == nil {
		w.start()
	}
	a := w.auditor
	i := w.random.IntN(len(a.inFlight))
	effect := a.inFlight[i]
	var reply core.Reply
	switch op := &effect.Op; {
	case op.Kind != core.KWait:
		reply = w.answer(op)
	case op.Until > w.now() && !w.oneIn(4): // A nudge may end a wait, so that short runs have many looks.
		return false
	default:
		a.held = w.isHeld()
	}
	a.held = a.held && w.isHeld()
	a.inFlight = slices.Delete(a.inFlight, i, i+1)
	a.exchange.Now = w.now()
	a.turn(a.exchange.Deliver(effect.Path, reply), w.oneIn(8))
	return true
}

func (w *Watches) start() {
	s := w.sim
	w.skew = s.Clocks().Least() + core.Ms(w.random.Int64N(int64(s.Clocks().Spread())+1))
	a := &auditor{env: core.Env{Dials: s.Dials, Stores: s.Stores, Process: "erasure-watch"}}
	a.exchange.Now = w.now()
	a.turn(a.exchange.Start(), false)
	w.auditor = a
}

func (a *auditor) turn(t core.Turn, keepsVersions bool) {
	for a.machine.Step(t, &a.env) {
		a.machine.KeepsVersions, a.versioned = keepsVersions, keepsVersions
		t = a.exchange.Start()
	}
	a.inFlight = append(a.inFlight, a.exchange.Effects...)
}

// answer performs an operation, or lets it fail.
func (w *Watches) answer(op *core.Op) core.Reply {
	rows := world.World{Meta: w.sim.World.Meta}
	switch {
	case w.oneIn(200):
		return core.Reply{Outcome: core.Unknown}
	case op.Kind == core.KTxn:
		return w.transact(op)
	case op.IsStore() && !op.Mutates():
		return w.readStore(op)
	case op.Kind == core.KScan && op.Off != 0:
		return w.scanAt(*op)
	case op.Key == keys.ErasedKey && w.row.Rev != 0:
		return core.Reply{Val: w.row.Val, Rev: w.row.Rev}
	case op.Key == keys.ClusterKey:
		return core.Reply{Val: w.membership().Encode(), Rev: 1}
	case op.Kind == core.KScan && op.Key == duty.ScanAuditors().Key:
		return core.Reply{} // An auditor that is alone holds every shard.
	}
	return rows.Apply(op, world.When{})
}

// membership returns the cluster's row, in which the run's operator does not note the retired stores.
func (w *Watches) membership() format.Membership {
	m := format.Membership{Cluster: format.Cluster{ID: "simulated"}}
	for _, b := range w.sim.World.Buckets() {
		m.Stores = append(m.Stores, b.Name)
		if b.Retired {
			m.Retired = append(m.Retired, b.Name)
		}
	}
	return m
}

func (w *Watches) readStore(op *core.Op) core.Reply {
	if w.sim.World.Bucket(op.Store).Retired {
		return core.RetiredReply(op)
	}
	return w.sim.World.Apply(op, world.When{})
}

// scanAt keeps only the revision that a page has named, as the embedded metastore does.
func (w *Watches) scanAt(op core.Op) core.Reply {
	if rows := &w.sim.World.Meta; op.Off == core.NewestRevision {
		op.Off = rows.Rev()
		then, _ := rows.At(op.Off)
		w.auditor.snapshot = &world.World{Meta: then}
	}
	page := core.Reply{More: true, Val: op.Key} // A page may be empty although rows follow.
	if !w.oneIn(16) {
		page = w.auditor.snapshot.Apply(&op, world.When{})
	}
	page.Rev = op.Off
	return page
}

// transact refuses while the clock is wrong, as production's host does.
func (w *Watches) transact(op *core.Op) core.Reply {
	if w.lead != 0 {
		return core.Reply{Outcome: core.Refused}
	}
	if slices.Equal(op.Txn, core.ReadRevision().Txn) {
		return core.Reply{Rev: w.sim.World.Meta.Rev()}
	}
	for _, write := range op.Txn {
		row, _ := w.sim.World.Meta.Lookup(write.Version.Key)
		switch isOwn := write.Version.Key == keys.ErasedKey; {
		case write.Verb == core.VIf && !isOwn && row.Rev != write.Version.Rev:
			return core.Reply{Outcome: core.Conflict}
		case write.Verb == core.VPut && isOwn:
			if w.auditor.held || w.auditor.versioned {
				w.wrong("advances although versions, a restore or a retired store may keep bytes")
			}
			w.row.Rev, w.row.Val = w.row.Rev+1, write.Val
			w.raised(w.row, w.sim.Now()+w.waited)
		case write.Verb != core.VIf:
			w.wrong("comes with another change: %s", write.String())
		}
	}
	return core.Reply{Rev: w.row.Rev}
}
