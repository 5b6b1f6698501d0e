//go:build unix

package bench

import (
	"fmt"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim"
	"nova/sim/clients"
	"nova/sim/world"
)

// The world "large" is the world "small" in a cluster where 10,000 keys stand
// already: streams that nobody touches, each with a descriptor and a name. They are empty,
// because the reference model refuses records that no client has appended.
const (
	largeStreams = 5000
	largeFirst   = 1 << 40 // the first id: beyond those that are given out
)

func large(seed uint64) sim.Config {
	c := small(seed)
	c.Scene = func(s *sim.Sim) {
		clients.Nova(s)
		dormant(s)
	}
	return c
}

// dormant puts the streams that nobody touches, and lets the laws see them.
func dormant(s *sim.Sim) {
	apply := func(op core.Op) {
		if r := s.World.Apply(&op, world.When{Now: s.Now(), Admitted: s.Now()}); r.Outcome != core.OK {
			panic(fmt.Sprintf("bench: %s: %s %s", &op, r.Outcome, r.Val))
		}
	}
	for id := uint64(largeFirst); id < largeFirst+largeStreams; id++ {
		name := fmt.Sprint("dormant-", id)
		ws := []core.Write{
			core.Put(keys.Stream(id), format.Stream{Bucket: "b", Name: name}.Encode()),
			core.Put(keys.Name("b", name), format.Name{ID: id}.Encode()),
		}
		apply(core.Txn(ws...))
		s.Laws.WorldChanged(s, nil, s.World.Changes)
		s.World.Changes = s.World.Changes[:0]
	}
}

// BenchmarkLarge is BenchmarkSmall's first two figures in the world "large". What
// it takes to put the 10,000 keys, and to judge them, is not in them.
func BenchmarkLarge(b *testing.B) {
	smallSeeds, _ := smallRuns(b, 16)
	var judged, unjudged []time.Duration
	var effects int64
	for b.Loop() {
		effects = 0
		for _, laws := range []bool{true, false} {
			var all time.Duration
			for _, seed := range smallSeeds {
				c := large(seed)
				c.NoLaws = !laws
				scene := c.Scene
				var put time.Duration
				c.Scene = func(s *sim.Sim) { put = took(func() { scene(s) }) }
				var n int64
				all += took(func() { n = run(b, c).Count.Effects }) - put
				if laws {
					effects += n
				}
			}
			if laws {
				judged = append(judged, all)
			} else {
				unjudged = append(unjudged, all)
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate(effects, median(judged)), "effects/cpu-s")
	b.ReportMetric(rate(effects, median(unjudged)), "unjudged/cpu-s")
}
