// Package components finds the tests that run one component under seeds, and says how to start them. It is what
// make components, make hunt and make kills have in common.
package components

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"nova/internal/failures"
)

// Test is a test that passes steptest.Property to rapid, after its package: "prod/budget/TestSeedsOfAPool".
type Test string

var callsProperty = regexp.MustCompile(`(?m)^func [Tt](est\w*)\(.*\n(?:(?:\t.*)?\n)*?\t+rapid\.Check\(t, steptest\.Property\(`)

// List returns the tests of the module in root. Those of a package are adjacent.
func List(root string) (tests []Test, err error) {
	module := os.DirFS(root)
	err = fs.WalkDir(module, ".", func(dir string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || !entry.IsDir():
			return err
		case entry.Name() == "testdata" || (dir != "." && entry.Name()[0] == '.'):
			return fs.SkipDir
		}
		files, err := fs.Glob(module, path.Join(dir, "*_test.go"))
		for _, file := range files {
			text, err := fs.ReadFile(module, file)
			if err != nil {
				return err
			}
			if !strings.Contains(string(text), "steptest.") {
				continue
			}
			for _, match := range callsProperty.FindAllStringSubmatch(string(text), -1) {
				tests = append(tests, Test(dir+"/T"+match[1]))
			}
		}
		return err
	})
	return tests, err
}

// Package returns the test's package, as the go command takes it.
func (t Test) Package() string { return "./" + path.Dir(string(t)) }

// Name returns the name of the test's function.
func (t Test) Name() string { return path.Base(string(t)) }

// Binary returns the test's binary in a folder that scenarios/host/seeded has built.
func (t Test) Binary(folder string) string {
	return filepath.Join(folder, strings.ReplaceAll(path.Dir(string(t)), "/", "-")+".test")
}

// Cases are the cases of a test that rapid derives from one seed. The first has that seed, which must not be 0.
type Cases struct {
	Test         Test
	First, Count uint64
}

// Args returns the arguments of the binary. Run it outside its package, where rapid finds no file of an old failure.
func (c Cases) Args() []string {
	return []string{
		"-test.run=^" + c.Test.Name() + "$", fmt.Sprint("-rapid.seed=", c.First), fmt.Sprint("-rapid.checks=", c.Count), "-rapid.nofailfile",
	}
}

// Command returns the command by which a user runs the cases.
func (c Cases) Command() string {
	if c.Count == 1 {
		return fmt.Sprintf("make components ONLY=%s SEED=%d", c.Test, c.First)
	}
	return fmt.Sprintf("make components ONLY=%s FIRST=%d SEEDS=%d", c.Test, c.First, c.Count)
}

var (
	complaint  = regexp.MustCompile(`(?m)\[rapid\] \w+ after \d+ tests: (.*)|\[rapid\] (flaky test.*)|^((?:panic|fatal error): .*)`)
	failedSeed = regexp.MustCompile(`reproduce, specify .* -rapid\.seed=(\d+)`)
)

// Failure reads the output of cases that have failed. It returns the first line of the cause, if there is one, and
// the case that repeats it. If the process has died, its stack dump names that case. If nothing does, it returns them all.
func (c Cases) Failure(output string) (cause string, repeat Cases) {
	if match := complaint.FindStringSubmatch(output); match != nil {
		cause = strings.Join(match[1:], "")
		if line := failures.PanicLineIn(output); line != "" && match[3] != "" {
			cause += " at " + line
		}
	}
	if match := failedSeed.FindStringSubmatch(output); match != nil {
		if seed, err := strconv.ParseUint(match[1], 10, 64); err == nil {
			return cause, Cases{c.Test, seed, 1}
		}
	}
	if seed, isNamed := failures.SeedIn(output); isNamed {
		return cause, Cases{c.Test, seed, 1}
	}
	return cause, c
}
