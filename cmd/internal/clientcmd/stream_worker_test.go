package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"nova/cmd/internal/cli"
	"nova/prod/s2"
)

// tailServer answers a worker, in simulated time. A stream's name is also its id. A record's number is also its
// timestamp and its body.
type tailServer struct {
	*testing.T
	positions string // "": the command is an export

	sync.Mutex
	streams    map[string]recordRange
	width      int // of a body
	generation uint32
	outage     func(*http.Request) error
}

type recordRange struct{ first, tail uint64 }

func noOutage(*http.Request) error { return nil }

func withTailServer(t *testing.T, tail uint64, test func(*tailServer)) {
	positions := filepath.Join(t.TempDir(), "positions")
	synctest.Test(t, func(t *testing.T) {
		test(&tailServer{T: t, positions: positions, streams: map[string]recordRange{"m/a": {0, tail}}, generation: 1, outage: noOutage})
	})
}

func (s *tailServer) RoundTrip(r *http.Request) (*http.Response, error) {
	s.Lock()
	outage := s.outage
	s.Unlock()
	if err := outage(r); err != nil {
		return nil, err
	}
	s.Lock()
	defer s.Unlock()
	w := httptest.NewRecorder()
	if r.URL.Path == "/v1/streams" {
		page := s2.TailList{ListOrigin: s2.ListOrigin{Cluster: "c", Generation: s.generation, Scope: "all"}}
		for _, name := range slices.Sorted(maps.Keys(s.streams)) {
			if tail := s.streams[name].tail; strings.HasPrefix(name, r.FormValue("prefix")) {
				page.Streams = append(page.Streams, s2.StreamTail{StreamInfo: s2.StreamInfo{Name: name}, ID: name, MinTail: &tail, LastTimestamp: tail - 1})
			}
		}
		w.Header().Set("Content-Type", s2.JSON.ContentType())
		err := json.NewEncoder(w).Encode(page)
		return w.Result(), err
	}
	stream := s.streams[r.Header.Get("If-Match")]
	ask, err := s2.ParseRead(r.URL.Query())
	if err != nil {
		return nil, err
	}
	batch := s2.ReadBatch{Tail: &s2.Position{SeqNum: stream.tail}}
	for n := max(ask.Start, stream.first); n < stream.tail && len(batch.Records) < min(int(*ask.Count), 1<<20/(s.width+8)); n++ {
		batch.Records = append(batch.Records, s2.SequencedRecord{
			Position: s2.Position{SeqNum: n, Timestamp: n}, Record: s2.Record{Body: fmt.Appendf(nil, "%0*d", s.width, n)},
		})
	}
	w.Header().Set("Content-Type", s2.Protobuf.ContentType())
	_, err = w.Write(batch.Encode(s2.Encoding{Media: s2.Protobuf}))
	return w.Result(), err
}

// set changes the server while a worker runs.
func (s *tailServer) set(tail uint64, outage func(*http.Request) error) {
	s.Lock()
	defer s.Unlock()
	s.streams["m/a"], s.outage = recordRange{0, tail}, outage
}

// start starts a worker. If out is nil, the result collects the output.
func (s *tailServer) start(ctx context.Context, out io.Writer, flags ...string) *running {
	p := &running{t: s.T, code: make(chan int, 1)}
	if out == nil {
		out = &p.out
	}
	c := newStream(&streamCommand{Remote: Remote{over: s}})
	if s.positions != "" {
		flags = append([]string{"--positions", s.positions}, flags...)
	}
	if !slices.Contains(flags, "--prefix") {
		flags = append([]string{"--prefix", "m/"}, flags...)
	}
	c.SetArgs(append([]string{"read"}, flags...))
	c.SetOut(out)
	c.SetErr(&p.errs)
	go func() { p.code <- cli.Execute(ctx, c, 1) }()
	return p
}

// wantRun requires an exit code, the words of the output, and a part of standard error.
func (s *tailServer) wantRun(code int, words, message string, flags ...string) {
	s.Helper()
	p := s.start(s.Context(), nil, flags...)
	p.wantExit(code)
	if got := strings.Join(strings.Fields(p.out.String()), " "); got != words {
		s.Errorf("with %q the output is %q, want %q", flags, got, words)
	}
	if got := p.errs.String(); !strings.Contains(got, message) || (message == "" && got != "") {
		s.Errorf("with %q the worker says %q, want %q", flags, got, message)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyExitStatusZeroAcceptsABatch(t *testing.T) {
	t.Setenv("NOVA_EXEC", "false") // It has no effect.
	withTailServer(t, 2500, func(s *tailServer) {
		s.wantRun(1, "1000", "repeats its 1000 records: exit status 3", "--exec", "wc -l; exit 3", "--follow")
		s.wantRun(1, "", "exit status 127", "--exec", "/no/such/handler")
		s.wantRun(1, "0 1000", "signal: killed", "--exec", `read -r _ n; cat >/dev/null; echo $n; [ $n = 0 ] || kill -9 $$`)
		s.wantRun(0, "m/a 1000 m/a 2000", "", "--exec", "sed -n 1p")
		s.wantRun(0, "", "", "--exec", "echo without records")
		s.set(2501, noOutage)
		s.wantRun(0, "m/a 2500", "")
	})
}

func TestWhenABatchCloses(t *testing.T) {
	withTailServer(t, 700, func(s *tailServer) {
		s.streams["m/b"] = recordRange{0, 700}
		s.wantRun(0, "1000 400", "", "--exec", "wc -l")
		s.streams["m/c"], s.width = recordRange{0, 5}, 600_000
		s.wantRun(0, "2 2 1", "", "--exec", "wc -l")
		s.streams["m/slow"], s.width = recordRange{0, 3}, 0
		s.set(701, func(r *http.Request) error {
			if r.Header.Get("If-Match") == "m/slow" {
				time.Sleep(1500 * time.Millisecond)
			}
			return nil
		})
		s.wantRun(0, "1 3", "", "--exec", "wc -l")
	})
}

func TestACommandThatSucceedsAfterASignalAcceptsNothing(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	reader, writer, err := os.Pipe()
	must(t, err)
	w := &workerCommand{ctx: ctx, shell: shell{path: "/bin/sh"}, script: `trap 'exit 0' TERM; echo; while :; do sleep 1; done`, stdout: writer, format: textLines}
	stop, err := w.start()
	must(t, err)
	defer stop()
	must(t, w.handle(s2.StreamTail{}, oneRecord))
	go func() {
		_, _ = reader.Read(make([]byte, 1))
		interrupt()
	}()
	for range 2 {
		if err := w.flush(); !errors.Is(err, context.Canceled) {
			t.Errorf("the flush returns %v", err)
		}
	}
	must(t, writer.Close())
	if rest, err := io.ReadAll(reader); len(rest) > 0 || err != nil {
		t.Errorf("a command has started after the signal: %q, %v", rest, err)
	}
	must(t, reader.Close())
}

var oneRecord = []s2.SequencedRecord{{Record: s2.Record{Body: []byte("x")}}}

func TestExecIsRefusedWithoutAShellOrATemporaryFolder(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	if _, err := chooseShell(missing, missing, "cat"); !strings.Contains(fmt.Sprint(err), "needs a shell") {
		t.Errorf("without a shell: %v", err)
	}
	t.Setenv("TMPDIR", missing)
	withTailServer(t, 0, func(s *tailServer) { s.wantRun(1, "", "set TMPDIR", "--exec", "cat") })
}

func TestAWorkerFailsOnceForRecordsThatItHasMissed(t *testing.T) {
	withTailServer(t, 0, func(s *tailServer) {
		s.streams = map[string]recordRange{"m/a": {2, 3}, "m/done": {}, "m/restored": {}}
		s.wantRun(1, "", "has failed", "--exec", "false")
		s.wantRun(0, "m/a 2", "records 0 to 1 were trimmed")
		s.streams["m/a"] = recordRange{8, 9}
		s.wantRun(1, "m/a 8", "records 3 to 7 were trimmed")
		s.streams["m/new"] = recordRange{5, 5}
		s.wantRun(1, "", "m/new: records 0 to 4 were trimmed")
		delete(s.streams, "m/done")
		s.wantRun(0, "", "m/done was deleted")

		s.streams["m/a"] = recordRange{8, 12}
		s.wantRun(1, "", "has failed", "--exec", "false")
		delete(s.streams, "m/a")
		s.wantRun(1, "", "m/a was deleted before records 9 to 11 were read")

		s.generation++
		delete(s.streams, "m/restored")
		s.wantRun(1, "", "m/restored is gone after a restore or a takeover")
		s.wantRun(0, "", "")
	})
}

func TestAWorkerWarnsOnceOfAnEmptyList(t *testing.T) {
	withTailServer(t, 1, func(s *tailServer) {
		s.wantRun(0, "", `basin some-basin has no stream whose name begins with "m/*"`, "--prefix", "m/*", "-b", "some-basin")
		s.streams["m/a"] = recordRange{1, 1}
		s.wantRun(1, "", "were trimmed") // The file is no longer new.
		p := s.start(s.Context(), nil, "--prefix", "other/", "--follow")
		if time.Sleep(time.Minute); strings.Count(p.errs.String(), "has no stream") != 1 {
			s.Errorf("the worker says: %s", &p.errs)
		}
	})
}

func refuse(*http.Request) error { return syscall.ECONNREFUSED }

func hang(r *http.Request) error {
	<-r.Context().Done()
	return r.Context().Err()
}

// ofReads is an outage of the bucket, which lists do not need.
func ofReads(outage func(*http.Request) error) func(*http.Request) error {
	return func(r *http.Request) error {
		if r.URL.Path == "/v1/streams" {
			return nil
		}
		return outage(r)
	}
}

func TestAWorkerDeliversWithin30SecondsOfAnOutage(t *testing.T) {
	outages := map[string]func(*http.Request) error{"refused": refuse, "hanging": hang, "failing reads": ofReads(refuse), "hanging reads": ofReads(hang)}
	for name, outage := range outages {
		for _, flags := range []string{"--follow", "--follow --patience 0", "--follow --patience 15m"} {
			withTailServer(t, 0, func(s *tailServer) {
				p := s.start(s.Context(), nil, strings.Fields(flags)...)
				time.Sleep(time.Second)
				for i, seconds := range []time.Duration{120, 600, 607, 615} {
					s.set(uint64(i+1), outage)
					time.Sleep(seconds * time.Second)
					s.set(uint64(i+1), noOutage)
					if time.Sleep(30 * time.Second); strings.Count(p.out.String(), "\n") != i+1 {
						s.Fatalf("%s for %d s, with %s: the output is %q", name, seconds, flags, &p.out)
					}
				}
			})
		}
	}
}

func TestEachOutageOfARunGetsTheWholePatience(t *testing.T) {
	withTailServer(t, 12, func(s *tailServer) {
		began := time.Now()
		s.outage = ofReads(func(r *http.Request) error {
			if time.Since(began)%time.Minute < 30*time.Second {
				return refuse(r)
			}
			time.Sleep(20 * time.Second)
			return nil
		})
		p := s.start(s.Context(), nil, "--patience", "1m")
		time.Sleep(time.Hour)
		p.wantExit(0)
	})
}

func TestAnExportNeedsNoPositions(t *testing.T) {
	withTailServer(t, 2, func(s *tailServer) {
		s.positions = ""
		for range 2 {
			s.wantRun(0, "m/a 0 m/a 1", "")
		}
		s.streams["m/a"] = recordRange{1, 2}
		s.wantRun(0, "m/a 1", "records 0 to 0 were trimmed")
		s.wantRun(2, "", "--exec needs --positions", "--exec", "cat")
		s.wantRun(2, "", "needs --positions", "--follow")
		s.wantRun(2, "", "is empty", "--positions", "")
		for _, outage := range []func(*http.Request) error{refuse, ofReads(refuse)} {
			s.set(2, outage)
			p := s.start(s.Context(), nil)
			time.Sleep(time.Hour)
			p.wantExit(1)
		}
	})
}

func TestNoVariableMakesAnExport(t *testing.T) {
	t.Setenv("NOVA_PREFIX", "m/")
	t.Setenv("NOVA_POSITIONS", "")
	withTailServer(t, 2, func(s *tailServer) {
		var out strings.Builder
		c := newStream(&streamCommand{Remote: Remote{over: s}})
		c.SetArgs([]string{"read"})
		c.SetOut(&out)
		c.SetErr(io.Discard)
		if code := cli.Execute(s.Context(), c, 1); code != 2 || strings.Contains(out.String(), "m/a") {
			s.Errorf("a read without a name exits with %d after %q", code, &out)
		}
		s.positions = ""
		s.wantRun(2, "", "NOVA_POSITIONS is empty")
	})
}
