//go:build unix

package bench

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core"
	"nova/internal/loadgen"
	"nova/internal/shipped"
	"nova/internal/testkit/embeddedtest"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/meta/etcd"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/streams"
)

// served is a star that serves clients over HTTP, and its bare store beside it.
type served struct {
	cluster *cluster.Cluster
	plain   *s3.Client
	etcd    *clientv3.Client
	address string
	client  *client.Client
	stream  *client.Stream
}

func newServed(b *testing.B) served {
	b.Helper()
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	stack := embeddedtest.Start(b, bucket, "nova-express")
	config := cluster.Config{
		Meta: etcd.Database{Client: stack.Client(), Prefix: "nova/"}, Dials: shipped.Dials(), Log: slog.New(slog.DiscardHandler),
		S3:      configOf(stack.S3),
		Buckets: [core.Classes][]string{{bucket}, {"nova-express"}},
	}
	_, err := cluster.Init(b.Context(), config, cluster.InitOptions{Name: "bench"})
	must(err)
	on, err := cluster.Open(b.Context(), config)
	must(err)
	b.Cleanup(on.Close)
	session, err := star.NewSession(on, nil)
	must(err)
	leader, err := star.Start(on, star.Config{ID: "bench"})
	must(err)
	b.Cleanup(func() { leader.Kill(); _ = session.Close(context.Background()) })
	service := streams.New(session, func(core.Class) *star.Star { return leader })
	_, _, err = service.EnsureBasin(b.Context(), client.DefaultBasin, s2.EnsureBasin{})
	must(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	server := &http.Server{Handler: api.New(api.Config{Service: service})}
	api.Speak(server)
	go func() { _ = server.Serve(l) }()
	b.Cleanup(func() { _ = server.Close() })
	c, err := client.New(l.Addr().String())
	must(err)
	s := served{cluster: on, plain: plainClient(b, stack.S3), etcd: stack.Client(), address: l.Addr().String(), client: c, stream: c.Stream(client.DefaultBasin, "bench")}
	must(s.stream.Create(b.Context(), s2.StreamConfig{}))
	return s
}

var objects atomic.Int64

// create puts an object that must not be there, as a slot is written.
func (s *served) create(ctx context.Context, body []byte) error {
	_, err := s.plain.PutObject(ctx, &s3.PutObjectInput{
		Bucket: aws.String(bucket), Key: aws.String(fmt.Sprint("plain/", objects.Add(1))), Body: bytes.NewReader(body), IfNoneMatch: aws.String("*"),
	})
	return err
}

func (s *served) append(ctx context.Context, body []byte) error {
	_, err := s.stream.Append(ctx, client.Batch{Records: []client.Record{client.Bytes(body)}})
	return err
}

// medianTime is how long a call takes, half of the time.
func medianTime(b *testing.B, n int, call func(context.Context, []byte) error) time.Duration {
	b.Helper()
	body, times := make([]byte, 100), make([]time.Duration, n)
	for i := range times {
		begun := time.Now()
		if err := call(b.Context(), body); err != nil {
			b.Fatal(err)
		}
		times[i] = time.Since(begun)
	}
	return median(times)
}

// callsPerSecond is how many calls a second so many callers get done.
func callsPerSecond(b *testing.B, callers int, long time.Duration, call func(context.Context, []byte) error) float64 {
	b.Helper()
	var done atomic.Int64
	var all sync.WaitGroup
	begun := time.Now()
	for range callers {
		all.Go(func() {
			for body := make([]byte, 100); time.Since(begun) < long; done.Add(1) {
				if err := call(b.Context(), body); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return float64(done.Load()) / time.Since(begun).Seconds()
}

// What clients of a star get, beside the bare store that the star writes to.
func BenchmarkServe(b *testing.B) {
	s := newServed(b)
	b.Run("one-client", func(b *testing.B) {
		for b.Loop() {
			medianTime(b, 50, s.append)
			put, appended := medianTime(b, 200, s.create), medianTime(b, 200, s.append)
			b.ReportMetric(float64(put.Microseconds()), "µs/PUT")
			b.ReportMetric(float64(appended.Microseconds()), "µs/append")
			b.ReportMetric(float64(appended)/float64(put), "PUTs/append")
		}
	})
	b.Run("64-clients", func(b *testing.B) {
		for b.Loop() {
			puts, appends := callsPerSecond(b, 64, 2*time.Second, s.create), callsPerSecond(b, 64, 2*time.Second, s.append)
			b.ReportMetric(puts, "PUTs/s")
			b.ReportMetric(appends, "appends/s")
			b.ReportMetric(appends/puts, "appends/PUT")
		}
	})
	b.Run("bulk", func(b *testing.B) {
		for b.Loop() {
			const total = 128 * mib
			begun := time.Now()
			callAbreast(b, 4, total/(4*mib), func(int) error { return s.create(b.Context(), make([]byte, 4*mib)) })
			put := time.Since(begun)
			begun = time.Now()
			w := s.stream.Writer(b.Context())
			for i := range total / (4 * kib) {
				if err := w.Add(client.Bytes(loadgen.Event(i, 4*kib))); err != nil {
					b.Fatal(err)
				}
			}
			if err := w.Close(); err != nil {
				b.Fatal(err)
			}
			appended := time.Since(begun)
			b.ReportMetric(total/mib/put.Seconds(), "PUT-MiB/s")
			b.ReportMetric(total/mib/appended.Seconds(), "append-MiB/s")
			b.ReportMetric(float64(put)/float64(appended), "append/PUT")
		}
	})
	b.Run("read-one-by-one", func(b *testing.B) {
		const records = 3000
		tail, err := s.stream.Tail(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		medianTime(b, records, s.append)
		for b.Loop() {
			begun, n := time.Now(), 0
			for _, err := range s.stream.Read(b.Context(), client.From(tail.SeqNum)) {
				if err != nil {
					b.Fatal(err)
				}
				n++
			}
			if n < records {
				b.Fatalf("%d of %d records were read", n, records)
			}
			b.ReportMetric(float64(n)/time.Since(begun).Seconds(), "records/s")
		}
	})
}
