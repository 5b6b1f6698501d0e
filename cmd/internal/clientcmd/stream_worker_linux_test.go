package clientcmd

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"nova/cmd/internal/cli"
	"nova/prod/s2"
)

// openPipe returns a pipe or a pair of sockets.
func openPipe(kind string) (reader, writer *os.File, err error) {
	var fds [2]int
	if kind == "socket" {
		fds, err = syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	} else {
		err = syscall.Pipe2(fds[:], syscall.O_CLOEXEC)
	}
	if err != nil {
		return nil, nil, err
	}
	return os.NewFile(uintptr(fds[0]), kind), os.NewFile(uintptr(fds[1]), kind), nil
}

func newPipe(t *testing.T, kind string) (reader, writer *os.File) {
	reader, writer, err := openPipe(kind)
	must(t, err)
	t.Cleanup(func() { _, _ = reader.Close(), writer.Close() }) // The test may have closed them.
	return reader, writer
}

// drain closes the writer, and returns what the reader gets.
func drain(reader, writer *os.File) (string, error) {
	closed := writer.Close()
	text, err := io.ReadAll(reader)
	return string(text), errors.Join(closed, err)
}

// The reader of a pipe may fail after it has taken records, as gzip >/dev/full does.
func TestPositionsAreRefusedBeforeAPipe(t *testing.T) {
	for _, kind := range []string{"pipe", "socket"} {
		withTailServer(t, 1500, func(s *tailServer) {
			reader, writer := newPipe(s.T, kind)
			ctx, stop := context.WithTimeout(s.Context(), time.Second)
			defer stop()
			p := s.start(ctx, writer)
			p.wantExit(2)
			if text, err := drain(reader, writer); text != "" || err != nil || !strings.Contains(p.errs.String(), "--exec") {
				s.Errorf("a %s has got %q (%v), and the worker says: %s", kind, text, err, &p.errs)
			}
			if _, err := os.Stat(s.positions); !errors.Is(err, fs.ErrNotExist) {
				s.Errorf("a refused worker has made its file: %v", err)
			}
			s.wantRun(0, "1000 500", "", "--exec", "wc -l")
		})
	}
}

func TestAnExportMayGoIntoAPipe(t *testing.T) {
	for _, kind := range []string{"pipe", "socket"} {
		withTailServer(t, 2, func(s *tailServer) {
			s.positions = ""
			reader, writer := newPipe(s.T, kind)
			p := s.start(s.Context(), writer)
			p.wantExit(0)
			if text, err := drain(reader, writer); text != "m/a\t0\nm/a\t1\n" || err != nil || p.errs.String() != "" {
				s.Errorf("a %s has got %q (%v), and the export says: %s", kind, text, err, &p.errs)
			}
			reader, writer = newPipe(s.T, kind)
			must(s.T, reader.Close())
			s.start(s.Context(), writer).wantExit(1)
		})
	}
}

// endless yields the same batch for ever.
func endless(batch []s2.SequencedRecord) func(func([]s2.SequencedRecord, error) bool) {
	return func(yield func([]s2.SequencedRecord, error) bool) {
		for yield(batch, nil) {
		}
	}
}

func TestASignalLeavesWholeRecordsInAFullPipe(t *testing.T) {
	for _, body := range []string{strings.Repeat("x", 80), strings.Repeat("line\n", 1001), strings.Repeat("x", 600_000)} {
		synctest.Test(t, func(t *testing.T) { // The grace does not pass while the write is in the kernel.
			reader, writer := newPipe(t, "pipe")
			ctx, interrupt := context.WithCancel(t.Context())
			go func() {
				_, _ = reader.Read(make([]byte, 1))
				interrupt()
			}()
			batch := slices.Repeat([]s2.SequencedRecord{{Record: s2.Record{Body: []byte(body)}}}, 2<<20/len(body))
			if err := printRecords(newRecordWriter(ctx, writer), endless(batch), s2.Text, 0); !errors.Is(err, context.Canceled) {
				t.Errorf("the output ends with %v", err)
			}
			must(t, writer.Close())
			if rest, err := io.ReadAll(reader); err != nil || (1+len(rest))%(len(body)+1) != 0 {
				t.Errorf("records of %d bytes end after %d: %v", len(body)+1, 1+len(rest), err)
			}
		})
	}
}

func TestASignalEndsAFollowerWhoseOutputIsFull(t *testing.T) {
	for size, code := range map[int]int{80: 0, 600_000: 1} {
		withRebooting(t, func(r *rebooting) {
			r.run("append s", strings.Repeat("x", size)+"\n").wantExit(0)
			reader, writer := io.Pipe()
			defer func() { _ = reader.Close() }()
			ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
			defer cancel()
			var errs strings.Builder
			c := newStream(&streamCommand{Remote: Remote{over: &http.Transport{DialContext: r.dial}}})
			c.SetArgs([]string{"read", "s", "--follow"})
			c.SetOut(writer)
			c.SetErr(&errs)
			if got := cli.Execute(ctx, c, 1); got != code || strings.Contains(errs.String(), "half a record") != (code == 1) {
				r.Errorf("in a record of %d bytes it exits with %d, want %d: %s", size, got, code, &errs)
			}
		})
	}
}
