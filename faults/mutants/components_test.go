package mutants

import (
	"context"
	"fmt"
	"slices"

	"nova/internal/components"
)

// componentCases bounds the search for a mutant, which ends at the first failure.
const componentCases = 2000

// component runs a component's test under the seeded runtime. A case must fail under mutant i, and fail in the
// same way when it runs alone.
func (c *checks) component(ctx context.Context, i int, test components.Test, flags []string) error {
	overlay, env, err := c.overlayOf(i)
	if err != nil {
		return err
	}
	folder, err := c.buildOnce(ctx, overlay, "the components of "+test.Package(), func(folder string) []string {
		return []string{"run", seededHost, "-overlay", overlay, "-components", "-only", test.Package(), "-build", folder}
	})
	if err != nil {
		return err
	}
	run := func(cases components.Cases, flags []string) (cause string, repeat components.Cases, out []byte) {
		args := slices.Concat(cases.Args(), flags, []string{"-test.timeout=30m", "-rapid.shrinktime=0"})
		out, _ = Awake{test.Binary(folder), env}.Command(ctx, folder, args...).CombinedOutput() // The output has the verdict.
		cause, repeat = cases.Failure(string(out))
		return cause, repeat, out
	}
	cause, repeat, out := run(components.Cases{Test: test, First: 1, Count: componentCases}, flags)
	if cause == "" || repeat.Count != 1 {
		return fmt.Errorf("%s %w at a case:\n%s", test, errSurvives, lastLines(string(out), 30))
	}
	if again, _, _ := run(repeat, nil); again != cause {
		return fmt.Errorf("seed %d of %s fails with %q, but alone with %q", repeat.First, test, cause, again)
	}
	return nil
}
