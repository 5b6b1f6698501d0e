package fuzz

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"nova/faults"
	"nova/internal/child"
	"nova/internal/components"
)

// host runs seeds of the whole program as make host does, and batches of components' cases, each in a process of its own.
type host struct {
	binary     string
	components []components.Test
	builds     map[components.Test]string // "": of the whole program
	root       string                     // of the source tree
}

func newHost(binary string) (_ *host, err error) {
	h := &host{builds: map[components.Test]string{}}
	if h.root, err = faults.ModuleRoot("."); err != nil {
		return nil, fmt.Errorf("host seeds run only in Nova's source tree: %w", err)
	}
	if h.binary, err = filepath.Abs(binary); err != nil {
		return nil, err
	}
	h.builds[""], err = buildOf(h.binary)
	if err != nil {
		return nil, fmt.Errorf("read the test binary for host seeds, which make hunt builds: %w", err)
	}
	if _, err := os.Stat(h.componentsFolder()); errors.Is(err, fs.ErrNotExist) {
		return h, nil
	}
	tests, err := components.List(h.root)
	if err != nil {
		return nil, err
	}
	for _, test := range tests {
		build, err := buildOf(test.Binary(h.componentsFolder()))
		if err != nil {
			return nil, fmt.Errorf("read the binary of %s, which make hunt builds: %w", test, err)
		}
		h.builds[test] = build
	}
	h.components = tests
	return h, nil
}

func (h *host) componentsFolder() string { return h.binary + ".components" }

func (h *host) command(r run, scratch string) *exec.Cmd {
	if r.Component != "" {
		cmd := exec.Command(r.Component.Binary(h.componentsFolder()), r.cases().Args()...)
		cmd.Dir = scratch
		return cmd
	}
	cmd := exec.Command(h.binary, "-test.run=^TestTheHostKeepsItsWord$", "-runs=1", fmt.Sprint("-first=", r.Seed))
	cmd.Dir = filepath.Join(h.root, "scenarios", "host")
	return cmd
}

// run runs a seed. If a signal has ended it, which may have come from outside, it runs once more.
func (h *host) run(ctx context.Context, r run) (outcome, error) {
	got, signalled, err := h.runOnce(ctx, r)
	if err == nil && signalled {
		got, _, err = h.runOnce(ctx, r)
	}
	return got, err
}

func (h *host) runOnce(ctx context.Context, r run) (got outcome, signalled bool, err error) {
	scratch, err := os.MkdirTemp("", "nova-fuzz-") // A test that dies leaves its temporary files.
	if err != nil {
		return got, false, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	var printed output
	cmd := h.command(r, scratch)
	cmd.Env = append(os.Environ(), "TMPDIR="+scratch, "NOVA_TEST_TIER=all")
	cmd.Stdout, cmd.Stderr = &printed, &printed
	p, err := child.Start(cmd)
	if err != nil {
		return got, false, fmt.Errorf("start %s: %w", r, err)
	}
	timedOut, exit := supervise(ctx, p, patience, p.Wait)
	if exit == nil {
		return got, false, nil
	}
	got, signalled = death(exit, timedOut, printed.take()), timedOut || cmd.ProcessState.ExitCode() < 0
	if r.Component != "" {
		cause, repeat := r.cases().Failure(got.Output)
		got.What, got.Command = cmp.Or(cause, got.What), repeat.Command()
		return got, signalled, ctx.Err()
	}
	// The journals of a night's failures could fill the disk. Repeating the seed writes them again.
	journal := filepath.Join(h.root, ".nova", "host", fmt.Sprint(r.Seed))
	err = errors.Join(ctx.Err(), os.RemoveAll(journal), os.RemoveAll(journal+".log"))
	return got, signalled, err
}
