//go:build unix

package bench

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/sim/world"
)

// openings is how many streams BenchmarkOpen opens.
const openings = 32_000

// BenchmarkOpen has one star open 32,000 streams, in any order, over the model of the
// metastore.
//
//	cpu-s   processor time for all of them
func BenchmarkOpen(b *testing.B) {
	var all []time.Duration
	for b.Loop() {
		h := newOpener(b)
		all = append(all, took(func() { h.run(b) }))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(all).Seconds(), "cpu-s")
}

// opener is a host that asks a star to open streams, and does nothing else.
type opener struct {
	world  *world.World
	env    core.Env
	now    core.Ms
	ids    []int // of the streams that are still to be opened, less 1
	opened int
}

func newOpener(b *testing.B) *opener {
	h := &opener{now: 1_000_000, ids: rand.New(rand.NewPCG(1, 2)).Perm(openings)}
	h.env = core.Env{Dials: core.SpecDials(), Process: "process", Generation: 1}
	h.env.Stores.ByClass = [core.Classes][]core.Store{{"standard"}, {"express"}}
	h.world = world.New(world.LimitsOf(&h.env.Dials), world.Dialect{}, "standard", "express")
	h.world.Meta.Grant("session", 1<<40)
	for id := range openings {
		s := format.Stream{Bucket: "b", Name: fmt.Sprint(id + 1), Birth: 1}
		if r := h.apply(core.Txn(core.Put(keys.Stream(uint64(id+1)), s.Encode()))); r.Outcome != core.OK {
			b.Fatal(r.Outcome)
		}
	}
	return h
}

func (h *opener) apply(op core.Op) core.Reply {
	r := h.world.Apply(&op, world.When{Now: h.now, Admitted: h.now, Session: "session"})
	h.world.Changes = h.world.Changes[:0]
	return r
}

// run steps the star until every stream is open.
func (h *opener) run(b *testing.B) {
	star := &serve.Star{Name: "star"}
	x := core.Exchange{Now: h.now}
	star.Step(x.Start(), &h.env)
	queue := append([]core.Effect(nil), x.Effects...)
	for h.opened < openings {
		if len(queue) == 0 {
			b.Fatalf("the star waits, and %d of %d streams are open", h.opened, openings)
		}
		e := queue[0]
		queue = queue[1:]
		reply, answered := h.perform(b, &e.Op)
		if !answered {
			continue
		}
		h.now++
		x.Now = h.now
		star.Step(x.Deliver(e.Path, reply), &h.env)
		queue = append(queue, x.Effects...)
	}
}

// perform answers an effect. A wait is never over, and a Take finds nothing once every
// stream was asked for.
func (h *opener) perform(b *testing.B, op *core.Op) (r core.Reply, answered bool) {
	switch op.Kind {
	case core.KWait:
		return r, false
	case core.KTake:
		if len(h.ids) == 0 {
			return r, false
		}
		id := uint64(h.ids[0] + 1)
		h.ids = h.ids[1:]
		return core.Reply{Val: serve.Request{Verb: serve.VerbOpen, ID: id, Stream: id}.Encode()}, true
	case core.KGive:
		a, err := serve.DecodeAnswer(op.Val)
		if err != nil || a.Outcome != serve.Opened {
			b.Fatalf("a stream was not opened: %+v, %v", a, err)
		}
		h.opened++
		return r, true
	}
	return h.apply(*op), true
}
