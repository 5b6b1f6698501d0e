package checks

import (
	"maps"
	"slices"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// HoldsRecords reports whether the key of an object is not that of a backup or of the change log.
func HoldsRecords(key string) bool { return !strings.HasPrefix(key, keys.OwnPrefix) }

// ofMachines returns the changes that are not those of backups or of the change log.
func (j *Judge) ofMachines(all []world.Change) []world.Change {
	j.kept = j.kept[:0]
	for i := range all {
		if key := all[i].Key; HoldsRecords(key) && !strings.HasPrefix(key, keys.ChangePrefix) && key != keys.TermKey && key != keys.StampKey {
			j.kept = append(j.kept, all[i])
		}
	}
	return j.kept
}

// judges reports whether an effect is one of a machine on the cluster's metastore.
func (j *Judge) judges(e *sim.Effect) bool { return !j.lost && !e.OfGate() && !e.Proc.IsOld() }

// Suspend tells that the metastore is lost. Until Resume, only the buckets are followed.
func (j *Judge) Suspend() { j.lost = true }

func (j *Judge) followBuckets(s *sim.Sim, cs []world.Change) {
	for i := range cs {
		j.late.Changed(s, &cs[i])
		j.bodies.changed(s, &cs[i])
		if cs[i].Kind == world.ObjectPut {
			j.ledger.noteSlot(&cs[i])
		}
	}
}

// Resume judges a metastore that is back, and follows it from now on. It returns every slot that is
// committed by its rows.
func (j *Judge) Resume() (committed []*world.Object) {
	j.lost, j.reads, j.trims, j.trimmed = false, newReads(), nil, newTrimmedChunks()
	j.law = j.lawOf(j.sim.World, "on the new metastore")
	j.law.ExpectAsks()
	j.law.ExpectSizes()
	for _, o := range j.observers {
		if o.Resumed != nil {
			o.Resumed()
		}
	}
	return j.ledger.recommit(j.sim)
}

// JudgeCopy holds another world to the invariants, and to what was acknowledged in this one.
func (j *Judge) JudgeCopy(w *world.World, when string) { j.lawOf(w, when) }

// JudgePast holds a world with the rows of an earlier time to the chunks that were acknowledged by
// then. Each of its refs must have its bytes; the later objects have no watcher.
func (j *Judge) JudgePast(w *world.World, acked []*Chunk, when string) {
	judge := law.JudgeOf(Snapshot(w), &j.sim.Dials, &j.sim.Stores, w.Checksum)
	for _, c := range acked {
		if live, _ := StreamState(&w.Meta, c.Stream); !c.lost && live {
			judge.Apply(c.acknowledged())
		}
	}
	for _, v := range judge.Check() {
		if v.Law == law.Bytes || v.Law == law.Acked {
			j.sim.BreakLaw(v.Law, "%s: %s", when, v.Text())
		}
	}
}

func (j *Judge) lawOf(w *world.World, when string) *law.Judge {
	judge := law.JudgeOf(Snapshot(w), &j.sim.Dials, &j.sim.Stores, w.Checksum)
	for _, c := range j.ledger.chunks {
		if live, _ := StreamState(&w.Meta, c.Stream); c.Acked && !c.lost && live {
			judge.Apply(c.acknowledged())
		}
	}
	if violations := j.unexcused(&w.Meta, judge.Check()); len(violations) > 0 {
		j.sim.BreakLaw(violations[0].Law, "%s: %s", when, violations[0].Text())
	}
	return judge
}

func (c *Chunk) acknowledged() law.Change {
	return law.Change{Kind: law.Acknowledged, Ack: law.Ack{Stream: c.Stream, First: c.First, Count: c.Count, CRC: c.CRC}}
}

// noteAccepted notes that a person has accepted the loss of a slot.
func (l *Ledger) noteAccepted(loss law.Loss) {
	key := keys.Slot(loss.Star, loss.Epoch, loss.Slot)
	for _, c := range l.chunks {
		c.lost = c.lost || slices.ContainsFunc(l.slots[c.Blob], func(at slotPlace) bool { return at.key == key })
	}
}

// noteAcceptedChunk notes that a person has accepted the loss of a damaged chunk.
func (l *Ledger) noteAcceptedChunk(damaged *format.Chunk) {
	for _, c := range l.chunks {
		c.lost = c.lost || c.Stream == damaged.Stream && c.First == damaged.First && c.Count == damaged.Count
	}
}

// HasLosses reports whether a person has accepted the loss of some chunk.
func (l *Ledger) HasLosses() bool {
	return slices.ContainsFunc(l.chunks, func(c *Chunk) bool { return c.lost })
}

// recommit derives anew which slots are committed, and returns them. A restore undoes the cuts and
// the deletions that were not logged. A chain without rows was decommissioned, and stays as it was.
func (l *Ledger) recommit(s *sim.Sim) []*world.Object {
	was := l.commits
	l.commits = newCommits()
	for _, prefix := range slices.Sorted(maps.Keys(l.chains)) {
		way := l.chains[prefix]
		end := uint64(len(was.chain(way).changes))
		if row, recorded := s.World.Meta.Lookup(way.headKey); recorded {
			head, _ := format.DecodeChainHead(row.Val) // The judge reports a damaged row.
			end = max(head.Checkpoint, head.Cut)
		}
		l.commits.commitBelow(way, end)
		l.commitStanding(s, way)
	}
	committed := l.commits.fresh
	l.commits.fresh = nil
	return committed
}
