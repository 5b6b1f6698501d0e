package clientcmd

import (
	"context"
	"errors"
	"fmt"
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

// stopSlowPipe pipes a worker into a reader that takes so many bytes at a time, and handles ten lines a second. It
// stops both after six seconds, and returns the numbers of the first handled record and of the first unhandled one.
func (s *tailServer) stopSlowPipe(kind string, readAhead int) (first, end int) {
	reader, writer := newPipe(s.T, kind)
	ctx, stop := context.WithTimeout(s.Context(), 6*time.Second)
	defer stop()
	p := s.start(ctx, writer, "--follow")
	var handled []int
	for held, buffer := "", make([]byte, readAhead); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		for !strings.Contains(held, "\n") && hasUnread(reader, fs.ModeNamedPipe) { // A blocked read would stop the clock.
			n, err := reader.Read(buffer)
			must(s.T, err)
			held += string(buffer[:n])
		}
		var n int
		if _, err := fmt.Sscanf(held, "m/a\t%d\n", &n); err == nil {
			_, held, _ = strings.Cut(held, "\n")
			handled = append(handled, n)
		}
	}
	must(s.T, reader.Close())
	<-p.code
	if strings.Count(p.errs.String(), "give --exec") != 1 || len(handled) < 50 {
		s.Fatalf("a %s has passed %d records, and the worker says: %s", kind, len(handled), &p.errs)
	}
	return handled[0], handled[len(handled)-1] + 1
}

func TestAStoppedPipeGoesOnNearItsReader(t *testing.T) {
	const aSecond = 10 // records
	for _, kind := range []string{"pipe", "socket"} {
		for readAhead, mayLose := range map[int]int{1: 0, 8 << 10: aSecond} { // A shell's read, and Python.
			withTailServer(t, 600, func(s *tailServer) {
				next := 0
				for range 3 {
					first, end := s.stopSlowPipe(kind, readAhead)
					if first < next-aSecond || first > next+mayLose {
						s.Errorf("a reader of %d bytes from a %s has stopped before %d, and goes on at %d", readAhead, kind, next, first)
					}
					next = end
				}
			})
		}
	}
}

func TestRecordsThatNobodyHasTakenComeAgain(t *testing.T) {
	for _, kind := range []string{"pipe", "socket"} {
		withTailServer(t, 2, func(s *tailServer) {
			reader, writer := newPipe(s.T, kind)
			p := s.start(s.Context(), writer)
			if time.Sleep(time.Minute); len(p.code) > 0 {
				s.Fatalf("the worker has not waited for the reader of a %s", kind)
			}
			must(s.T, reader.Close())
			p.wantExit(1)
			s.wantRun(0, "m/a 0 m/a 1", "")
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
