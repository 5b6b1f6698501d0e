//go:build unix

package bench

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/scrub"
	"nova/internal/loadgen"
	"nova/prod/cluster"
)

// BenchmarkScrub measures the appends of a light client while a pass of the scrub reads every byte, and while none
// runs. Each iteration has a period of each kind, in changing order. Give -benchtime 12x for a steady p99.
//
//	p99-pass/none  in the first hours of a pass, within which a small cluster finishes it
//	p99-late/none  after three days of a pass, when the scrub rests only as long as it works
func BenchmarkScrub(b *testing.B) {
	const none, pass, late = 0, 1, 2
	// All parts work at once when a period begins, so a short period would overstate their share of the time. A
	// late pass ends within seconds.
	seconds := [...]int{none: 10, pass: 10, late: 3}
	s := newServed(b)
	h, err := s.cluster.ScrubHost(&cluster.Host{}, slog.New(slog.DiscardHandler))
	check(b, err)
	b.Cleanup(h.EndAsCrash)
	settleObjects(b, h, 600, 256*kib)
	s.appendLightly(b, 1)
	var latencies [3][]time.Duration
	for i := 0; b.Loop(); i++ {
		for k := range latencies {
			kind, stop := (i+k)%len(latencies), func() {}
			if kind != none {
				stop = startPass(b, h, core.Ms(kind-pass)*h.Env.Dials.ScrubEvery/2)
			}
			latencies[kind] = append(latencies[kind], s.appendLightly(b, seconds[kind])...)
			stop()
		}
	}
	p99 := func(kind int) float64 { return milliseconds(loadgen.Summarise(latencies[kind]).P99) }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(p99(none), "p99-none-ms")
	b.ReportMetric(p99(pass)/p99(none), "p99-pass/none")
	b.ReportMetric(p99(late)/p99(none), "p99-late/none")
}

// appendLightly appends 50 records a second, and returns their latencies.
func (s *served) appendLightly(b *testing.B, seconds int) (latencies []time.Duration) {
	const rate = 50
	schedule := loadgen.Begin(rate)
	for i := range rate * seconds {
		due := schedule.Await(i)
		check(b, s.append(b.Context(), make([]byte, 100)))
		latencies = append(latencies, time.Since(due))
	}
	return latencies
}

func mustDo(b *testing.B, h *cluster.Host, op core.Op) {
	if r := h.Driver.Do(b.Context(), op); r.Outcome != core.OK {
		b.Fatalf("%s: %s", op, &r)
	}
}

// settleObjects writes streams with one settled object each.
func settleObjects(b *testing.B, h *cluster.Host, streams, size int) {
	const firstID = 1 << 20
	records := make([]byte, size)
	for i := range streams {
		id := uint64(firstID + i)
		tail, window := format.EncodeTail(format.SettledObject, int64(size), []format.Chunk{{Stream: id, Count: 1, Len: int64(size), CRC: format.CRC(records)}})
		entry := format.Entry{Epoch: 1, Count: 1, Generation: 1, CreatedRev: 1, Footer: window, Bytes: int64(size + len(tail))}
		object := core.Obj{Store: h.Env.Stores.Home(core.Standard), Key: plan.ObjectOf("scrubbed", id, &entry).Key()}
		ref := format.Ref{Kind: format.CatalogRow, End: 1, Entries: []format.Entry{entry}}
		stream := format.Stream{Bucket: "scrubbed", Name: fmt.Sprint(i)}
		mustDo(b, h, core.Create(object, core.LiteralBody(string(records)+tail), h.Env.Dials.NotAfter(cluster.WallClock())))
		mustDo(b, h, core.Txn(core.Put(keys.Stream(id), stream.Encode()), core.Put(keys.Ref(id, 0), ref.Encode())))
	}
}

// startPass runs the scrub in a pass of some age, as an auditor does that has been up for long. Each call
// begins at the first object. The slots and the backups keep their own schedule.
func startPass(b *testing.B, h *cluster.Host, age core.Ms) (stop func()) {
	progress := format.ScrubProgress{Current: format.ScrubPass{Began: cluster.WallClock() - age}}
	for _, part := range []keys.ScrubPart{keys.ScrubRefs, keys.ScrubBytes, keys.ScrubWatchers} {
		mustDo(b, h, core.Txn(core.Put(keys.Scrub(part), progress.Encode())))
	}
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() {
		m, uptime := scrub.Scrub{ReadsAll: true}, h.Env.Dials.ScrubEvery
		_ = h.Run(ctx, func(t core.Turn) bool { // It ends with ctx.
			t.Now, uptime = t.Now-uptime, 0
			return m.Step(t, &h.Env)
		})
	})
	return func() {
		cancel()
		running.Wait()
	}
}
