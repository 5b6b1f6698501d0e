package protocol

import (
	"slices"

	"nova/core"
	"nova/core/format"
)

// Fate is what judging one slot over its bucket set found.
type Fate uint8

const (
	FateUnknown Fate = iota // nothing definite: judge again, later
	FateAdopt               // a store holds the slot, or a later slot proves that it was committed
	FateDead                // no store that answers holds the slot, and one holds a fence: it is never committed
	FateStale               // the claim must be confirmed before a fence is sent: confirm it, and step on
	FateTorn                // every store answers, none holds the slot or a fence, and one holds something else
)

// replica is what one store says about a slot.
type replica uint8

const (
	replicaUnknown replica = iota
	replicaAbsent
	replicaSlot
	replicaFence
	replicaTorn
	replicaRetired
)

// answers reports whether the store has said anything about the slot.
func (r replica) answers() bool { return r != replicaUnknown && r != replicaRetired }

// judgeTries bounds how often one slot is read again because its writer created the slot
// between the read and the fence, or because a replica was torn.
const judgeTries = 8

// JudgeSlot decides one slot of a chain that is being cut (G16). Any replica is adopted, because
// the others may be lost. So is a slot without a replica that a later slot proves committed. Any
// other slot was never acknowledged. A fence takes its place, so that it never will be. One fence in
// one store is enough.
type JudgeSlot struct {
	step     judgeStep
	reads    core.Group[core.Call]
	replicas core.Results[replica] // what each store says
	beyond   slotsBeyond
	call     core.Call
	store    uint8 // the store that gets the fence, if it called the slot absent
	tries    uint8
	torn     [format.MaxStores]uint8 // by store: reads in a row that have found its replica torn
	proven   bool                    // the slot is adopted without a replica
	silent   bool                    // no store has answered for the slot

	Fate Fate
}

type judgeStep uint8

const (
	judgeReadReplicas judgeStep = iota
	judgeChooseFate
	judgeFenceAbsent
	judgeDone
	judgeLookBeyond
)

// Step judges the slot, and reports whether Fate is decided. A fence is sent under a claim
// that was confirmed at a time.
func (j *JudgeSlot) Step(t core.Turn, e *core.Env, c *Chain, slot uint64, confirmed core.Ms) bool {
	stores := len(c.Const.Stores)
	for {
		switch core.AtStep(&t, j.step) {
		case judgeReadReplicas:
			if j.replicas.Len() != stores {
				j.replicas.Make(stores)
			}
			if !j.reads.Run(t, stores, stores, func(i int, m *core.Call, t core.Turn) bool {
				r, answered := m.Await(t, core.ReadTail(c.Slot(i, slot), format.TailRead))
				if answered {
					j.replicas.Set(i, judgeReplica(r))
				}
				return answered
			}) {
				return false
			}
			j.reads, j.store, j.step = core.Group[core.Call]{}, 0, judgeChooseFate
			j.silent = !slices.ContainsFunc(j.replicas.All(), replica.answers)
			if !slices.Contains(j.replicas.All(), replicaSlot) {
				j.step = judgeLookBeyond
			}
		case judgeLookBeyond:
			if !j.beyond.look(t, e, c, slot, j.replicas.All()) {
				return false
			}
			switch {
			case j.beyond.found:
				j.end(FateAdopt)
				j.proven = true
				return true
			case j.beyond.unsure:
				return j.end(FateUnknown)
			}
			j.beyond, j.step = slotsBeyond{}, judgeChooseFate
		case judgeChooseFate:
			fate, fence := fateOf(j.replicas.All())
			if reads := j.countTorn(); fate == FateTorn && reads < core.DamagedReads {
				j.tries++
				if j.tries == judgeTries {
					return j.end(FateUnknown)
				}
				j.step = judgeReadReplicas
				continue
			}
			if !fence {
				return j.end(fate)
			}
			j.step = judgeFenceAbsent
		case judgeFenceAbsent: // Store by store, until one takes the fence.
			for int(j.store) < stores && *j.replicas.At(int(j.store)) != replicaAbsent {
				j.store++
			}
			switch {
			case int(j.store) == stores:
				return j.end(FateUnknown)
			case !j.call.Sent() && e.Dials.MustConfirm(confirmed, t.Now):
				// What was read is kept. A store that hangs may take longer to read than a
				// confirmation lasts, and would be read for ever.
				j.Fate = FateStale
				return true
			}
			r, answered := j.call.AwaitFunc(t, func() core.Op { return c.fence(e, c.Slot(int(j.store), slot), slot, confirmed) })
			if !answered {
				return false
			}
			switch r.Outcome {
			case core.OK:
				t.Note(core.NoteFenced, 1)
				return j.end(FateDead)
			case core.Exists: // The writer was quicker.
				if j.tries++; j.tries == judgeTries {
					return j.end(FateUnknown)
				}
				j.step = judgeReadReplicas
			default:
				j.store++
			}
		case judgeDone:
			return true
		}
	}
}

// countTorn counts the last reads, and returns the longest run of torn ones of any store.
func (j *JudgeSlot) countTorn() uint8 {
	for i, r := range j.replicas.All() {
		j.torn[i]++
		if r != replicaTorn {
			j.torn[i] = 0
		}
	}
	return slices.Max(j.torn[:])
}

func (j *JudgeSlot) end(fate Fate) bool {
	*j = JudgeSlot{step: judgeDone, silent: j.silent, Fate: fate}
	return true
}

// fateOf is the fate of a slot by what its replicas are. With fence the slot has no fate
// yet: a store calls it absent, and a fence there decides.
func fateOf(replicas []replica) (fate Fate, fence bool) {
	has := func(r replica) bool { return slices.Contains(replicas, r) }
	switch {
	case has(replicaSlot):
		return FateAdopt, false
	case has(replicaFence):
		return FateDead, false
	case has(replicaAbsent) && !has(replicaTorn): // What is torn may be the last replica.
		return FateUnknown, true
	case has(replicaUnknown):
		return FateUnknown, false
	case !has(replicaTorn): // Every store is retired, so no star can commit the slot any more.
		return FateDead, false
	}
	return FateTorn, false
}

// judgeReplica says what a read of a slot's tail at one store has found.
func judgeReplica(re *core.Reply) replica {
	switch re.Outcome {
	case core.Absent:
		return replicaAbsent
	case core.OutOfRange, core.Damaged:
		return replicaTorn
	case core.OK:
	default:
		if re.Retired() {
			return replicaRetired
		}
		return replicaUnknown
	}
	tail, err := format.ParseTail(re.Val, re.Size)
	switch {
	case err != nil:
		return replicaTorn
	case tail.Kind == format.FenceObject:
		return replicaFence
	case tail.Kind == format.SlotObject:
		return replicaSlot
	}
	return replicaTorn
}

// fence creates a fence at a slot's key in one store.
func (c *Chain) fence(e *core.Env, at core.Obj, slot uint64, confirmed core.Ms) core.Op {
	return core.Create(at, core.LiteralBody(format.EncodeFence(c.Star, c.Epoch, slot)), e.Dials.NotAfter(confirmed))
}

// fenceWindow fences every slot of [from, to) in every store that answers, so that nothing
// that is in flight on the chain lands as a slot (G5). What a store does not take now,
// the purge deletes.
type fenceWindow struct{ creates core.Group[core.Call] }

// step sends all fences at once, under a claim that its caller found fresh.
func (f *fenceWindow) step(t core.Turn, e *core.Env, c *Chain, from, to uint64, confirmed core.Ms) bool {
	n := c.replicas(from, to)
	return f.creates.Run(t, n, max(n, 1), func(i int, m *core.Call, t core.Turn) bool {
		r, answered := m.AwaitFunc(t, func() core.Op {
			obj, slot := c.replica(from, i)
			return c.fence(e, obj, slot, confirmed)
		})
		if answered && r.Outcome == core.OK {
			t.Note(core.NoteFenced, 1)
		}
		return answered
	})
}

// sweepWindow deletes the slots [from, to) in every store.
type sweepWindow struct {
	deletes core.Group[core.Call]
	unsure  uint32 // replicas that may still stand
}

// step reports whether every replica was tried. Nothing is deleted before a time.
func (w *sweepWindow) step(t core.Turn, e *core.Env, c *Chain, from, to uint64, notBefore core.Ms) bool {
	return w.deletes.Run(t, c.replicas(from, to), e.Dials.FootersAbreast, func(i int, call *core.Call, t core.Turn) bool {
		if !call.Sent() && t.Now < notBefore { // The clock went back: it is not time after all.
			w.unsure++
			return true
		}
		obj, _ := c.replica(from, i)
		r, answered := call.Await(t, core.Delete(obj))
		if answered && r.Outcome != core.OK && r.Outcome != core.Absent {
			w.unsure++
		}
		return answered
	})
}

// replicas is how many replicas the slots [from, to) have.
func (c *Chain) replicas(from, to uint64) int {
	if to <= from {
		return 0
	}
	return int(to-from) * len(c.Const.Stores)
}
