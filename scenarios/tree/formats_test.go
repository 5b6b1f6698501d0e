package tree

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// asksForAFormat has the files that may choose a cluster's format, and why.
var asksForAFormat = map[string]string{
	"internal/testkit/machinetest/cluster.go": "offers the choice",
	"scenarios/script/script.go":              "offers the choice",
	"scenarios/script/doc.go":                 "explains the choice",
	"scenarios/script/scene_test.go":          "tests the choice",
	"scenarios/script/sweep_test.go":          "injects faults into stars that take leases",
	"core/serve/faults_test.go":               "crashes a star that takes leases",
	"sim/explore/worlds.go":                   "settle-open races the open under a lease",

	"scenarios/golden/c19-append-after-the-tombstone-in-format-1.txt": "has a star that reads every descriptor",
}

// Scripts, bounded models and tests of machines run what a new cluster runs.
func TestOnlyItsOwnTestsAskForAnOldFormat(t *testing.T) {
	t.Chdir(root)
	inGo, inScript := regexp.MustCompile(`\.InFormat\(`), regexp.MustCompile(`format=\d`)
	var found []string
	check := func(file, _ string, src []byte) {
		if inGo.Match(src) || inScript.Match(src) {
			found = append(found, file)
		}
	}
	sources(t, check)
	scripts, err := filepath.Glob("scenarios/golden/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range scripts {
		src, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		check(file, "", src)
	}
	slices.Sort(found)
	if want := slices.Sorted(maps.Keys(asksForAFormat)); !slices.Equal(found, want) {
		t.Errorf("these files ask for a format:\n%q\nwant:\n%q\nUse the default, unless the old format is the test's subject", found, want)
	}
}
