//go:build unix

package bench

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/internal/testkit/embeddedtest"
	"nova/prod/driver"
	"nova/prod/store"
)

// BenchmarkGuard is what it costs to ask whose a bucket is: the same requests to a
// store of a cluster's, which is looked at, and to one that is nobody's.
//
//	guarded/bare   of the times: puts and reads are to stay near 1; an answer that
//	               something is absent waits for a look, which many share
func BenchmarkGuard(b *testing.B) {
	stack := embeddedtest.Start(b, bucket)
	mine := format.Cluster{ID: store.NewID(), Name: "bench"}
	connect := func(c format.Cluster) *store.Store {
		end, err := store.Connect(store.Config{URL: stack.S3.URL, Region: stack.S3.Region, AccessKey: stack.S3.AccessKey, SecretKey: stack.S3.SecretKey, Cluster: c})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(end.Close)
		s, err := end.Store(storeKind, store.Bucket{Name: bucket})
		if err != nil {
			b.Fatal(err)
		}
		return s
	}
	bare := connect(format.Cluster{}) // given whole keys, so that both have directories as deep
	if err := bare.WriteCluster(b.Context(), mine, format.Newest()); err != nil {
		b.Fatal(err)
	}
	guarded := connect(mine)

	const width, requests = 32, 1000
	text := bytes.Repeat([]byte("x"), 4*kib)
	body := &driver.Body{N: int64(len(text)), Open: func() io.ReadCloser { return io.NopCloser(bytes.NewReader(text)) }}
	var round atomic.Int64
	for _, c := range []struct {
		name string
		op   func(key string) core.Op
		want core.Outcome
	}{
		{"puts", func(key string) core.Op {
			return core.Create(core.Obj{Store: storeKind, Key: key}, nil, core.Ms(1<<50))
		}, core.OK},
		{"reads", func(string) core.Op { return core.ReadTail(core.Obj{Store: storeKind, Key: "there"}, 100) }, core.OK},
		{"absent", func(key string) core.Op { return core.Stat(core.Obj{Store: storeKind, Key: key}) }, core.Absent},
	} {
		b.Run(c.name, func(b *testing.B) {
			ask := func(s *store.Store) cost {
				nr, before := round.Add(1), ""
				if s == bare {
					before = mine.ID + "/"
				}
				return measure(func() {
					var wg sync.WaitGroup
					var next atomic.Int64
					for range width {
						wg.Go(func() {
							for i := next.Add(1); i <= requests; i = next.Add(1) {
								if r, err := s.Do(b.Context(), c.op(fmt.Sprintf("%s%s/%d/%d", before, c.name, nr, i)), body); r.Outcome != c.want {
									b.Errorf("%v: %v", r.Outcome, err)
								}
							}
						})
					}
					wg.Wait()
				})
			}
			for _, s := range []*store.Store{bare, guarded} { // both have opened their connections
				_, _ = s.Do(b.Context(), core.Create(core.Obj{Store: storeKind, Key: "there"}, nil, core.Ms(1<<50)), body)
				ask(s)
			}
			var ratios, work []float64
			for i := 0; b.Loop(); i++ {
				var g, p cost
				if i%2 == 0 {
					g, p = ask(guarded), ask(bare)
				} else {
					p, g = ask(bare), ask(guarded)
				}
				ratios = append(ratios, g.wall.Seconds()/p.wall.Seconds())
				work = append(work, g.cpu.Seconds()/p.cpu.Seconds())
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(ratios), "guarded/bare")
			b.ReportMetric(median(work), "cpu-guarded/bare")
		})
	}
}
