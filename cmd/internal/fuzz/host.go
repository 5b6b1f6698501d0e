package fuzz

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"nova/faults"
	"nova/internal/child"
)

// host runs seeds of the whole program as make host does, each in a process of its own.
type host struct {
	binary, build string
	root          string // of the source tree
}

func newHost(binary string) (_ *host, err error) {
	h := &host{}
	if h.root, err = faults.ModuleRoot("."); err != nil {
		return nil, fmt.Errorf("host seeds run only in Nova's source tree: %w", err)
	}
	if h.binary, err = filepath.Abs(binary); err != nil {
		return nil, err
	}
	if h.build, err = buildOf(h.binary); err != nil {
		return nil, fmt.Errorf("read the test binary for host seeds, which make hunt builds: %w", err)
	}
	return h, nil
}

// run runs a seed. If a signal has ended it, which may have come from outside, it runs once more.
func (h *host) run(ctx context.Context, seed uint64) (outcome, error) {
	got, signalled, err := h.runOnce(ctx, seed)
	if err == nil && signalled {
		got, _, err = h.runOnce(ctx, seed)
	}
	return got, err
}

func (h *host) runOnce(ctx context.Context, seed uint64) (got outcome, signalled bool, err error) {
	scratch, err := os.MkdirTemp("", "nova-fuzz-") // A test that dies leaves its temporary files.
	if err != nil {
		return got, false, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	var printed output
	cmd := exec.Command(h.binary, "-test.run=^TestTheHostKeepsItsWord$", "-runs=1", fmt.Sprint("-first=", seed))
	cmd.Dir, cmd.Env = filepath.Join(h.root, "scenarios", "host"), append(os.Environ(), "TMPDIR="+scratch)
	cmd.Stdout, cmd.Stderr = &printed, &printed
	p, err := child.Start(cmd)
	if err != nil {
		return got, false, fmt.Errorf("start a host seed: %w", err)
	}
	timedOut, exit := supervise(ctx, p, patience, p.Wait)
	if exit == nil {
		return got, false, nil
	}
	// The journals of a night's failures could fill the disk. Repeating the seed writes them again.
	journal := filepath.Join(h.root, ".nova", "host", fmt.Sprint(seed))
	err = errors.Join(ctx.Err(), os.RemoveAll(journal), os.RemoveAll(journal+".log"))
	return death(exit, timedOut, printed.take()), timedOut || cmd.ProcessState.ExitCode() < 0, err
}
