package mutants

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"testing"
	"time"

	"nova/internal/components"
	"nova/internal/testkit/tier"
)

// componentCases bounds the search for a mutant, which ends at the first failure.
const componentCases = 2000

// componentOf returns the component's test that k names, if it names one.
func (c *checks) componentOf(k killer) (components.Test, bool) {
	test := components.Test(path.Join(k.pkg, k.name))
	return test, k.kind == byTest && slices.Contains(c.components, test)
}

// componentRun is what some cases of a component did under a mutant.
type componentRun struct {
	mutant Awake
	folder string
	cause  string           // "": they have passed
	cases  components.Cases // that repeat the run
	output string
}

// again runs the cases in a new process. It shrinks a failure only if the flags say so.
func (r componentRun) again(ctx context.Context, flags ...string) componentRun {
	args := slices.Concat(r.cases.Args(), []string{"-test.timeout=30m", "-rapid.shrinktime=0"}, flags)
	out, _ := r.mutant.Command(ctx, r.folder, args...).CombinedOutput() // The output has the verdict.
	r.output = string(out)
	r.cause, r.cases = r.cases.Failure(r.output)
	return r
}

// shrink returns a simpler failing case, or the same if rapid has tried all and found none. Rapid's only limit is
// real time, and it first tries to drop each drawn bit, with a run for each. So a slow machine gets more time.
func (r componentRun) shrink(ctx context.Context) componentRun {
	for limit := 10 * time.Second; ; limit *= 4 {
		began := time.Now()
		shrunk := r.again(ctx, "-test.timeout=0", "-rapid.shrinktime="+limit.String())
		if hasTriedAll := time.Since(began) < limit; hasTriedAll || !slices.Equal(shrunk.draws(), r.draws()) {
			return shrunk
		}
	}
}

var loggedDraw = regexp.MustCompile(`\[rapid\] draw [^(\n]*`)

func (r componentRun) draws() []string { return loggedDraw.FindAllString(r.output, -1) }

// component runs a component's test under the seeded runtime. A case must fail under mutant i, and fail in the
// same way each time that it is repeated alone.
func (c *checks) component(ctx context.Context, i int, test components.Test, flags []string, repeats int) (componentRun, error) {
	overlay, env, err := c.overlayOf(i)
	if err != nil {
		return componentRun{}, err
	}
	folder, err := c.buildOnce(ctx, overlay, "the components of "+test.Package(), func(folder string) []string {
		return []string{"run", seededHost, "-overlay", overlay, "-components", "-only", test.Package(), "-build", folder}
	})
	if err != nil {
		return componentRun{}, err
	}
	all := components.Cases{Test: test, First: 1, Count: componentCases}
	found := componentRun{mutant: Awake{test.Binary(folder), env}, folder: folder, cases: all}.again(ctx, flags...)
	if found.cause == "" || found.cases.Count != 1 {
		return found, fmt.Errorf("%s %w at a case:\n%s", test, errSurvives, lastLines(found.output, 30))
	}
	for range repeats {
		if alone := found.again(ctx); alone.cause != found.cause {
			return found, fmt.Errorf("seed %d of %s fails with %q, but alone with %q", found.cases.First, test, found.cause, alone.cause)
		}
	}
	return found, nil
}

// Each mutant that a component kills fails at the printed case five times of five, and that case shrinks.
func TestFailuresOfComponentsRepeatAndShrink(t *testing.T) {
	tier.Soak(t)
	c, _ := buildChecks(t)
	forSelected(c.bugs, func(i int, bug *Planted) {
		for _, k := range bug.killedBy {
			test, ok := c.componentOf(k)
			if !ok {
				continue
			}
			found, err := c.component(t.Context(), i, test, k.flags, 5)
			if err != nil {
				t.Errorf("%s: %v", bug.Name, err)
				continue
			}
			shrunk := found.shrink(t.Context())
			t.Logf("%s: %d draws shrink to %d: %.200s", bug.Name, len(found.draws()), len(shrunk.draws()), shrunk.cause)
			if shrunk.cause == "" || slices.Equal(shrunk.draws(), found.draws()) { // Rapid keeps only simpler cases.
				t.Errorf("%s: %s does not shrink", bug.Name, found.cases.Command())
			}
		}
	})
}
