package scrub

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// mostFindings bounds the findings that a part's row lists.
const mostFindings = 20

// report adds a finding, unless its object has one.
func (w *work) report(d *core.Dials, f format.Finding) {
	p := &w.progress
	switch {
	case slices.ContainsFunc(p.Findings, func(listed format.Finding) bool { return listed.Object == f.Object }):
	case len(p.Findings) >= d.Limit(mostFindings):
		p.Unlisted++
	default:
		p.Findings, w.urgent = append(slices.Clip(p.Findings), f), true
	}
}

// recheck reports whether the first doubted finding still holds.
func (w *work) recheck(t core.Turn, e *core.Env) (holds bool, v core.Verdict) {
	f := w.doubted[0]
	switch f.Kind {
	case format.Unwatched:
		unwatched, v := w.watchers.run(t, e, []string{f.Object})
		return len(unwatched) > 0, v
	case format.Resized:
		v := w.check.checkSize(t, e, f.Object)
		return w.check.found != foundNothing, v
	default:
		isSlot := strings.HasPrefix(f.Object, keys.SlotsPrefix)
		return false, w.check.run(t, e, object{key: f.Object, size: f.Size, stores: f.Stores, mayLackReplicas: isSlot}, false)
	}
}

func (w *work) takeRecheck(now core.Ms, holds bool) {
	doubted := w.doubted[0]
	w.doubted, w.rechecked, w.check = w.doubted[1:], now, check{}
	if !holds {
		refuted := func(f format.Finding) bool { return f.Object == doubted.Object }
		w.progress.Findings, w.urgent = slices.DeleteFunc(slices.Clone(w.progress.Findings), refuted), true
	}
}

// askStores reports whether all stores of an object answer. Only then is a failed check the object's fault.
func (p *part) askStores(t core.Turn, o *object) (allAnswer, done bool) {
	replies, done := p.calls.Run(t, len(o.stores), func(i int) core.Op { return core.List(o.stores[i], keys.ManifestsPrefix, "", 1) })
	fails := func(r core.Reply) bool { return r.Outcome != core.OK && !r.Retired() }
	return !slices.ContainsFunc(replies, fails), done
}
