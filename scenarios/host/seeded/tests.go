package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// runTests runs each test of scenarios/host in a process of its own, so that its result repeats.
func (s *search) runTests(ctx context.Context) error {
	list, err := s.testBinary(ctx, "-test.list=^Test").Output()
	if err != nil {
		return fmt.Errorf("list the tests: %w", err)
	}
	names := strings.Fields(string(list))
	failures := make([]error, len(names))
	running := make(chan struct{}, s.parallel)
	var tests sync.WaitGroup
	for i, name := range names {
		running <- struct{}{}
		tests.Go(func() {
			defer func() { <-running }()
			if out, err := s.testBinary(ctx, "-test.run=^"+name+"$", "-test.timeout=30m").CombinedOutput(); err != nil {
				failures[i] = fmt.Errorf("%s: %w\n%.6000s", name, err, out)
			}
		})
	}
	tests.Wait()
	if err := errors.Join(failures...); err != nil {
		return err
	}
	fmt.Printf("ok  \tnova/scenarios/host\t%d tests, seeded\n", len(names))
	return nil
}

func (s *search) testBinary(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.binary, args...)
	cmd.Dir = filepath.Join(s.root, "scenarios/host")
	return cmd
}
