package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// mostFailures ends a search early.
const mostFailures = 5

// search runs a range of seeds.
type search struct {
	*options
	root, scratch string
	binary        string // of the host's tests, or the folder with those of the components

	taken, passed, failed atomic.Uint64
	processor             atomic.Int64 // nanoseconds of all runs
	coverage              coverage
	exemptions            exemptions
}

// runSeeds prints each failure with the command that repeats it, and then a summary.
func (s *search) runSeeds(ctx context.Context) error {
	var workers sync.WaitGroup
	for range s.parallel {
		workers.Go(func() { s.work(ctx) })
	}
	workers.Wait()
	skipped := s.exemptions.report(os.Stdout)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted after %d seeds", s.passed.Load()+s.failed.Load())
	case s.failed.Load() > 0:
		return fmt.Errorf("%d seeds failed, %d passed", s.failed.Load(), s.passed.Load())
	case skipped != nil:
		return skipped
	}
	if s.cover {
		if err := s.coverage.report(os.Stdout, s.root); err != nil {
			return err
		}
	}
	verdict := "passed"
	if s.twice {
		verdict = "passed twice, with the same trace"
	}
	each := time.Duration(s.processor.Load() / int64(s.seeds)).Round(time.Millisecond)
	fmt.Printf("host seeds %d to %d %s (%v of CPU a seed)\n", s.first, s.first+s.seeds-1, verdict, each)
	return nil
}

func (s *search) work(ctx context.Context) {
	for s.failed.Load() < mostFailures && ctx.Err() == nil {
		n := s.taken.Add(1) - 1
		if n >= s.seeds {
			return
		}
		seed := s.first + n
		switch err := s.check(ctx, seed); {
		case err == nil:
			s.passed.Add(1)
		case ctx.Err() != nil:
			fmt.Printf("host seed %d was interrupted. If it never ends, repeat it with:\n\t%s\n", seed, s.command(seed))
			return
		default:
			s.failed.Add(1)
			fmt.Printf("host seed %d failed: %v\nrepeat it with:\n\t%s\n", seed, err, s.command(seed))
			if !s.twice && s.without == "" {
				fmt.Printf("leave out what the failure does not need with:\n\t%s SHRINK=1\n", s.command(seed))
			}
		}
	}
}

// command repeats a seed.
func (s *search) command(seed uint64) string {
	command := fmt.Sprintf("make host SEED=%d TRACE=host-%[1]d.trace", seed)
	if s.twice {
		command = fmt.Sprintf("make host SEED=%d TWICE=1", seed)
	}
	if s.without != "" {
		command += " WITHOUT=" + s.without
	}
	if s.overlay != "" {
		command += " OVERLAY=" + s.overlay
	}
	return command
}

// check runs a seed once or twice.
func (s *search) check(ctx context.Context, seed uint64) error {
	if !s.twice {
		return s.runOnce(ctx, seed, s.trace)
	}
	path := s.trace
	if path == "" {
		path = filepath.Join(s.scratch, fmt.Sprint(seed, ".trace"))
		defer func() { _ = os.Remove(path) }() // The scratch folder goes later anyway.
	}
	var traces [2]string
	for i := range traces {
		if err := s.runOnce(ctx, seed, path); err != nil {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		traces[i] = string(text)
	}
	return compareTraces(traces[0], traces[1])
}

// runOnce runs a seed in a process of its own, and writes its trace if a file is named.
func (s *search) runOnce(ctx context.Context, seed uint64, trace string, flags ...string) error {
	args := []string{"-test.run=^TestTheHostKeepsItsWord$", "-test.timeout=10m", "-runs=1", fmt.Sprint("-first=", seed)}
	used := filepath.Join(s.scratch, fmt.Sprint(seed, ".exemptions"))
	args = append(append(args, "-without="+s.without, "-exemptions="+used), flags...)
	if trace != "" {
		path, err := filepath.Abs(trace)
		if err != nil {
			return err
		}
		args = append(args, "-trace="+path)
	}
	profile := filepath.Join(s.scratch, fmt.Sprint(seed, ".cover"))
	if s.cover {
		args = append(args, "-test.coverprofile="+profile)
	}
	cmd := s.testBinary(ctx, args...)
	out, err := cmd.CombinedOutput()
	if state := cmd.ProcessState; state != nil {
		s.processor.Add(int64(state.UserTime() + state.SystemTime()))
	}
	if err != nil {
		return &failedRun{err, string(out)}
	}
	err = consume(used, func(text []byte) error { return s.exemptions.add(seed, text) })
	if err != nil || !s.cover {
		return err
	}
	return consume(profile, func(text []byte) error { return s.coverage.add(string(text)) })
}

// consume passes on the contents of a file that a seed has written, and removes it.
func consume(path string, take func([]byte) error) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return errors.Join(take(text), os.Remove(path))
}

// failedRun is the end of a seed's process, and what it has printed.
type failedRun struct {
	exit   error
	output string
}

func (f *failedRun) Error() string { return fmt.Sprintf("%v\n%.12000s", f.exit, f.output) }

// compareTraces reports the first line in which two traces differ.
func compareTraces(first, second string) error {
	if first == second {
		return nil
	}
	a, b := strings.Split(first, "\n"), strings.Split(second, "\n")
	i := 0
	for i < min(len(a), len(b))-1 && a[i] == b[i] {
		i++
	}
	return fmt.Errorf("its two traces differ in line %d:\n%s\n%s", i+1, a[i], b[i])
}
