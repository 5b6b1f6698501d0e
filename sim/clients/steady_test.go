package clients

import (
	"fmt"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/faults"
	"nova/internal/testkit/tier"
	"nova/sim"
)

// steadyLoad appends one small record to one of its streams every steadyPeriod. After each append
// it holds the invariant that at most bound spans stand.
type steadyLoad struct {
	*Workload
	width, bound   int
	appends, spans int // so far; the most that stood
}

const steadyPeriod = 400

// MakeRequest replaces the drawn requests.
func (l *steadyLoad) MakeRequest(*sim.Sim) {}

func (l *steadyLoad) scene(s *sim.Sim) {
	s.Cast = []sim.CastMember{{Name: "star-0", Role: roleStar}, {Name: "star-1", Role: roleStar}, {Name: "auditor-0", Role: roleAuditor}, {Name: "auditor-1", Role: roleAuditor}}
	Nova(s)
	l.Workload = s.Processes()[0].Actor.(*starActor).w
	s.SetClients(l)
	for i := range l.width {
		l.startVerb(s, &verb{kind: sim.AskCreate, spec: serve.Spec{Bucket: "b0", Name: fmt.Sprint("n", i)}})
	}
	l.tick(s)
}

func (l *steadyLoad) tick(s *sim.Sim) {
	s.CallAfter(steadyPeriod, func() { l.tick(s) })
	if len(l.streams) == 0 {
		return
	}
	i := s.Tape().Choose(len(l.streams))
	stream, star := l.streams[i], s.Running(l.stars[i%2])
	if stream.leader != star {
		l.askStar(star, serve.Request{Verb: serve.VerbOpen, Stream: stream.id}, &request{stream: stream})
		return
	}
	c, asked := l.ledger.Submit(stream.id, 1, 10), &request{}
	asked.chunks = append(asked.chunks, c)
	chunk := serve.AppendChunk{Stream: stream.id, Count: 1, CRC: c.CRC, Len: c.Len, Blob: c.Blob, Oldest: s.Now(), Newest: s.Now()}
	l.askStar(star, serve.Request{Verb: serve.VerbAppend, Chunks: []serve.AppendChunk{chunk}}, asked)
	l.appends++

	spans := 0
	from, end := keys.RefsRange()
	s.World.Meta.Range(from, end, func(r core.Row) bool {
		ref, _ := format.DecodeRef(r.Val)
		spans += len(ref.Spans)
		return true
	})
	if l.spans = max(l.spans, spans); spans > l.bound {
		s.BreakLaw(law.Budget, "%d spans stand after %d appends, and at most %d may", spans, l.appends, l.bound)
	}
}

// Under steady load, span rows are bounded by the quota or by the spread of a stream, however far
// away the age cap is. Below both, nothing is rewritten early.
//
// Spec SR2.
func TestSteadyLoadBoundsSpanRows(t *testing.T) {
	tier.Long(t)
	const lag = 15 // appends while a survey and a rewrite run
	for name, c := range map[string]struct {
		streams, spreadSlots int
		stagedBytes          int64 // a sixteenth of the quota
		least, most          int   // spans at the peak
	}{
		"quota":  {streams: 6, stagedBytes: 3000, least: 30, most: 60 + lag},
		"spread": {streams: 2, spreadSlots: 10, least: 10, most: 2*2*10 + lag},
		"quiet":  {streams: 6, spreadSlots: 1024, stagedBytes: 1 << 27, least: 250, most: 1 << 30},
	} {
		for seed := range uint64(2) {
			d := sim.DrawDials(sim.ReplayTape(nil))
			d.AgeCap, d.SizeTrigger = core.SpecDials().AgeCap, 1<<20
			d.GateRetry = core.SpecDials().GateRetry // The run ends before its slots can pay for a round.
			d.OutputCap, d.OutputChunks, d.EntriesPerRow, d.ScanPage, d.PollEvery, d.Shards = 20_000, 200, 64, 16, 900, 2
			d.StagedBytes, d.SpreadSlots, d.DenseStreams = c.stagedBytes, c.spreadSlots, int(seed%2)
			load := steadyLoad{width: c.streams, bound: c.most}
			r := sim.Run(sim.Config{Seed: seed, Plan: &faults.Plan{}, Dials: &d, Effects: 30_000, Instant: true, Scene: load.scene})
			if r.Breach != nil || load.spans < c.least || load.appends < 250 {
				t.Errorf("%s, seed %d: at most %d spans in %d appends; %v", name, seed, load.spans, load.appends, r.Breach)
			}
		}
	}
}
