package sim_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"nova/faults"
	"nova/internal/testkit/tier"
)

// It compiles the core and the simulator again.
func TestTheExampleRunsInAnotherModule(t *testing.T) {
	tier.Soak(t)
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, file := range []string{"go.mod", "go.sum", "sim/example_test.go"} { // With Nova's versions, it needs no network.
		text, err := os.ReadFile(filepath.Join(root, file))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o666)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	goCommand := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", append([]string{"-C", dir}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("go %s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	goCommand("mod", "edit", "-module=example.com/photos", "-require=nova@v0.0.0", "-replace=nova="+root)
	if out := goCommand("test", "-v"); !strings.Contains(out, "--- PASS: Example") {
		t.Error(out)
	}
}
