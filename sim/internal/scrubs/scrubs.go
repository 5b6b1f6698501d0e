// Package scrubs runs the auditors' scrub beside the cluster of a run, and judges what it reports.
//
// The scrub reads the run's rows and objects between the changes that the other processes make, so it meets every
// race with them. But it writes to rows of its own, and draws from a source of its own, so a run is the same with
// and without it. Its auditors crash, stall and lose replies, their stores fail, and an operator pauses them.
//
//	scrubs.go  the auditors, and when they move
//	stores.go  what they see of the run's stores
//	harm.go    objects that are lost, damaged or leaked, for the scrub alone
//	judge.go   what the scrub must report, and what it must not
//
// A violation is one of invariant 3, and its message begins with "the scrub".
package scrubs

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/scrub"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// Cluster is what the scene knows of its cluster.
type Cluster interface {
	// Serves reports whether the metastore is the cluster's, and not lost.
	Serves() bool
	// HasHarmed reports whether the run itself has ever lost or damaged an object.
	HasHarmed(key string) bool
}

// Scrubs is the scrub of one run.
type Scrubs struct {
	sim      *sim.Sim
	judge    *checks.Judge
	cluster  Cluster
	random   *rand.Rand
	readsAll bool // the stores count as a directory
	harms    bool // objects are lost, damaged and leaked
	calm     bool // no more faults are drawn
	now      core.Ms
	starts   int
	stall    int // changes of the run for which nothing moves
	outage   outage
	onMetastore
}

// outage is a time in which a store fails every request of the scrub.
type outage struct {
	store core.Store
	until core.Ms
}

// onMetastore is what is lost with the metastore.
type onMetastore struct {
	own       *world.World // has the rows that the scrub writes, and those of its auditors
	auditors  []*auditor
	snapshots map[int64]*world.World // by revision; never ranged over
	harmed    []*harm
	justified map[string]bool // objects of which the run's own faults justify a report; never ranged over
	reported  map[string]bool // never ranged over
}

// auditor is a process that runs only the scrub.
type auditor struct {
	env      core.Env
	machine  scrub.Scrub
	exchange core.Exchange
	inFlight []core.Effect
	sawPause [keys.ScrubParts]bool
}

// Observe lets the scrub move after the changes of a run.
func Observe(s *sim.Sim, j *checks.Judge, c Cluster) *Scrubs {
	d := &s.Dials
	random := rand.New(rand.NewPCG(uint64(d.SizeTrigger<<40+d.WarmSet), uint64(d.PollEvery<<32+d.OrphanGrace<<12+d.AbsorbEvery)))
	all := &Scrubs{sim: s, judge: j, cluster: c, random: random, now: sim.Epoch}
	all.readsAll, all.harms = all.oneIn(2), all.oneIn(2)
	j.Observe(checks.Observer{AllChanges: func([]world.Change) { all.afterChange() }})
	return all
}

func (all *Scrubs) oneIn(n int) bool { return all.random.IntN(n) == 0 }

// Forget ends the auditors and their rows. The scene calls it when the metastore is lost or set back.
func (all *Scrubs) Forget() {
	if all != nil {
		all.onMetastore = onMetastore{}
	}
}

func (all *Scrubs) begin() {
	s := all.sim
	all.onMetastore = onMetastore{
		own:       world.New(s.World.Limits, s.World.Dialect, scratch),
		snapshots: map[int64]*world.World{}, justified: map[string]bool{}, reported: map[string]bool{},
	}
	for range 1 + all.random.IntN(2) {
		all.auditors = append(all.auditors, all.startAuditor())
	}
}

func (all *Scrubs) startAuditor() *auditor {
	s := all.sim
	all.starts++
	row, _ := s.World.Meta.Lookup(keys.GenerationKey)
	generation, _ := format.DecodeNumber(row.Val) // 0 without backups
	a := &auditor{machine: scrub.Scrub{ReadsAll: all.readsAll}}
	a.env = core.Env{Dials: s.Dials, Stores: s.Stores, Process: fmt.Sprint("scrubber-", all.starts), Generation: max(uint32(generation), 1)}
	a.env.Dials.ScrubEvery = 30 * s.Dials.PollEvery
	s.NoteInput(a.env.Dials)
	all.write(core.Put(keys.Auditor(a.env.Process), ""))
	a.exchange.Now = all.now
	a.turn(a.exchange.Start())
	return a
}

func (a *auditor) turn(t core.Turn) {
	a.machine.Step(t, &a.env)
	a.inFlight = append(a.inFlight, a.exchange.Effects...)
}

func (all *Scrubs) write(writes ...core.Write) core.Reply {
	op := core.Txn(writes...)
	reply := all.own.Apply(&op, world.When{})
	all.own.Changes = all.own.Changes[:0]
	return reply
}

// afterChange mostly moves a few effects. At times it moves many, or none for long.
func (all *Scrubs) afterChange() {
	if !all.cluster.Serves() || all.sim.FoundBreach() != nil {
		return
	}
	if all.own == nil {
		all.begin()
	}
	if all.stall > 0 {
		all.stall--
		return
	}
	moves := all.random.IntN(4)
	switch n := all.random.IntN(512); {
	case n < 24:
		moves = 64
	case n < 40:
		all.stall = all.random.IntN(48)
	case n < 56 && all.harms:
		all.harmSomething()
	case n == 56:
		all.crash()
	case n == 57:
		all.write(core.Put(keys.Pause(keys.Reap), ""))
	case n == 58:
		all.outage = outage{pick(all, all.sim.World.Buckets()).Name, all.now + 100*all.sim.Dials.PollEvery}
	case n >= 448:
		all.write(core.Del(keys.Pause(keys.Reap)))
	}
	for range moves {
		all.move()
	}
}

// crash replaces an auditor. Its writes in flight may land.
func (all *Scrubs) crash() {
	i := all.random.IntN(len(all.auditors))
	a := all.auditors[i]
	for _, e := range a.inFlight {
		if e.Op.Kind == core.KTxn && all.oneIn(2) {
			all.transact(&e.Op)
		}
	}
	all.write(core.Del(keys.Auditor(a.env.Process)))
	all.auditors[i] = all.startAuditor()
}

// move answers one effect.
func (all *Scrubs) move() {
	a, i := all.nextEffect()
	e := a.inFlight[i]
	a.inFlight = slices.Delete(a.inFlight, i, i+1)
	var reply core.Reply
	if e.Op.Kind == core.KWait {
		all.now = max(all.now, e.Op.Until)
	} else {
		reply = all.answer(&e.Op)
		all.judgePause(a, &e, &reply)
	}
	a.exchange.Now = all.now
	a.turn(a.exchange.Deliver(e.Path, reply))
	if !a.exchange.Consumed() {
		all.wrong("does not take the reply to " + e.Op.String())
	}
}

// nextEffect draws an effect that can move. Time passes only when all are waits.
func (all *Scrubs) nextEffect() (earliest *auditor, index int) {
	from := all.random.IntN(1 << 16)
	for n := range all.auditors {
		a := all.auditors[(from>>8+n)%len(all.auditors)]
		for k := range a.inFlight {
			i := (from + k) % len(a.inFlight)
			op := &a.inFlight[i].Op
			if op.Kind != core.KWait || op.Until <= all.now {
				return a, i
			}
			if earliest == nil || op.Until < earliest.inFlight[index].Op.Until {
				earliest, index = a, i
			}
		}
	}
	return earliest, index
}
