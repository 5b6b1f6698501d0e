package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/components"
)

// selectComponents returns the tests that only names: by their package, their function, or both.
func selectComponents(root, only string) ([]components.Test, error) {
	tests, err := components.List(root)
	if err != nil {
		return nil, err
	}
	only = strings.TrimPrefix(only, "./")
	selected := slices.DeleteFunc(slices.Clone(tests), func(t components.Test) bool {
		return only != "" && only != string(t) && only != t.Name() && "./"+only != t.Package()
	})
	if len(selected) == 0 {
		return nil, fmt.Errorf("%q is no component's test or package. The tests are %s", only, tests)
	}
	return selected, nil
}

// runComponents is make components. The cases of a test share a process, because each takes only milliseconds.
func (s *search) runComponents(ctx context.Context, b *builder) error {
	tests, err := selectComponents(s.root, s.only)
	if err != nil {
		return err
	}
	for i, t := range tests {
		if i > 0 && t.Package() == tests[i-1].Package() {
			continue
		}
		if err := b.buildTests(ctx, t.Package(), t.Binary(s.binary), "-ldflags=-s -w"); err != nil {
			return err
		}
	}
	if s.build != "" {
		return nil
	}
	failures := make([]error, len(tests))
	var running errgroup.Group
	running.SetLimit(s.parallel)
	for i, t := range tests {
		running.Go(func() error {
			failures[i] = s.checkComponent(ctx, components.Cases{Test: t, First: s.first, Count: s.seeds})
			return ctx.Err()
		})
	}
	if running.Wait() != nil {
		failures = append(failures, errors.New("interrupted"))
	}
	return errors.Join(failures...)
}

// checkComponent prints the result of a test. Its error has only the cause, and the command that repeats it.
func (s *search) checkComponent(ctx context.Context, cases components.Cases) error {
	began, flags, verdict := time.Now(), "", "passed"
	if s.overlay != "" {
		flags = " OVERLAY=" + s.overlay
	}
	var err error
	count := cases.Count
	if s.twice {
		verdict, err = "passed twice, with the same calls", s.compareRuns(ctx, cases)
	} else {
		cases, count, err = s.runWithinTime(ctx, cases)
	}
	var failed *failedRun
	switch {
	case err != nil && ctx.Err() != nil:
		if errors.As(err, &failed) && failed.output != "" { // It has begun.
			_, running := cases.Failure(failed.output)
			fmt.Printf("%s was interrupted. If it never ends, or was shrinking a failure, repeat it with:\n\t%s%s\n", cases.Test, running.Command(), flags)
		}
		return nil
	case errors.As(err, &failed):
		cause, repeat := cases.Failure(failed.output)
		cause = cmp.Or(cause, failed.exit.Error())
		fmt.Printf("--- FAIL: %s: %s\n%s\nrepeat it with:\n\t%s%s\n", cases.Test, cause, shorten(failed.output), repeat.Command(), flags)
		return fmt.Errorf("%s\n\t%s%s", cause, repeat.Command(), flags)
	case err != nil:
		return fmt.Errorf("a seed must decide its run: %w\n\t%s TWICE=1%s", err, cases.Command(), flags)
	}
	fmt.Printf("ok  \t%s\t%d cases %s (%.1f s)\n", cases.Test, count, verdict, time.Since(began).Seconds())
	return nil
}

// shorten leaves out the middle of a long output.
func shorten(output string) string {
	const head, tail = 60, 240
	lines := strings.Split(output, "\n")
	if len(lines) > head+tail {
		lines = slices.Replace(lines, head, len(lines)-tail, fmt.Sprintf("… %d lines …", len(lines)-head-tail))
	}
	return strings.Join(lines, "\n")
}

// runWithinTime runs the cases, or as many as -each allows, judged by the first few. It returns those of its last
// process, and how many have run in all.
func (s *search) runWithinTime(ctx context.Context, all components.Cases) (last components.Cases, count uint64, err error) {
	const sample = 20
	last = all
	if s.each > 0 {
		last.Count = min(sample, all.Count)
	}
	_, used, err := s.runCases(ctx, last)
	if err != nil || last.Count == all.Count {
		return last, last.Count, err
	}
	count = min(all.Count, uint64(sample*s.each/max(used, time.Millisecond)))
	if count <= sample {
		return last, sample, nil
	}
	last.First, last.Count = all.First+sample*sample, count-sample // The distance between rapid's seeds grows by one with each case.
	_, _, err = s.runCases(ctx, last)
	return last, count, err
}

// runCases returns the output of a process and its processor time, or a failedRun.
func (s *search) runCases(ctx context.Context, cases components.Cases, flags ...string) (string, time.Duration, error) {
	flags = append(flags, "-test.v", fmt.Sprintf("-test.timeout=%ds", 600+5*cases.Count))
	cmd := exec.CommandContext(ctx, cases.Test.Binary(s.binary), append(cases.Args(), flags...)...)
	cmd.Dir = s.scratch
	// Ctrl-C would end the process without a word. After SIGQUIT it prints its stacks, which name the case.
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setpgid: true}, 5*time.Second
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.Env = append(cmd.Environ(), "NOVA_TEST_TIER=all")
	out, err := cmd.CombinedOutput()
	output := string(out)
	if err == nil && !strings.Contains(output, fmt.Sprintf("[rapid] OK, passed %d tests", cases.Count)) {
		err = errors.New("the test has not run all its cases")
	}
	if err != nil {
		return "", 0, &failedRun{err, output}
	}
	return output, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// compareRuns runs the cases in two processes. It then runs the last alone, as the command of its failure would.
func (s *search) compareRuns(ctx context.Context, cases components.Cases) error {
	traces := map[uint64]string{} // by seed
	last := components.Cases{Test: cases.Test, Count: 1}
	for _, run := range []*components.Cases{&cases, &cases, &last} {
		output, _, err := s.runCases(ctx, *run, "-rapid.log")
		if err != nil {
			return err
		}
		logs := strings.Split(output, " start (seed ")[1:]
		if uint64(len(logs)) < run.Count {
			return fmt.Errorf("rapid has logged only %d cases", len(logs))
		}
		for _, log := range logs {
			number, log, _ := strings.Cut(log, ")\n")
			seed, err := strconv.ParseUint(number, 10, 64)
			if err != nil {
				return err
			}
			trace := traceIn(log)
			if trace == "" {
				return fmt.Errorf("seed %d has logged no call", seed)
			}
			if err := compareTraces(cmp.Or(traces[seed], trace), trace); err != nil {
				return fmt.Errorf("seed %d: %w", seed, err)
			}
			traces[seed], last.First = trace, seed
		}
	}
	return nil
}

var address = regexp.MustCompile(`\(0x[0-9a-f]+\)`)

// traceIn returns the calls and draws in the log of a case. The times of its lines are simulated once it has its schedule.
func traceIn(log string) string {
	_, log, _ = strings.Cut(log, "[rapid] draw schedule:")
	var trace strings.Builder
	for line := range strings.Lines(log) {
		if strings.Contains(line, "] call: ") || strings.Contains(line, "] draw ") {
			trace.WriteString(line)
		}
	}
	return address.ReplaceAllString(trace.String(), "")
}
