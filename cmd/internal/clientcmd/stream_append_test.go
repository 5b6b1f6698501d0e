package clientcmd

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/cmdtest"
	"nova/prod/client"
	"nova/prod/s2"
)

const longestLine = s2.MaxBatchSize - 8

// produce starts an append whose pipe closes when it exits. write fails where SIGPIPE would kill a program.
func (r *rebooting) produce(flags string) (_ *running, write func(string) error, end func()) {
	in, feed := io.Pipe()
	p := r.pipe("append s "+flags, in)
	write = func(text string) error {
		written := make(chan error, 1)
		go func() { _, err := io.WriteString(feed, text); written <- err }()
		select {
		case err := <-written:
			if len(p.code) == 0 {
				return err
			}
		case code := <-p.code:
			p.code <- code
		}
		return io.ErrClosedPipe
	}
	return p, write, func() { _ = feed.Close() }
}

func (r *rebooting) stored() string {
	p := r.run("read s", "")
	p.wantExit(0)
	return p.out.String()
}

func (r *rebooting) wantFailure(p *running, stored string, messages ...string) {
	r.Helper()
	p.wantExit(1)
	if got := r.stored(); got != stored {
		r.Errorf("the stream has %.40q, want %.40q", got, stored)
	}
	for _, message := range messages {
		if !strings.Contains(p.errs.String(), message) {
			r.Errorf("the command does not say %q: %s", message, &p.errs)
		}
	}
}

func TestAStoppedPipeLetsItsProgramFinish(t *testing.T) {
	for flags, takes := range map[string]time.Duration{"": time.Second, "--patience 0": 19 * time.Second, "--patience 1m --match 1": 19 * time.Second} {
		withRebooting(t, func(r *rebooting) {
			r.run("append s", "old").wantExit(0)
			p, write, end := r.produce(flags)
			p.signal()
			time.Sleep(takes)
			must(r.T, write("stopping\nhal"))
			end()
			r.wantFailure(p, "old\nstopping\n", "the first line is stored", "has no newline")
		})
	}
}

func TestAProgramFinishesEvenIfItsStoppedPipeFails(t *testing.T) {
	for flags, message := range map[string]string{"--json": "not a record", "--match 0": "gets sequence number 1"} {
		withRebooting(t, func(r *rebooting) {
			r.run("append s", "old").wantExit(0)
			p, write, end := r.produce(flags + " --patience 0")
			p.signal()
			for range 5 {
				time.Sleep(3 * time.Second)
				must(r.T, write("stopping\n"))
			}
			end()
			r.wantFailure(p, "old\n", message)
		})
	}
}

func TestAStopIsBoundedWhileTheWriterIsFull(t *testing.T) {
	withRebooting(t, func(r *rebooting) {
		r.stop()
		p := r.run("append s --patience 0", strings.Repeat(strings.Repeat("x", longestLine)+"\n", 18))
		p.signal()
		time.Sleep(patientInputGrace)
		p.wantExit(1)
	})
}

// The append reads nothing while it waits for its first answer, or while its writer is full.
func TestAProgramFinishesEvenIfItsPipeIsStoppedInAnOutage(t *testing.T) {
	for flags, queued := range map[string]int{"--match 1": 0, "": 24} {
		withRebooting(t, func(r *rebooting) {
			r.stop()
			p, write, end := r.produce(flags + " --patience 0")
			time.AfterFunc(time.Minute, p.signal)
			must(r.T, write(strings.Repeat(strings.Repeat("x", longestLine)+"\n", queued)+"stopping\n"))
			time.Sleep(5 * time.Second)
			must(r.T, write("saved\n"))
			end()
			time.Sleep(5 * time.Second)
			if p.wantExit(1); !strings.Contains(p.errs.String(), "no line is stored") {
				r.Errorf("the command says: %s", &p.errs)
			}
		})
	}
}

func TestAProgramFinishesEvenIfItsBadLineOvertakesTheSignal(t *testing.T) {
	withRebooting(t, func(r *rebooting) {
		p, write, end := r.produce("--json --patience 0")
		must(r.T, write("stopping\n"))
		time.Sleep(signalSkew / 2)
		p.signal()
		time.Sleep(5 * time.Second)
		must(r.T, write("saved\n"))
		end()
		r.wantFailure(p, "", "not a record")
	})
}

func TestASignalEndsAFileOrDeviceAtOnce(t *testing.T) {
	for _, path := range []string{cmdtest.FileWith(t, []byte("a\n")), "/dev/zero"} {
		file, err := os.Open(path)
		must(t, err)
		ctx, signal := context.WithCancel(t.Context())
		source, release := newInputSource(ctx, file, s2.Text, true)
		signal()
		if _, err := source.Read(make([]byte, 1)); !errors.Is(err, errInputStopped) {
			t.Errorf("%s is read after a signal: %v", path, err)
		}
		release()
		must(t, file.Close())
	}
}

func TestAPatientPipeSkipsAProgressBar(t *testing.T) {
	withRebooting(t, func(r *rebooting) {
		p, write, end := r.produce("--patience 0")
		must(r.T, write("a\n"+strings.Repeat("\r50%", 500_000)))
		if !strings.Contains(p.errs.String(), "line 2 exceeds") {
			r.Errorf("before the line ends, the command says: %s", &p.errs)
		}
		must(r.T, write("\nb\n"+strings.Repeat(strings.Repeat("x", longestLine+1)+"\n", 11)))
		end()
		r.wantFailure(p, "a\nb\n", "the first 3 lines are stored (except 1 skipped), the last at sequence number 1: skipped 12 lines")
		if n := strings.Count(p.errs.String(), "warning"); n != 10 {
			r.Errorf("it warns %d times", n)
		}
	})
}

func TestOnlyLongLinesAreSkippedAndOnlyWithPatience(t *testing.T) {
	withRebooting(t, func(r *rebooting) {
		line := func(size int) string { return `{"body":"` + strings.Repeat("x", size) + "\"}\r\n" }
		r.wantFailure(r.run("append s", line(2<<20)+line(1)), "", "With --patience")
		input := line(longestLine+1) + line(8<<20) + line(1) + "text\r\n" + line(2)
		r.wantFailure(r.run("append s --json --patience 0", input), "x\n", "the first 3 lines", "line 4 is not a record", "skipped 2 lines")
	})
}

func TestUndecidedLinesIncludeSkippedOnes(t *testing.T) {
	var in lineInput
	for added := range uint64(5) { // Every other line is skipped.
		in.noteLongLine(added, min(added, 2))
	}
	const want = "the first 4 lines are stored (except 2 skipped), the last at sequence number 1; the next 2 may be stored already, or be stored later"
	if got := in.howFar(client.Progress{Records: 2, End: s2.Position{SeqNum: 2}, Undecided: 1}); got != want || len(in.longAfter) != 3 {
		t.Errorf("with %v: %s", in.longAfter, got)
	}
}
