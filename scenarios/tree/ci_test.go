package tree

import (
	"os/exec"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

func TestCIEndsWithTheCausesOfItsFailures(t *testing.T) {
	tier.Tools(t)
	t.Chdir(root)
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", `logs=$0; . .ci/steps
		long() { seq 5000; echo '--- FAIL: TestX'; echo 'the cause' >&2; seq 5000; echo 'the command'; false; }
		short() { printf 'no newline'; false; }
		step long; whole short; step seq 7000; report`, t.TempDir())
	out, err := cmd.Output()
	_, end, _ := strings.Cut(string(out), "The steps")
	if err == nil || strings.Count(end, "\n") > 100 {
		t.Fatalf("want a failure and a short report, got %v:%s", err, end)
	}
	for _, want := range []string{"TestX\nthe cause\n", "the command\n", "FAILED: short\nno newline\n"} {
		if !strings.Contains(end, want) {
			t.Errorf("the report lacks %q:%s", want, end)
		}
	}
}
