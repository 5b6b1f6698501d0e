package restores

import (
	"fmt"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// ledger is what clients asked for and what they were told, over all generations.
type ledger struct {
	chunks  *checks.Ledger
	streams []*stream
	basins  []*basin
}

// stream is a stream that a client was told exists.
type stream struct {
	removal
	id    uint64
	maker string
	spec  serve.Spec
	end   uint64 // of the acknowledged records

	ages        []core.Ms // the policies that it may have
	undecided   []core.Ms // policies that were asked for without an answer
	configuring bool
	expires     bool   // it may ever have had a policy
	trimAsked   uint64 // the highest watermark that anybody asked for
	trimmed     uint64 // the highest that a verb acknowledged
	commanded   uint64 // the highest of an acknowledged record, which holds once it is absorbed
}

// basin is a basin's row whose put was acknowledged.
type basin struct {
	removal
	key string
}

type removal struct{ asked, acknowledged bool }

// wrong says what is wrong with a thing that exists or does not, or "".
func (r removal) wrong(exists bool) string {
	switch {
	case exists && r.acknowledged:
		return "has returned, and its deletion was acknowledged"
	case !exists && !r.asked:
		return "is gone, and nobody deleted it"
	}
	return ""
}

func (s *stream) wrong(m *world.Meta) string {
	live, watermark := checks.StreamState(m, s.id)
	if why := s.removal.wrong(live); why != "" || !live {
		return why
	}
	// Package law reports rows that do not decode.
	row, _ := m.Lookup(keys.Stream(s.id))
	descriptor, _ := format.DecodeStream(row.Val)
	row, _ = m.Lookup(keys.Name(s.spec.Bucket, s.spec.Name))
	name, _ := format.DecodeName(row.Val)
	switch {
	case name.ID != s.id || descriptor.Name != s.spec.Name:
		return "has lost its name"
	case s.ages != nil && !slices.Contains(s.ages, descriptor.MaxAge):
		return fmt.Sprintf("has the age policy %d, want one of %v", descriptor.MaxAge, s.ages)
	case watermark < s.trimmed || !s.expires && watermark > s.trimAsked:
		return fmt.Sprintf("has the watermark %d, want %d to %d", watermark, s.trimmed, s.trimAsked)
	}
	return ""
}

// judgeChanges holds a metastore to the acknowledged creates, deletes and settings.
func (c *scene) judgeChanges(w *world.World, when string) {
	for _, s := range c.streams {
		if why := s.wrong(&w.Meta); why != "" {
			c.BreakLaw(law.Acked, "%s: stream %d %s", when, s.id, why)
		}
	}
	for _, b := range c.basins {
		_, exists := w.Meta.Lookup(b.key)
		if why := b.wrong(exists); why != "" {
			c.BreakLaw(law.Acked, "%s: %s %s", when, b.key, why)
		}
	}
}

// judgeAbsorbed holds a world whose slots are all absorbed to the acknowledged records and trims.
func (c *scene) judgeAbsorbed(w *world.World, when string) {
	for _, s := range c.streams {
		row, _ := w.Meta.Lookup(keys.Writer(s.id))
		writer, _ := format.DecodeWriter(row.Val) // An absent row is a stream without records.
		if live, watermark := checks.StreamState(&w.Meta, s.id); live && (writer.End < s.end || watermark < s.commanded) {
			c.BreakLaw(law.Acked, "%s: stream %d has [%d, %d), and [%d, %d) was acknowledged", when, s.id, watermark, writer.End, s.commanded, s.end)
		}
	}
}

func holdsRecords(key string) bool { return !strings.HasPrefix(key, keys.OwnPrefix) }

func snapshot(w *world.World) *law.Snapshot {
	s := checks.Snapshot(w)
	s.Objects = slices.DeleteFunc(s.Objects, func(o law.Object) bool { return !holdsRecords(o.Key) })
	return s
}

func ackOf(c *checks.Chunk) law.Change {
	return law.Change{Kind: law.Acknowledged, Ack: law.Ack{Stream: c.Stream, First: c.First, Count: c.Count, CRC: c.CRC}}
}

// judgeWorld holds a world to the invariants and to the ledger, and returns a judge that can follow it.
func (c *scene) judgeWorld(w *world.World, when string) *law.Judge {
	c.judgeChanges(w, when)
	j := law.JudgeOf(snapshot(w), &c.Dials, &c.Stores, w.Checksum)
	for _, s := range c.streams {
		for _, chunk := range c.chunks.Acked(s.id) {
			j.Apply(ackOf(chunk))
		}
	}
	c.check(j, w, when+": ")
	return j
}

func (c *scene) check(j *law.Judge, w *world.World, prefix string) {
	if violations := c.late.Unwatched(&w.Meta, j.Check()); len(violations) > 0 {
		c.BreakLaw(violations[0].Law, "%s%s", prefix, violations[0].Text())
	}
	for l, n := range j.Report().Evaluated {
		c.Count.LawChecks[l] = max(c.Count.LawChecks[l], int64(n))
	}
}

// WorldChanged follows the cluster while it has a metastore, and notices the end of a restore.
func (c *scene) WorldChanged(_ *sim.Sim, _ *core.Op, changes []world.Change) {
	for i := range changes {
		c.late.Changed(c.Sim, &changes[i])
	}
	if c.judge != nil {
		c.judge.SetTime(c.Now())
		for i := range changes {
			if holdsRecords(changes[i].Key) {
				c.judge.Apply(checks.LawChange(&changes[i]))
			}
		}
		c.check(c.judge, c.World, "")
	} else if slices.ContainsFunc(changes, func(change world.Change) bool { return change.Key == keys.ClusterKey }) {
		c.Count.Restores.Restored++
		c.judgeAbsorbed(c.World, "after the restore")
		c.resume()
	}
	c.judgeFence(&changes[0])
	c.tryAfter(&changes[0])
}

// EffectSent holds the orphan duty to the floor. A trial seldom shows that mistake: the object must
// have lost its ref under an intent, just after the older backup.
func (c *scene) EffectSent(_ *sim.Sim, e *sim.Effect) {
	if e.Op.Kind != core.KDelete || e.Proc.Role(e.Path) != keys.Orphan.String() || e.Proc.Actor.(*actor).fleet.old != nil {
		return
	}
	intent, _ := c.World.Meta.Lookup(keys.DueOrphan(keys.ShardOfObject(e.Op.Key, c.Dials.Shards), e.Op.Key))
	if floor := c.backups(c.World).Floor(e.Proc.Env.Generation); intent.Rev > floor {
		c.BreakLaw(law.Bytes, "%s deletes %s under revision %d, and the floor is %d", e.Proc.Name, e.Op.Key, intent.Rev, floor)
	}
}

func (c *scene) SetStill(bool) {}
