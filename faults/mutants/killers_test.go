package mutants

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"nova/internal/components"
	"nova/internal/testkit/tier"
)

const goldenScripts = "./scenarios/golden"

// seededHost stands for the tests of scenarios/host as make host builds them.
const seededHost = "./scenarios/host/seeded"

// testDir returns the folder that has the tests of a package, and in which they must run.
func testDir(root, pkg string) string { return filepath.Join(root, strings.TrimSuffix(pkg, "/seeded")) }

var errSurvives = errors.New("does not fail")

// checks runs the models, scripts and tests that mutants name.
type checks struct {
	*Builds
	components []components.Test
	mu         sync.Mutex
	binaries   map[[2]string]func() (string, error) // of tests, by overlay and package
}

// survives returns an error unless k fails under mutant i.
func (c *checks) survives(ctx context.Context, i int, k killer) error {
	switch k.kind {
	case bySeeds, byHost: // See coreSeed and hostSeed.
	case byModel:
		return c.model(ctx, i, k.name)
	case byScript:
		return c.test(ctx, i, goldenScripts, `Test\w+/`+k.name, []string{"-no-guard"})
	case byTest:
		if test, ok := c.componentOf(k); ok {
			_, err := c.component(ctx, i, test, k.flags, 1)
			return err
		}
		return c.test(ctx, i, k.pkg, k.name, k.flags)
	}
	return nil
}

// model searches a bounded model, which must violate an invariant that mutant i names.
func (c *checks) model(ctx context.Context, i int, name string) error {
	a, _, err := c.Wake(ctx, i)
	if err != nil {
		return err
	}
	run := runSimulator(a.Command(ctx, c.root, "explore", "--world", name))
	laws := c.bugs[i].Laws
	if len(run.broken) == 0 || run.passed == 0 || !slices.Contains(laws, run.broken[0].law) {
		return fmt.Errorf("model %s violates none of the invariants %v: %+v", name, laws, run)
	}
	return nil
}

// test runs the test whose full name matches a pattern. The test must fail under mutant i.
func (c *checks) test(ctx context.Context, i int, pkg, pattern string, flags []string) error {
	overlay, env, err := c.overlayOf(i)
	if err != nil {
		return err
	}
	binary, err := c.testBinary(ctx, overlay, pkg)
	if err != nil {
		return err
	}
	run := "^" + strings.ReplaceAll(pattern, "/", "$/^") + "$"
	args := append([]string{"-test.timeout=5m", "-test.run", run}, flags...)
	cmd := Awake{binary, env}.Command(ctx, testDir(c.root, pkg), args...)
	cmd.Env = append(cmd.Environ(), tier.Variable+"=all", "RAPID_NOFAILFILE=true") // The failures are intended.
	out, err := cmd.CombinedOutput()
	if err == nil || !regexp.MustCompile("--- FAIL: "+pattern+" ").Match(out) {
		return fmt.Errorf("%s %s %w:\n%s", pkg, pattern, errSurvives, lastLines(string(out), 30))
	}
	return nil
}

// overlayOf returns an overlay with mutant i, and the environment variable that enables it.
func (c *checks) overlayOf(i int) (overlay, env string, err error) {
	if !c.alone[i] {
		return c.overlay, fmt.Sprintf("%s=%d", which, i+1), nil
	}
	overlay, err = Overlay(c.root, filepath.Join(c.scratch, c.bugs[i].Name), &c.bugs[i])
	return overlay, "", err
}

// testBinary builds the tests of a package, once for each overlay.
func (c *checks) testBinary(ctx context.Context, overlay, pkg string) (string, error) {
	return c.buildOnce(ctx, overlay, "the tests of "+pkg, func(binary string) []string {
		if pkg == seededHost {
			return []string{"run", pkg, "-overlay", overlay, "-build", binary}
		}
		return []string{"test", "-c", "-vet=off", "-overlay", overlay, "-o", binary, pkg}
	})
}

// buildOnce runs the go command with the arguments that write to a path, and returns that path.
func (c *checks) buildOnce(ctx context.Context, overlay, what string, args func(path string) []string) (string, error) {
	key := [2]string{overlay, what}
	c.mu.Lock()
	if c.binaries[key] == nil {
		binary := filepath.Join(c.scratch, fmt.Sprintf("%d.test", len(c.binaries)))
		c.binaries[key] = sync.OnceValues(func() (string, error) {
			cmd := exec.CommandContext(ctx, "go", args(binary)...)
			cmd.Dir = c.root
			if out, err := cmd.CombinedOutput(); err != nil {
				return "", fmt.Errorf("build %s: %w\n%s", what, err, out)
			}
			return binary, nil
		})
	}
	build := c.binaries[key]
	c.mu.Unlock()
	return build()
}

// A renamed test or script is noticed without a build of the mutants.
func TestKillersExist(t *testing.T) {
	tier.Long(t)
	root, bugs := loadAll(t)
	for _, bug := range bugs {
		for _, k := range bug.killedBy {
			switch k.kind {
			case byScript:
				if _, err := os.Stat(filepath.Join(root, goldenScripts, k.name+".txt")); err != nil {
					t.Errorf("%s: %v", bug.Name, err)
				}
			case byTest:
				name, _, _ := strings.Cut(k.name, "/")
				if !declaresTest(t, testDir(root, k.pkg), name) {
					t.Errorf("%s: %s has no %s", bug.Name, k.pkg, name)
				}
			default:
			}
		}
	}
}

func declaresTest(t *testing.T, dir, name string) bool {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		return err == nil && strings.Contains(string(text), "\nfunc "+name+"(")
	})
}
