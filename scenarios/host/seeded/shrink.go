package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"nova/internal/failures"
)

// shrinkRuns bounds the runs of one shrink.
const shrinkRuns = 60

// outcome is the result of a seed without some of its parts.
type outcome struct {
	failure string   // see kindOfFailure; "": it has passed
	parts   []string // that have run
}

// shrinkSeed prints the failure of the smallest run that it finds, and the command that repeats it. If it is
// interrupted, it prints the command of the smallest so far.
func (s *search) shrinkSeed(ctx context.Context) error {
	given, file := s.without, filepath.Join(s.scratch, "parts")
	leaveOut := func(parts []string) { s.without = strings.Trim(given+","+strings.Join(parts, ","), ",") }
	without, last, err := shrink(func(parts []string) (o outcome, _ error) {
		leaveOut(parts)
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			return o, err
		}
		err := s.runOnce(ctx, s.first, "", "-parts="+file)
		if failed, ok := errors.AsType[*failedRun](err); ok {
			o.failure, err = kindOfFailure(failed.output), nil
		}
		names, unread := os.ReadFile(file)
		o.parts = strings.Fields(string(names))
		return o, errors.Join(ctx.Err(), err, unread)
	})
	leaveOut(without)
	if last.failure != "" {
		fmt.Printf("%d parts are left out, and these remain: %q\n", len(without), last.parts)
	}
	switch {
	case err == nil:
		return s.runSeeds(ctx)
	case last.failure != "":
		return fmt.Errorf("shrinking has stopped early: %w. Repeat the smallest failure so far, or add SHRINK=1 to continue:\n\t%s", err, s.command(s.first))
	}
	return fmt.Errorf("the first run of host seed %d has not ended: %w", s.first, err)
}

// shrink leaves out ever smaller groups of parts, and keeps each run that fails in the same way. With an error,
// it returns the smallest such run so far.
func shrink(run func(without []string) (outcome, error)) (without []string, last outcome, err error) {
	last, err = run(nil)
	if err != nil || last.failure == "" {
		return nil, outcome{}, err
	}
	runs := 0
	for size := len(last.parts); size > 0; size /= 2 {
		for group := range slices.Chunk(slices.Sorted(slices.Values(last.parts)), size) {
			if runs == shrinkRuns {
				break
			}
			runs++
			fewer := slices.Concat(without, group)
			got, err := run(fewer)
			if err != nil {
				return without, last, err
			}
			if got.failure == last.failure {
				without, last = fewer, got
			}
		}
	}
	return without, last, nil
}

var (
	firstFailure = regexp.MustCompile(`(?m)^(?: +\w+\.go:\d+|panic|fatal error): .*`)
	// details are quoted text, lists, the names of stars, and words that are not plain ones.
	details = regexp.MustCompile(`"(?:\\.|[^"])*"|\[.*\]|\{.*?\}|\b[abc]\b|\S*[\d/=]\S*`)
)

// kindOfFailure is the first failure in a test's output, without what differs from run to run. A panic keeps its line.
func kindOfFailure(output string) string {
	return fmt.Sprint(strings.Fields(details.ReplaceAllString(firstFailure.FindString(output), "")), failures.PanicLineIn(output))
}
