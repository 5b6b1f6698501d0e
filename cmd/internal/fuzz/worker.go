package fuzz

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"nova/internal/child"
	"nova/internal/failures"
)

// patience is how long a run may take. The slowest need seconds.
const patience = 5 * time.Minute

// buildOf identifies a program by its content, since a commit says nothing of uncommitted changes.
func buildOf(program string) (string, error) {
	f, err := os.Open(program)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return fmt.Sprintf("%.8x", sum.Sum(nil)), errors.Join(err, f.Close())
}

// output keeps the beginning of what a process prints.
type output struct {
	mu   sync.Mutex
	text []byte
}

const mostOutput = 256 << 10

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p[:min(len(p), mostOutput-len(o.text))]...)
	return len(p), nil
}

// take returns the text since the last call.
func (o *output) take() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	text := string(o.text)
	o.text = nil
	return text
}

// supervise calls wait, and ends the process if the context ends or the limit passes first.
func supervise(ctx context.Context, p *child.Process, limit time.Duration, wait func() error) (timedOut bool, err error) {
	// A signal fails only if the process has exited. SIGQUIT makes it print its stacks.
	defer context.AfterFunc(ctx, func() { _ = p.Signal(syscall.SIGKILL) })()
	timer := time.AfterFunc(limit, func() { _ = p.Signal(syscall.SIGQUIT) })
	err = wait()
	return !timer.Stop(), err
}

// death is the outcome of a process that has failed.
func death(exit error, timedOut bool, printed string) outcome {
	if timedOut {
		return outcome{What: "the run does not end", Output: printed}
	}
	return outcome{What: cmp.Or(failures.MessageIn(printed), fmt.Sprint("the process has ended: ", exit)), Output: printed}
}

// worker is the parent's side of a process that calls Serve. The process starts when it is needed.
type worker struct {
	command []string

	process *child.Process // nil: none runs
	jobs    io.Writer
	pipe    *os.File
	answers *json.Decoder
	printed output
}

// do has the worker do a job. If the process dies, a new one tries once more: the cause may have been a
// signal from outside, or a machine that was suspended.
func (w *worker) do(ctx context.Context, j job) (outcome, error) {
	got, err := w.doOnce(ctx, j)
	if err == nil && w.process == nil {
		return w.doOnce(ctx, j)
	}
	return got, err
}

func (w *worker) doOnce(ctx context.Context, j job) (got outcome, err error) {
	if w.process == nil {
		if err := w.start(ctx); err != nil {
			return got, fmt.Errorf("start a worker: %w", err)
		}
	}
	limit := patience
	lasting := ctx
	if j.Shrink != nil {
		limit += j.Shrink.Time
		var release func()
		lasting, release = askToStop(ctx, w.process)
		defer release()
	}
	w.printed.take()
	timedOut, err := supervise(lasting, w.process, limit, func() error {
		return errors.Join(json.NewEncoder(w.jobs).Encode(j), w.answers.Decode(&got))
	})
	if err != nil {
		exit := w.stop()
		got = death(exit, timedOut, w.printed.take())
	}
	return got, ctx.Err()
}

// stopPatience is how long an interrupted search waits for the record that a worker is shrinking.
const stopPatience = 20 * time.Second

// askToStop sends a process SIGTERM when a context ends. It returns a context that ends stopPatience later.
func askToStop(ctx context.Context, p *child.Process) (lasting context.Context, release func()) {
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	forget := context.AfterFunc(ctx, func() {
		_ = p.Signal(syscall.SIGTERM) // It fails only if the process has exited.
		time.AfterFunc(stopPatience, cancel)
	})
	return lasting, func() { forget(); cancel() }
}

func (w *worker) start(ctx context.Context) (err error) {
	cmd := exec.Command(w.command[0], w.command[1:]...)
	if w.jobs, err = cmd.StdinPipe(); err != nil {
		return err
	}
	var answers *os.File
	if w.pipe, answers, err = os.Pipe(); err != nil {
		return err
	}
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1") // Its collector must not take the cores of others.
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &w.printed, &w.printed, []*os.File{answers}
	w.process, err = child.Start(cmd)
	if err := errors.Join(err, answers.Close()); err != nil {
		return errors.Join(err, w.pipe.Close())
	}
	w.answers = json.NewDecoder(w.pipe)
	if _, err := supervise(ctx, w.process, time.Hour, func() error { return w.answers.Decode(new(outcome)) }); err != nil {
		exit := w.stop()
		return fmt.Errorf("%w: %s", cmp.Or(exit, err), w.printed.take())
	}
	return nil
}

// stop ends the process, if one runs, and returns how it has exited.
func (w *worker) stop() error {
	if w.process == nil {
		return nil
	}
	exit := w.process.End(syscall.SIGKILL)
	w.process = nil
	return cmp.Or(exit, w.pipe.Close())
}
