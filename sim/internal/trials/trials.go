// Package trials runs single machines on copies of a run's world.
//
// A running cluster bears only so much harm, and while it changes, a judge cannot say exactly what a
// machine must find. A copy bears any harm. So a trial gives each replica any condition, lets any one
// request fail or lose its reply, and compares the verdict with what the stores hold.
//
//	trial.go     the copy, its harm, and the host of the machine
//	records.go   duty.RecordCheck; copies.go: duty.CopyCheck
//	duties.go    an auditor of one queue
//	policies.go  such an auditor, under each policy and with each kind of damage
//	sweep.go     protocol.Duplicate and restore.Sweep
//	slots.go     protocol.JudgeSlot and serve.FindEnd; read.go: a read
//	settle.go    protocol.Settlement and admin.AcceptLoss
//	terms.go     backup.TakeTerm, with a copy of the metastore
//	repair.go    admin.Repair, also as a process under the run's faults
//	reclaim.go   reclaim.Object, and the orphan duty after it
//	restore.go   restore.Restore beside old stars, and backup.Keeper.Once
//	leftovers.go dropped slots, outputs that land late, and trimmed chunks
//	incident.go  incident.Keep
//
// Trials draw nothing from the run's tape: their choices follow from the dials and the stream's rows.
//
// Half of the runs make trials. The message of a violation (invariant 3) begins with "on a copy of
// the cluster", and lists the harm.
package trials

import (
	"math/rand/v2"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// mostRounds bounds the rounds of trials that follow span rows, and those that follow catalog rows.
const mostRounds = 12

// Trials makes the trials of one run, which must not lose its metastore.
type Trials struct {
	sim     *sim.Sim
	rounds  map[bool]int            // by whether the ref had spans
	earlier map[uint64]*world.World // by stream: the world of its last round
	repairs int                     // that ran as processes
}

// Observe lets a round of trials follow some writes of refs.
func Observe(s *sim.Sim, j *checks.Judge) {
	all := &Trials{sim: s, rounds: map[bool]int{}, earlier: map[uint64]*world.World{}}
	j.Observe(checks.Observer{Changed: func(cs []world.Change) {
		for i := range cs {
			if id, _, err := keys.ParseRef(cs[i].Key); err == nil && cs[i].Kind == world.RowPut {
				all.round(id, &cs[i])
				return
			}
		}
	}})
}

func (all *Trials) round(id uint64, c *world.Change) {
	s, d := all.sim, &all.sim.Dials
	ref, _ := format.DecodeRef(c.Val)
	spans := len(ref.Spans) > 0
	ofRun := d.SizeTrigger<<40 + d.WarmSet<<24 + int64(d.PollEvery<<12+d.OrphanGrace)
	random := rand.New(rand.NewPCG(uint64(ofRun), uint64(format.CRC([]byte(c.Key)))<<16+uint64(len(c.Val))))
	// Later rounds are further apart, so that long streams get some too.
	if all.rounds[spans] == mostRounds || random.IntN(1+all.rounds[spans]/2) > 0 {
		return
	}
	healthy := s.World.Clone()
	healthy.RestoreAll()
	healthy.Meta.SetNoSpace(false)
	for _, b := range healthy.Buckets() {
		b.Down, b.Retired = false, false
	}
	places := checks.PlacesOf(healthy, &s.Stores, id)
	if places == nil {
		return
	}
	all.rounds[spans]++
	stalled := func(t *trial) { t.stalled(all.earlier[id]) }
	kinds := []func(*trial){(*trial).records, (*trial).read, (*trial).sweep, all.repair, (*trial).meet, stalled}
	if spans {
		kinds = []func(*trial){(*trial).records, (*trial).read, (*trial).copies, (*trial).fate, (*trial).fate, (*trial).settle, (*trial).end, (*trial).end, stalled}
	}
	costly := []func(*trial){(*trial).terms, (*trial).trim, (*trial).follow}
	kinds = append(kinds, costly[random.IntN(len(costly))])
	if !spans {
		kinds = append(kinds, (*trial).reclaim)
	} else if all.rounds[spans] == 1 {
		kinds = append(kinds, (*trial).incidents)
	}
	if spans {
		kinds = append(kinds, (*trial).fate, (*trial).purge)
	} else if all.rounds[spans]%2 == 1 {
		kinds = append(kinds, (*trial).late, (*trial).shed)
	}
	if spans && all.rounds[spans]%2 == 0 {
		kinds = append(kinds, (*trial).restore)
	} else if !spans && all.rounds[spans]%4 == 1 {
		kinds = append(kinds, (*trial).restore, (*trial).lastBackup)
	}
	if spans && all.rounds[spans] == 1 {
		kinds = append(kinds, (*trial).wide)
	} else if !spans && all.rounds[spans] <= 2 {
		kinds = append(kinds, (*trial).oldIntent)
	}
	if !spans {
		kinds = append(kinds, (*trial).policies)
	}
	for _, try := range kinds {
		if s.FoundBreach() != nil {
			return
		}
		s.Count.LawChecks[law.Acked]++
		t := &trial{sim: s, world: healthy.Clone(), random: random, stream: id, places: places, now: s.Now()}
		t.env = core.Env{Dials: s.Dials, Stores: s.Stores, Process: "trial", Generation: 1}
		t.world.Meta.Grant(t.env.Process, s.Now()+d.SessionTTL)
		t.dropRows("damage/")
		t.tighten()
		end := s.BeginTrial()
		try(t)
		end()
	}
	all.earlier[id] = healthy
}
