package sim

import (
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/faults"
)

// mergeEffects is how long the faults last in a run with Options.Merges.
const mergeEffects = 20000

// drawMerges has some runs rewrite a few streams so often that objects are merged while faults strike.
// Unlike a theme, it combines with a lost metastore, and with the trims, GC and damage of DamagedObjects.
func (s *Sim) drawMerges() {
	o, d := &s.Options, &s.Dials
	o.Merges = (o.Theme == NoTheme || o.Theme == DamagedObjects) && s.choose("merges", 12) == 0
	if !o.Merges {
		return
	}
	d.Linger, d.AgeCap = [core.Classes]core.Ms{150, 150}, [core.Classes]core.Ms{200, 200}
	d.AbsorbEvery, d.PollEvery, d.Shards, d.MarkersPerEra, d.MemberPlan = 400, 600, 1, 4, 32
	d.SettleBatch, d.ScanPage = max(d.SettleBatch, 8), max(d.ScanPage, 5)
	d.TailFillFloor, d.SizeTrigger, d.OutputCap, d.OutputChunks = 1, 6000, 6000, 200
	if s.choose("long parts", 2) == 0 {
		d.PartMin, d.PartMax = 1500, 3000
	}
	if s.Effects == 0 {
		s.Effects = mergeEffects
	}
}

// sparesForMerges draws whether an effect is left alone. Under the usual rates of faults, few streams
// are rewritten even twice.
func (s *Sim) sparesForMerges() bool { return s.Options.Merges && !s.tape.Chance(1, 16) }

// mergeFault draws a fault for an effect of a rewrite that merges several settled objects.
func (s *Sim) mergeFault(e *Effect) faults.Kind {
	odds := 6
	if e.Op.Kind == core.KReadRange || e.Op.Kind == core.KUploadPart || e.Op.Kind == core.KFetch { // A merge has many.
		odds = 32
	}
	if !s.Options.Merges || !e.Proc.followMerge(e) || !s.tape.Chance(1, odds) {
		return faults.None
	}
	kinds := [...]faults.Kind{faults.CutBefore, faults.CutSilent, faults.CutAfter, faults.LostReply, faults.Slow}
	if k := faultThatFits(kinds[s.tape.Choose(len(kinds))], e); s.Plan.Has(k) {
		return k
	}
	return faults.None
}

// followMerge reports whether an effect is of a merge. The rewrite of a window begins with the stream's
// watermark, and then reads the footers of its sources in branches.
func (p *Proc) followMerge(e *Effect) bool {
	if p.Role(e.Path) != keys.Denorm.String() {
		return false
	}
	if p.settledSources == nil {
		p.settledSources = map[core.Path]int{}
	}
	var parent core.Path
	for i := range e.Path.Len() - 1 {
		parent = parent.Then(e.Path.Branch(i))
	}
	switch {
	case e.Op.Kind == core.KGet && strings.HasPrefix(e.Op.Key, "stream/"):
		delete(p.settledSources, e.Path)
	case e.Op.Kind == core.KReadRange && strings.HasPrefix(e.Op.Key, "data/"):
		if _, isWindow := p.settledSources[parent]; isWindow {
			p.settledSources[parent]++
		}
	case e.Op.Kind == core.KGet && strings.HasPrefix(e.Op.Key, "trim/"):
		p.settledSources[e.Path] = 0
	}
	return p.settledSources[e.Path] > 1 || p.settledSources[parent] > 1
}
