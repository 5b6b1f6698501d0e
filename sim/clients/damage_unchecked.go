package clients

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/checks"
	"nova/sim/world"
)

// This file damages outputs between their upload and their commit, and requires that the rewrite notices.

// copiedParts says which parts of an upload the store has copied.
type copiedParts struct {
	nums []int32
	all  []world.Part
}

// cover reports whether a chunk begins in a copied part.
func (p copiedParts) cover(c format.Chunk) bool {
	var end int64
	for _, part := range p.all {
		if end += part.Body.Size(); c.Off < end {
			return slices.Contains(p.nums, part.Num)
		}
	}
	return false
}

// harmCopy damages some outputs as the store completes them, in parts that it has copied. It has checked the others.
func (w *Workload) harmCopy(s *sim.Sim, c *world.Change) {
	switch e := s.LandingEffect(); {
	case e == nil:
	case c.Kind == world.UploadPut:
		nums := w.copied[c.Upload.ID].nums
		if e.Op.Kind == core.KCopyPart {
			nums = append(nums, e.Op.Num)
		}
		if nums != nil {
			w.copied[c.Upload.ID] = copiedParts{nums, c.Upload.Parts}
		}
	case c.Kind == world.ObjectPut && e.Op.Kind == core.KComplete && w.copied[e.Op.Upload()].nums != nil && inSome(c.Key, copyOdds(e)) == 0:
		w.harmUnchecked(s, c.Key, nil, w.copied[e.Op.Upload()].cover)
	}
}

// copyOdds is of how many copied outputs one is damaged. The theme saves most of that for the GC.
func copyOdds(e *sim.Effect) int {
	switch {
	case e.Proc.Sim.Options.Theme != sim.DamagedObjects:
		return 3
	case e.Proc.Role(e.Path) == keys.GC.String():
		return 2
	}
	return 16
}

// harmAdopted damages an output as a rewrite hears that another attempt has written it.
func (w *Workload) harmAdopted(e *sim.Effect, r *core.Reply) {
	if key := e.Op.Key; r.Outcome == core.Exists && strings.HasPrefix(key, "data/") && !isNamedLive(e.Proc.Sim, key) {
		w.harmUnchecked(e.Proc.Sim, key, e, anyChunk)
	}
}

// harmUnchecked damages an output that the sender of an effect has not checked; nil: that nobody has.
func (w *Workload) harmUnchecked(s *sim.Sim, key string, by *sim.Effect, among func(format.Chunk) bool) {
	home := s.World.Bucket(s.Stores.Home(core.Standard))
	if o := home.Lookup(key); o != nil && !w.harmed[key] && w.harmsOutputs(s) {
		if slices.ContainsFunc(checks.FooterOf(o).Chunks(), func(c format.Chunk) bool { return c.Len > 0 && !checks.HasChunk(o, &c) }) {
			return // It has copied damage, which a second change might undo.
		}
		if !slices.ContainsFunc(checks.FooterOf(o).Chunks(), func(c format.Chunk) bool { return c.Len > 0 && among(c) }) {
			return // All those chunks are marked as lost.
		}
		s.CountRequest(sim.AskDamage)
		s.Logf(nil, "damage", "%s, before its commit", key)
		w.harmed[key], w.unchecked[key], w.harmedOutputs = true, committer{}, w.harmedOutputs+1
		if by != nil {
			w.unchecked[key] = committer{by.Proc, by.Path, by.Serial}
		}
		body := withChunkFlipped(o, inSome(key, 1000), among)
		if by != nil && s.Options.Theme == sim.DamagedObjects && inSome(key, 2) == 0 {
			body = damaged(o, footerFlipped, false)
		}
		home.Damage(key, body)
	}
}

// committer is one rewrite of one process. The zero value stands for all.
type committer struct {
	proc  *sim.Proc
	path  core.Path
	since uint64 // of effects: a commit that an earlier attempt has sent may still land
}

func (c committer) sent(e *sim.Effect) bool {
	return c.proc == nil || (c.proc == e.Proc && c.path == e.Path && e.Serial > c.since)
}

// judgeRef holds that no rewrite commits an output that was damaged before it could check it.
func (w *Workload) judgeRef(s *sim.Sim, c *world.Change) {
	id, _, err := keys.ParseRef(c.Key)
	e := s.LandingEffect()
	if len(w.unchecked) == 0 || err != nil || e == nil {
		return
	}
	s.Count.LawChecks[law.Bytes]++
	ref, _ := format.DecodeRef(c.Val)
	for i := range ref.Entries {
		key := checks.EntryObject(&s.Stores, checks.BucketOf(&s.World.Meta, id), id, &ref.Entries[i]).Key
		if by, harmed := w.unchecked[key]; harmed && by.sent(e) {
			s.BreakLaw(law.Bytes, "%s names %s, whose bytes were damaged before its commit", c.Key, key)
		}
		delete(w.unchecked, key)
	}
}
