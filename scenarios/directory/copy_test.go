package directory

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/child"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

const basin = "copied-basin"

func clientOf(t testing.TB, url string, options ...client.Option) *client.Client {
	c, err := client.New(url, append(options, client.Patience(time.Minute))...)
	must(t, err)
	return c
}

func eachStream(t testing.TB, n int, do func(ctx context.Context, i int, name string) error) {
	t.Helper()
	group, ctx := errgroup.WithContext(t.Context())
	group.SetLimit(64)
	for i := range n {
		group.Go(func() error { return do(ctx, i, fmt.Sprintf("s/%04d ü", i)) })
	}
	must(t, group.Wait())
}

func texts(n int) (records []client.Record) {
	for i := range n {
		records = append(records, client.Text(fmt.Sprint("record ", i)))
	}
	return records
}

func trim(first uint64) []client.Record {
	return []client.Record{{Record: s2.Command{Name: s2.Trim, First: first}.Record()}}
}

func fence(token string) []client.Record {
	return []client.Record{{Record: s2.Command{Name: s2.Fence, Token: token}.Record()}}
}

// kind is a stream as it is made.
type kind struct {
	config  s2.StreamConfig
	batches [][]client.Record
}

func of(batches ...[]client.Record) kind { return kind{batches: batches} }

func (k kind) make(ctx context.Context, s *client.Stream) error {
	err := s.Create(ctx, k.config)
	for i := 0; i < len(k.batches) && err == nil; i++ {
		_, err = s.Append(ctx, client.Batch{Records: k.batches[i]})
	}
	return err
}

var binary = s2.Record{Headers: []s2.Header{{Name: []byte("\xff"), Value: []byte("\x00\xfe")}}, Body: []byte("\x00\xff\x10")}

var kinds = []kind{
	of(),
	of(texts(1000), texts(300)),
	of(texts(10), trim(5)),
	of(texts(3), fence("owner"), texts(2)),
	of(fence("behind the trim"), texts(1000), texts(10), trim(1001)),
	of(fence("the only trimmed one"), texts(2), trim(1)),
	of(fence("all is trimmed"), texts(5), trim(7)),
	of([]client.Record{{Record: binary, Timestamp: new(uint64(5))}, {}}),
	{s2.StreamConfig{Timestamping: &s2.Timestamping{Mode: new(s2.Arrival)}, DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: 9000}}, [][]client.Record{texts(2), texts(2)}},
	{
		s2.StreamConfig{Timestamping: &s2.Timestamping{Mode: new(s2.ClientRequire), Uncapped: new(true)}, RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 86400}},
		[][]client.Record{{{Timestamp: new(uint64(1) << 50)}}},
	},
}

func populate(t *testing.T, url string, streams int) {
	c := clientOf(t, url)
	must(t, c.CreateBasin(t.Context(), basin, s2.BasinConfig{CreateStreamOnRead: true, DefaultStreamConfig: &s2.StreamConfig{RetentionPolicy: &s2.RetentionPolicy{AgeSecs: 1e6}}}))
	eachStream(t, streams, func(ctx context.Context, i int, name string) error {
		return kinds[i%len(kinds)].make(ctx, c.Stream(basin, name))
	})
}

// describe returns all that clients can see of a stream.
func describe(ctx context.Context, s *client.Stream) (string, error) {
	config, errConfig := s.Config(ctx)
	text, errJSON := json.Marshal(config.Over(s2.DefaultStreamConfig()))
	tail, errTail := s.Tail(ctx)
	_, err := s.Append(ctx, client.Batch{Records: []client.Record{{Timestamp: new(uint64(0))}}, Token: new("wrong")})
	fenced, ok := errors.AsType[*client.Fenced](err)
	if !ok {
		return "", fmt.Errorf("a wrong fencing token: %w", err)
	}
	sum, records := crc32.NewIEEE(), 0
	for r, err := range s.Read(ctx) {
		if err != nil {
			return "", err
		}
		records++
		_, _ = fmt.Fprintln(sum, r.Position, r.Headers, crc32.ChecksumIEEE(r.Body))
	}
	return fmt.Sprintf("%s, tail %v, token %q, %d records with the sum %x", text, tail, fenced.Token, records, sum.Sum32()), errors.Join(errConfig, errJSON, errTail)
}

func requireEqual(t *testing.T, sourceURL, targetURL, targetBasin string, streams int) {
	t.Helper()
	source, target := clientOf(t, sourceURL), clientOf(t, targetURL)
	eachStream(t, streams, func(ctx context.Context, _ int, name string) error {
		want, errSource := describe(ctx, source.Stream(basin, name))
		got, errTarget := describe(ctx, target.Stream(targetBasin, name))
		if err := errors.Join(errSource, errTarget); err != nil || got == want {
			return err
		}
		return fmt.Errorf("%s has\n%s, want\n%s", name, got, want)
	})
}

func TestACopyIsKilledTwice(t *testing.T) {
	tier.Processes(t)
	r, streams := newRig(t), 100
	if tier.Selected("soak") {
		streams = 1000
	}
	source, target := r.start(r.server("source")), r.start(r.server("target"))
	populate(t, source.URL, streams)
	for range 2 {
		stalled := make(chan struct{})
		var appends atomic.Int64
		stalling := intercept(t, target.URL, func(answer *http.Response) { // The last appends land without an answer.
			if !isAppend(answer.Request) {
				return
			}
			if n := appends.Add(1); n >= int64(streams/3) {
				if n == int64(streams/3) {
					close(stalled)
				}
				<-answer.Request.Context().Done()
			}
		})
		copying, err := child.Start(r.Command(r.nova, "copy", "--all", "--source", source.URL, "--target", stalling))
		must(t, err)
		select {
		case <-stalled:
			copying.Kill()
		case <-copying.Done():
			t.Fatalf("the copy has ended by itself: %v", copying.Wait())
		}
	}
	t.Log(r.run(true, "the target already had", "copy", "--all", "--source", source.URL, "--target", target.URL))
	requireEqual(t, source.URL, target.URL, basin, streams)
	if config, err := r.client(target).BasinConfig(t.Context(), basin); err != nil || !config.CreateStreamOnRead || config.DefaultStreamConfig.RetentionPolicy.AgeSecs != 1e6 {
		t.Errorf("the basin has %+v: %v", config, err)
	}

	eachStream(t, len(kinds), func(ctx context.Context, _ int, name string) error {
		_, err := r.client(source).Stream(basin, name).Append(ctx, client.Batch{Records: []client.Record{{Timestamp: new(uint64(1))}}})
		return err
	})
	r.run(true, "10 streams, 10 records", "copy", basin, "--prefix", "s/000", "--quick", "--source", source.URL, "--target", target.URL)
	requireEqual(t, source.URL, target.URL, basin, len(kinds))
}

func isAppend(r *http.Request) bool {
	return r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/records")
}

// intercept returns the address of a proxy that shows each answer to a function first.
func intercept(t *testing.T, server string, see func(*http.Response)) string {
	to, err := url.Parse(server)
	must(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:        func(r *httputil.ProxyRequest) { r.SetURL(to) },
		ModifyResponse: func(answer *http.Response) error { see(answer); return nil },
		ErrorLog:       log.New(io.Discard, "", 0),
	})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func TestACopyReportsWhatItCannotKeep(t *testing.T) {
	tier.Processes(t)
	r, ctx := newRig(t), t.Context()
	server := r.start(r.server("data"))
	c := r.client(server)
	stream := func(name string) *client.Stream { return c.Stream(client.DefaultBasin, name) }
	copyStream := func(succeeds bool, says, from, to string, flags ...string) {
		t.Helper()
		r.run(succeeds, says, append([]string{"copy", "nova-default/" + from, "nova-default/" + to, "--server", server.URL}, flags...)...)
	}
	must(t, of(texts(10), trim(5)).make(ctx, stream("source")))
	for says, other := range map[string]kind{
		"it ends at 12":                of(texts(12)),
		"first at number 5":            of(texts(3), texts(4)),
		"may have other records":       of(texts(3)),
		"none of the source's records": of(texts(7), trim(8)),
	} {
		must(t, other.make(ctx, stream(says)))
		before, err := describe(ctx, stream(says))
		must(t, err)
		copyStream(false, says, "source", says)
		if after, err := describe(ctx, stream(says)); after != before {
			t.Errorf("the refused target has %s (%v), and had %s", after, err, before)
		}
	}
	copyStream(false, "there is no stream", "missing", "new")
	copyStream(false, "are the same", "source", "source")

	var once sync.Once // The source is trimmed while the target's records are compared.
	copyStream(true, "6 records", "source", "late")
	_, err := stream("source").Append(ctx, client.Batch{Records: texts(5)})
	must(t, err)
	trimming := intercept(t, server.URL, func(answer *http.Response) {
		if answer.Request.Method == http.MethodPatch {
			once.Do(func() { _ = stream("source").Trim(ctx, 13) })
		}
	})
	copyStream(false, "records 11 to 12 were trimmed or expired before they were copied", "source", "late", "--target", trimming)

	must(t, of(texts(3)).make(ctx, stream("expiring")))
	copyStream(true, "3 records", "expiring", "kept")
	r.run(true, "", "stream", "set", "expiring", "--max-age", "1s", "--server", server.URL)
	await(t, "the records expire", func() bool { return r.run(true, "", "stream", "read", "expiring", "--server", server.URL) == "" })
	copyStream(true, "keeps its longer retention", "expiring", "kept")
	r.run(true, "record 0", "stream", "read", "kept", "--server", server.URL)

	var first sync.Once
	stopping := intercept(t, server.URL, func(answer *http.Response) {
		if strings.HasSuffix(answer.Request.URL.Path, "/records") {
			first.Do(func() { _ = answer.Body.Close(); answer.Body = http.NoBody; answer.Header.Del("Content-Length") })
		}
	})
	copyStream(true, "1 stream, 3 records", "kept", "after an empty read", "--source", stopping)

	var key s2.EncryptionKey
	keyed := clientOf(t, server.URL, client.EncryptionKey(key))
	must(t, os.WriteFile(r.path("key"), []byte(key.Base64()), 0o600))
	must(t, c.CreateBasin(ctx, "encrypted", s2.BasinConfig{StreamCipher: new(s2.AES256GCM)}))
	must(t, of(texts(4), trim(2)).make(ctx, keyed.Stream("encrypted", "s")))
	r.run(false, "it is encrypted: give its key", "copy", "encrypted", "encrypted-too", "--server", server.URL)
	r.run(false, "its copy would not be", "copy", "encrypted", client.DefaultBasin, "--server", server.URL, "--encryption-key-file", r.path("key"))
	r.run(true, "3 records", "copy", "encrypted", "encrypted-too", "--server", server.URL, "--encryption-key-file", r.path("key"))
	r.run(false, "--encryption-key-file", "stream", "read", "-b", "encrypted-too", "s", "--server", server.URL)
}

func TestACopyOfAGiBNeedsLittleMemory(t *testing.T) {
	tier.Soak(t)
	if runtime.GOOS != "linux" {
		t.Skip("the memory of a process is measured on Linux")
	}
	const streams = 32 // all at once
	r := newRig(t)
	source, target := r.start(r.server("source")), r.start(r.server("target"))
	c := r.client(source)
	must(t, c.CreateBasin(t.Context(), basin, s2.BasinConfig{}))
	batch := make([]client.Record, 256)
	for i := range batch {
		batch[i] = client.Bytes(bodies.Random(4096 - 8))
	}
	eachStream(t, streams, func(ctx context.Context, _ int, name string) error {
		return of(slices.Repeat([][]client.Record{batch}, 1024/streams)...).make(ctx, c.Stream(basin, name))
	})
	for _, says := range []string{"1024.0 MiB", "already had"} {
		var out strings.Builder
		command := r.Command(r.nova, "copy", basin, "--source", source.URL, "--target", target.URL)
		command.Stdout, command.Stderr = &out, t.Output()
		copying, err := child.Start(command)
		must(t, err)
		mib := peakMiB(copying)
		if t.Logf("%d MiB of memory: %s", mib, &out); copying.Wait() != nil || mib == 0 || mib >= 256 || !strings.Contains(out.String(), says) {
			t.Fatalf("want %q within 256 MiB: %v", says, copying.Wait())
		}
	}
	requireEqual(t, source.URL, target.URL, basin, streams)
}

// peakMiB follows a process to its end. Its resource usage would include the memory of its parent.
func peakMiB(p *child.Process) int {
	for kib := 0; ; {
		select {
		case <-p.Done():
			return kib >> 10
		case <-time.After(20 * time.Millisecond):
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID())) // It may have ended.
			_, peak, _ := strings.Cut(string(status), "VmHWM:")
			_, _ = fmt.Sscan(peak, &kib)
		}
	}
}
