package script

import (
	"encoding/json"
	"flag"
	"os"
	"sync"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write "+countsFile+" again, and inject no faults")

// countsFile has the effects, changes and pairs of each stage.
const countsFile = "testdata/counts.json"

var countsMu sync.Mutex

// checkCount fails if there are fewer places for faults than recorded: the sweep has then lost something.
func checkCount(t *testing.T, name string, n int) {
	t.Helper()
	countsMu.Lock()
	defer countsMu.Unlock()
	text, err := os.ReadFile(countsFile)
	if err != nil {
		t.Fatal(err)
	}
	var counts map[string]int
	if err := json.Unmarshal(text, &counts); err != nil {
		t.Fatal(err)
	}
	if !*rewrite {
		if want := counts[name]; want == 0 || n < want {
			t.Errorf("%s: %d, and there were %d. If that is intended, run make regenerate PARTS=counts", name, n, want)
		}
		return
	}
	counts[name] = n
	text, err = json.MarshalIndent(counts, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(countsFile, append(text, '\n'), 0o666); err != nil {
		t.Fatal(err)
	}
}
