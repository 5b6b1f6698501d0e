package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"nova/internal/testkit/tier"
)

// Pebble does not compile with Go 1.28, and manages its memory differently with cgo.
func TestMakeBuildsAsReleasesAreBuilt(t *testing.T) {
	tier.Tools(t)
	for local, toolchain := range map[string]string{
		"go1.26.0": fittingRelease, "go1.27.3": "auto", "go1.28rc1": fittingRelease, "go1.28.0": fittingRelease, "go1.31.2": fittingRelease,
	} {
		fake := filepath.Join(t.TempDir(), "go")
		script := "#!/bin/sh\nif [ $1 = env ]; then echo " + local + "; else echo $GOTOOLCHAIN $CGO_ENABLED; fi\n"
		if err := os.WriteFile(fake, []byte(script), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, target := range []string{"build", "install", "test"} {
			cmd := exec.CommandContext(t.Context(), "make", "-s", "-C", "../../..", target, "GO=sh "+fake)
			cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GOTOOLCHAIN=auto", "CGO_ENABLED=1"}
			if out, err := cmd.CombinedOutput(); err != nil || string(out) != toolchain+" 0\n" {
				t.Errorf("make %s under %s: %v, GOTOOLCHAIN and CGO_ENABLED are %q, want %s and 0", target, local, err, out, toolchain)
			}
		}
	}
}
