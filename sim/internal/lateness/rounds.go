package lateness

import (
	"cmp"
	"slices"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// rounds judges when teardowns begin a round of rewrites on a busy chain. The age of the chain's oldest batch
// marker is the time since the last round. If that has reached the erasure delay, a teardown ripens the marker.
// Otherwise it asks whether the metastore needs room, and what it does then is not judged.
type rounds struct {
	*sim.Sim
	oldest map[jobID]batchMarker // that each teardown has just read; never ranged over
}

type jobID struct {
	proc *sim.Proc
	path core.Path
}

type batchMarker struct {
	key   string
	birth core.Ms
}

func (r *rounds) replied(e *sim.Effect, reply *core.Reply) {
	if e.Op.Kind != core.KScan || !strings.HasPrefix(e.Op.Key, "due/denorm/") || e.Proc.Role(e.Path) != keys.Teardown.String() {
		return
	}
	id := jobID{e.Proc, e.Path}
	delete(r.oldest, id)
	for _, row := range reply.Rows {
		if m, err := format.DecodeBatchMarker(row.Val); err == nil && !m.Parked && m.Missing == 0 {
			r.oldest[id] = batchMarker{row.Key, m.Birth}
			return
		}
	}
}

func (r *rounds) sent(e *sim.Effect) {
	if e.Op.Kind != core.KTake && e.Op.Kind != core.KTxn {
		return
	}
	id := jobID{e.Proc, e.Path}
	oldest, found := r.oldest[id]
	if !found {
		return
	}
	delete(r.oldest, id)
	age, delay := e.SentByClock-oldest.birth, cmp.Or(r.Dials.ErasureDelay, slices.Max(r.Dials.AgeCap[:]))
	isDue := age >= delay || age < -2*r.Dials.Skew // Nobody waits for a marker that a wrong clock has dated.
	waits := e.Op.Kind == core.KTake && e.Op.Key == core.SpaceQueue
	begins := slices.ContainsFunc(e.Op.Txn, func(w core.Write) bool { return w.Version.Key == oldest.key })
	switch {
	case waits && isDue:
		r.BreakLaw(law.Drains, "%s begins no round of rewrites for a deletion: %s is %d ms old, and the erasure delay is %d ms", e.Proc.Name, oldest.key, age, delay)
	case begins && !isDue:
		r.BreakLaw(law.Drains, "%s begins a round of rewrites for a deletion too soon: %s is %d ms old, and the erasure delay is %d ms", e.Proc.Name, oldest.key, age, delay)
	case waits && r.Dials.ErasureDelay != 0:
		r.CountSituation(sim.RoundAwaited)
	}
}
