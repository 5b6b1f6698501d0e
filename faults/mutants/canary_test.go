package mutants_test

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/faults"
	"nova/faults/mutants"
	"nova/internal/testkit/tier"
)

// The canary is a bug that breaks a share of the seeds that is known: about a third
// of fifty. Where it breaks none, the pipeline is silent, not the code sound; where
// it breaks all, it would not notice one that is half deaf. The bounds are far from
// what is seen (17), for the core may change.
const (
	canary       = "some-chains-have-no-marker"
	canarySeeds  = 50
	canaryFewest = 5
	canaryMost   = 40
)

// Spec I7: A canary fails between 5 and 40 of 50 seeds, so that a silent pipeline shows
// Spec I8.
func TestCanary(t *testing.T) {
	tier.Mutants(t)
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	bugs, err := mutants.Load(filepath.Join(root, "faults", "planted"))
	at := slices.IndexFunc(bugs, func(p mutants.Planted) bool { return p.Name == canary })
	if err != nil || at < 0 {
		t.Fatalf("no canary: %v", err)
	}
	dir := t.TempDir()
	builds, err := mutants.NewBuilds(t.Context(), root, dir, bugs)
	if err != nil {
		t.Fatal(err)
	}
	mutant, _, err := builds.Wake(t.Context(), at)
	if err != nil {
		t.Fatal(err)
	}
	args := append([]string{"run", "-no-guard", "-all", "-seeds", fmt.Sprintf("0..%d", canarySeeds), "-record", dir, "-planted", bugs[at].Name}, bugs[at].With...)
	out, err := mutant.Command(t.Context(), root, args...).Output()
	broken := strings.Count("\n"+string(out), "\nbroken: law=1 ")
	if all := strings.Count("\n"+string(out), "\nbroken: "); broken < canaryFewest || broken > canaryMost || all != broken {
		t.Fatalf("the canary breaks law 1 in %d of %d seeds, and others in %d; it is to break between %d and %d (%v):\n%s", broken, canarySeeds, all-broken, canaryFewest, canaryMost, err, out)
	}
	t.Logf("the canary breaks %d of %d seeds", broken, canarySeeds)

	// What it found is written, repeats to the byte where the bug is, and is gone
	// where it is not.
	files, err := filepath.Glob(filepath.Join(dir, "*.record"))
	if err != nil || len(files) != broken {
		t.Fatalf("%d records of %d, %v", len(files), broken, err)
	}
	out, err = mutant.Command(t.Context(), root, "replay", files[0]).Output()
	if code, ok := errors.AsType[*exec.ExitError](err); !ok || code.ExitCode() != 1 || !bytes.HasPrefix(out, []byte("identical: it violates invariant 1 ")) {
		t.Errorf("its record does not repeat (%v): %s", err, out)
	}
	small := filepath.Join(dir, "small")
	out, err = mutant.Command(t.Context(), root, "shrink", "-budget", "4s", "-o", small, files[0]).CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("invariant 1 (no bytes without a watcher) is violated")) {
		t.Errorf("its record does not shrink (%v): %s", err, out)
	}
	sound := filepath.Join(dir, "sound")
	build := exec.Command("go", "build", "-o", sound, "./"+mutants.Simulator)
	build.Dir = root
	if text, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	for _, f := range []string{files[0], small} {
		if out, err := exec.Command(sound, "replay", f).CombinedOutput(); err != nil || !strings.HasPrefix(string(out), "the invariant holds now") {
			t.Errorf("%s without the canary (%v): %s", f, err, out)
		}
	}
}
