package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/bodies"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	crowdedReaders = 500
	crowdedWithin  = 2 * time.Minute
	defaultMemory  = 1024 // MiB
)

// costlyRecords has, by the name of its stream, each batch that takes most memory for its metered size.
func costlyRecords() map[string][]client.Record {
	filled := func(c byte) []client.Record {
		return []client.Record{client.Bytes(bytes.Repeat([]byte{c}, s2.MaxBatchSize-8))}
	}
	return map[string][]client.Record{
		"headers": {{Record: s2.Record{Headers: slices.Repeat([]s2.Header{{Name: []byte("a")}}, 349_000)}}},
		"control": filled(1),
		"invalid": filled(0xff),
		"random":  {client.Bytes(bodies.Random(s2.MaxBatchSize - 8))}, // The others are stored compressed.
		"tiny":    make([]client.Record, s2.MaxBatchRecords),
	}
}

var answerFormats = map[string]http.Header{
	"json":         {},
	"json-gzip":    {"Accept-Encoding": {"gzip"}},
	"base64":       {"S2-Format": {"base64"}},
	"protobuf":     {"Accept": {"application/protobuf"}},
	"session":      {"Content-Type": {"s2s/proto"}},
	"session-zstd": {"Content-Type": {"s2s/proto"}, "Accept-Encoding": {"zstd"}},
	"events":       {"Accept": {"text/event-stream"}},
	"text":         {"Accept": {"text/plain"}},
	"lines":        {"Accept": {"application/x-ndjson"}},
}

// A default server, which the kernel refuses more than 2 GiB, has 500 readers of each costly batch in each
// format. It has the records in memory at first. After a restart it reads them, and encrypted ones, from its disk.
func TestReadersOfCostlyRecordsStayWithinTheBudget(t *testing.T) {
	tier.Soak(t)
	dir, key := t.TempDir(), s2.EncryptionKey{1}
	server := startCapped(t, dir)
	for name, records := range costlyRecords() {
		server.fill(name, records, "")
		server.fill(name+"-encrypted", records, s2.AES256GCM, client.EncryptionKey(key))
	}
	for name, records := range costlyRecords() {
		for format, header := range answerFormats {
			t.Run("recent/"+name+"/"+format, func(t *testing.T) { server.crowd(t, name, len(records), header.Clone()) })
		}
	}
	if err := server.End(syscall.SIGTERM); err != nil {
		t.Fatalf("%v\n%s", err, server.Output.Tail())
	}
	server = startCapped(t, dir)
	for name, records := range costlyRecords() {
		header := answerFormats["protobuf"].Clone()
		t.Run("stored/"+name+"/protobuf", func(t *testing.T) { server.crowd(t, name, len(records), header) })
		header = http.Header{s2.EncryptionKeyHeader: {key.Base64()}}
		t.Run("encrypted/"+name+"/json", func(t *testing.T) { server.crowd(t, name+"-encrypted", len(records), header) })
	}
}

type cappedServer struct {
	*novabin.Process
	t       *testing.T
	address string
}

func startCapped(t *testing.T, dir string) cappedServer {
	cmd := exec.Command("prlimit", "--data="+strconv.Itoa(2<<30), "--") // It outlasts the commands of novabin.
	serve := command(t, "serve", "--data", dir, "--listen", "127.0.0.1:0")
	cmd.Args, cmd.Env = append(append(cmd.Args, serve.Path), serve.Args[1:]...), serve.Env
	p := novabin.Start(t, cmd)
	return cappedServer{p, t, p.Await(`for=clients address=(\S+)`)}
}

func (s cappedServer) fill(name string, records []client.Record, cipher string, options ...client.Option) {
	c, err := client.New(s.address, options...)
	if err != nil {
		s.t.Fatal(err)
	}
	stream := c.Stream(client.DefaultBasin, name)
	if cipher == "" {
		err = stream.Create(s.t.Context(), s2.StreamConfig{})
	} else {
		err = stream.CreateWithCipher(s.t.Context(), s2.StreamConfig{}, cipher)
	}
	if err == nil {
		_, err = stream.Append(s.t.Context(), client.Batch{Records: records})
	}
	if err != nil {
		s.t.Fatalf("%s: %v", name, err)
	}
}

// crowd requires that each reader gets the answer that a lone one gets. A batch of many records may be cut into smaller ones.
func (s cappedServer) crowd(t *testing.T, stream string, records int, header http.Header) {
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.PID()), []byte("5"), 0); err != nil { // It resets the peak.
		t.Fatalf("%v\n%s", err, s.Output.Tail())
	}
	ctx, cancel := context.WithTimeout(t.Context(), crowdedWithin)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, "GET", fmt.Sprintf("http://%s/v1/streams/%s/records?seq_num=0&count=%d", s.address, stream, records), nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header = header
	r.Header.Set("S2-Basin", client.DefaultBasin)
	reader := retryingReader{transport: &http.Transport{DisableCompression: true, DisableKeepAlives: true}}
	alone, err := reader.read(r)
	if err != nil || alone.size == 0 {
		t.Fatalf("a lone reader gets %+v: %v", alone, err)
	}
	began, failures := time.Now(), make([]error, crowdedReaders)
	var all sync.WaitGroup
	for i := range crowdedReaders {
		all.Go(func() {
			got, err := reader.read(r)
			isPart := records > 1 && got.size > 0
			if err == nil && got != alone && !isPart {
				err = fmt.Errorf("a reader gets %+v instead of %+v", got, alone)
			}
			failures[i] = err
		})
	}
	all.Wait()
	if err := cmp.Or(failures...); err != nil {
		t.Fatalf("%v\n%s", err, s.Output.Tail())
	}
	_, peak := memoryOf(t, s.PID())
	t.Logf("%d MiB at the peak; answers of %d bytes; %d retries; the last reader took %v", peak, alone.size, reader.retries.Load(), time.Since(began).Round(time.Second))
	if peak > defaultMemory {
		t.Errorf("the server has exceeded its %d MiB", defaultMemory)
	}
}

type answerDigest struct {
	size int64
	sum  uint32
}

type retryingReader struct {
	transport *http.Transport
	retries   atomic.Int64
}

// read repeats a request until the server has memory for it.
func (c *retryingReader) read(r *http.Request) (answerDigest, error) {
	for ; ; c.retries.Add(1) {
		answer, err := c.transport.RoundTrip(r)
		if err != nil {
			return answerDigest{}, err
		}
		sum := crc32.NewIEEE()
		size, err := io.Copy(sum, answer.Body)
		_ = answer.Body.Close() // It has been read.
		switch answer.StatusCode {
		case http.StatusTooManyRequests:
			time.Sleep(time.Second)
		case http.StatusOK:
			return answerDigest{size, sum.Sum32()}, err
		default:
			return answerDigest{}, fmt.Errorf("status %s", answer.Status)
		}
	}
}
