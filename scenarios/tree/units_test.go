package tree

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// A wrong clock expires records early.
func TestEveryServiceStartsAfterTheClockIsSet(t *testing.T) {
	t.Chdir(root)
	units, err := filepath.Glob("deploy/*.service")
	if err != nil || len(units) == 0 {
		t.Fatalf("there are %d units: %v", len(units), err)
	}
	after := regexp.MustCompile(`(?m)^After=.*time-sync\.target`)
	for _, unit := range units {
		if text, err := os.ReadFile(unit); err != nil || !after.Match(text) {
			t.Errorf("%s does not wait for time-sync.target: %v", unit, err)
		}
	}
}
