package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// A stream grows and is trimmed between the runs of a worker. Each run writes to a file or a command, which may fail
// or read a part of its batch, and may get a signal. The next goes on no later than at the first record that was not
// taken, and repeats little. Without --follow, exit code 0 means that no record is missing. A pipe is refused.
func TestSeedsOfAWorkersOutput(t *testing.T) {
	if unix.Access("/dev/shm", unix.W_OK) == nil { // A case syncs dozens of times.
		t.Setenv("TMPDIR", "/dev/shm")
	}
	coverage := steptest.Cover(t, hiddenFailure, partialRead)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		folder, err := os.MkdirTemp("", "worker")
		s := &outputSeed{Case: c, coverage: coverage, output: filepath.Join(folder, "output")}
		s.must(err)
		defer func() { s.must(os.RemoveAll(folder)) }()
		s.server = &tailServer{T: t, positions: filepath.Join(folder, "positions"), streams: map[string]recordRange{}, generation: 1, outage: noOutage}
		for range 3 {
			s.run()
		}
	}))
}

const (
	hiddenFailure = "a program fails that is not the command's last"
	partialRead   = "a command reads a part of its batch"
)

type outputSeed struct {
	*steptest.Case
	coverage    *steptest.Coverage
	server      *tailServer
	output      string
	least, most uint64 // where the next run may begin
}

// outputRun is one run of the command.
type outputRun struct {
	ctx         context.Context
	signalAfter time.Duration
	flags       []string

	code    int
	lines   string // that its consumer has got
	refused int    // so many last lines must come again
	mayFail bool
}

func (s *outputSeed) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *outputSeed) run() {
	stream := s.server.streams["m/a"]
	_, noPositions := os.Stat(s.server.positions) // A gap that is older than their file is no loss.
	hasGap := noPositions == nil && s.Below("a gap", 6) == 3
	if hasGap {
		stream = recordRange{stream.tail + 1, stream.tail + 1}
		s.least, s.most = stream.first, stream.first
	}
	stream.tail += steptest.Pick[uint64](s.Case, "records", 3, 30, 1)
	s.server.Lock()
	s.server.streams["m/a"], s.server.width = stream, steptest.Pick(s.Case, "width", 1, 400)
	s.server.Unlock()
	follows := s.Below("follows", 3) == 2
	ctx, stop := context.WithCancel(s.Context())
	signalAfter := steptest.Pick(s.Case, "a signal after", 15*time.Second, 10*time.Millisecond, 1550*time.Millisecond)
	time.AfterFunc(signalAfter, stop)
	defer stop()
	r := &outputRun{ctx: ctx, signalAfter: signalAfter, flags: []string{fmt.Sprint("--follow=", follows), fmt.Sprint("--json=", s.Below("JSON", 2) == 1)}}
	to := steptest.Pick(s.Case, "to", "command", "file", "command", "pipe", "socket", "full disk")
	s.Trace(to)
	switch to {
	case "command":
		s.toCommand(r)
	case "file", "full disk":
		s.toFile(r, to == "full disk")
	default:
		s.toPipe(r, to)
	}
	first, end := s.numbers(r.lines)
	if r.lines != "" {
		if first < s.least || first > s.most {
			s.Fatalf("a run must lose no record, and repeat few: it begins at %d, want %d to %d", first, s.least, s.most)
		}
		s.most = end - uint64(r.refused)
		s.least = s.most
	}
	isComplete := s.most == stream.tail
	gapMayShow := stream.first > 0 && first <= stream.first && !follows // A run that saves nothing reports it again.
	switch {
	case r.code == 0 && !follows && (!isComplete || hasGap), r.code == 0 && to == "full disk":
		s.Fatalf("exit code 0 must mean that no record is missing: %d of %d are taken; after a gap: %t", s.most, stream.tail, hasGap)
	case !r.mayFail && (!isComplete || (r.code != 0 && !gapMayShow)):
		s.Fatalf("a run without an obstacle must succeed: it exits with %d after %d of %d records", r.code, s.most, stream.tail)
	}
}

// numbers returns the range of records in some lines.
func (s *outputSeed) numbers(lines string) (first, end uint64) {
	for line := range strings.Lines(lines) {
		var record struct{ Stream, Body string }
		if json.Unmarshal([]byte(line), &record) != nil {
			record.Stream, record.Body, _ = strings.Cut(strings.TrimSpace(line), "\t")
		}
		n, err := strconv.ParseUint(record.Body, 10, 64)
		if end == 0 {
			first, end = n, n
		}
		if err != nil || n != end || record.Stream != "m/a" || len(record.Body) < s.server.width {
			s.Fatalf("each line must be the next whole record: %q is not number %d", line, end)
		}
		end++
	}
	return first, end
}

func (s *outputSeed) await(r *outputRun, p *running) {
	select {
	case r.code = <-p.code:
		s.Logf("exit code %d: %s", r.code, &p.errs)
	case <-time.After(20 * time.Second):
		s.Fatal("a worker must end within seconds of a signal")
	}
}

func (s *outputSeed) written() string {
	text, err := os.ReadFile(s.output)
	s.must(err)
	return string(text)
}

func (s *outputSeed) toFile(r *outputRun, isFull bool) {
	earlier, flag := steptest.Pick(s.Case, "after", "", "half", "half\n"), os.O_WRONLY|os.O_APPEND
	if isFull {
		earlier, flag, r.mayFail = "", os.O_RDONLY, true // Each write fails.
	}
	s.must(os.WriteFile(s.output, []byte(earlier), 0o600))
	file, err := os.OpenFile(s.output, flag, 0)
	s.must(err)
	s.await(r, s.server.start(r.ctx, file, r.flags...))
	s.must(file.Close())
	r.lines = strings.TrimPrefix(s.written(), "half\n")
}

// toCommand fails in its first batch, or in none. A signal just after the command's end may have been sent to both.
func (s *outputSeed) toCommand(r *outputRun) {
	ending := steptest.Pick(s.Case, "it ends by", "exit 0", "false | cat", "exit 3", "exit 0", "false; exit 0", "kill -9 $$")
	isHidden := strings.HasPrefix(ending, "false")
	r.mayFail = ending != "exit 0" || r.signalAfter < time.Second
	s.must(os.WriteFile(s.output, nil, 0o600))
	limit := steptest.Pick(s.Case, "--limit", 0, 29, 12, 30)
	reads := "cat"
	hasTwoRecords := s.server.streams["m/a"].tail-s.most > 1
	isPartial := hasTwoRecords && s.Below("it reads one line", 4) == 1
	if isPartial {
		reads, r.mayFail = `read -r line; printf '%s\n' "$line"`, true
	}
	script := fmt.Sprintf("{ %s; echo; } >>'%s'; %s", reads, s.output, ending)
	run := func(before string) {
		s.await(r, s.server.start(r.ctx, nil, append(r.flags, "--exec", before+script, "--limit", strconv.Itoa(limit))...))
		for batch := range strings.SplitSeq(s.written(), "\n\n") {
			if n := strings.Count(batch, "\n") + 1; limit > 0 && n > limit {
				s.Fatalf("a batch must keep to --limit: it has %d records, want at most %d", n, limit)
			}
		}
		r.lines = strings.ReplaceAll(s.written(), "\n\n", "\n")
	}
	if s.Below("it has a child", 2) == 0 {
		run("")
	} else if lives := s.childOutlives(run); lives != (r.lines != "" && !r.mayFail) {
		s.Fatalf("a command's children must be ended if, and only if, its batch comes again: after %q a child lives: %t", ending, lives)
	}
	if r.mayFail {
		r.refused = strings.Count(r.lines, "\n")
	}
	s.coverage.Event(s.Case, hiddenFailure, isHidden && r.lines != "")
	s.coverage.Event(s.Case, partialRead, isPartial && ending == "exit 0" && r.lines != "")
}

// childOutlives gives run a script that starts a child, which ignores SIGTERM. Afterwards it asks the child to
// answer. One that was sent SIGKILL cannot, however slowly it dies.
func (s *outputSeed) childOutlives(run func(script string)) bool {
	question, ask, err := openPipe("pipe")
	s.must(err)
	answer, reply, err := openPipe("pipe")
	s.must(err)
	defer func() { _, _, _, _ = question.Close(), ask.Close(), answer.Close(), reply.Close() }() // Two are usually closed.
	run(fmt.Sprintf("exec 3</proc/%[1]d/fd/%[2]d 4>/proc/%[1]d/fd/%[3]d; trap '' TERM; (read -r line <&3 || true; echo >&4) >/dev/null 2>&1 & ",
		os.Getpid(), question.Fd(), reply.Fd()))
	s.must(errors.Join(ask.Close(), reply.Close()))
	said, err := io.ReadAll(answer)
	s.must(err)
	return len(said) > 0
}

// toPipe requires a refusal.
func (s *outputSeed) toPipe(r *outputRun, kind string) {
	reader, writer, err := openPipe(kind)
	s.must(err)
	s.await(r, s.server.start(r.ctx, writer, r.flags...))
	text, err := drain(reader, writer)
	s.must(errors.Join(err, reader.Close()))
	if r.code != 2 || text != "" {
		s.Fatalf("a worker must refuse a %s, whose reader may lose records: it exits with %d after %q", kind, r.code, text)
	}
	r.mayFail = true
}
