package clients

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
)

// suspectedEpoch draws whether a host takes the star of a stream for dead, mostly by mistake. It
// returns the epoch to take over, or 0.
func suspectedEpoch(s *sim.Sim, stream uint64) uint64 {
	if !s.Tape().Chance(1, 6) {
		return 0
	}
	row, _ := s.World.Meta.Lookup(keys.Writer(stream))
	writer, _ := format.DecodeWriter(row.Val)
	return writer.Epoch
}

func openRequest(stream, takeOver uint64) serve.Request {
	if takeOver == 0 {
		return serve.Request{Verb: serve.VerbOpen, Stream: stream}
	}
	return serve.Request{Verb: serve.VerbTakeOver, Stream: stream, Epoch: takeOver}
}

// drawTogether draws how many streams one client creates by serve.CreateMany; 0: it uses serve.Create.
func drawTogether(s *sim.Sim) uint64 {
	return uint64(s.Tape().Choose(4))
}

// leaderOfCreate gives two in three creates the last chain of some star, which may have ended.
func (w *Workload) leaderOfCreate(s *sim.Sim) serve.Leader {
	if !s.Options.LedCreates || w.serial%3 == 0 || len(w.stars) == 0 {
		return serve.Leader{}
	}
	a := w.stars[w.serial/3%uint64(len(w.stars))]
	if a.star == nil {
		return serve.Leader{}
	}
	epoch, _ := a.star.Chain()
	return serve.Leader{Star: a.name, Epoch: epoch}
}

// specs is the streams that a client creates together. Their addresses may be the same.
func (v *verb) specs() []serve.Spec {
	specs := []serve.Spec{v.spec}
	for i := range v.to - 1 {
		next := v.spec
		next.Name = streamName(int(i))
		specs = append(specs, next)
	}
	return specs
}

func (v *verb) createsMany() bool { return v.kind == sim.AskCreate && v.to > 0 }

// endCreateMany notes and judges the streams that a client has created together.
func (a *verbActor) endCreateMany(judged bool) {
	specs := a.v.specs()
	for i, r := range a.v.many.Results.All() {
		if r.ID != 0 {
			a.w.addStream(r.ID, specs[i], fmt.Sprintf("%s.%d", a.name, i))
		}
		switch {
		case !judged:
		case r.Verdict != core.Done:
			a.call.GaveUp(0, r.Verdict)
		default:
			a.call.Created(specs[i], r.ID, r.Reason)
		}
	}
}
