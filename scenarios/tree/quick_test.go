package tree

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// make test skips by name in all packages, so all tests of a name must be listed. No package may be left without a test.
func TestMakeTestSkipsOnlyWhatIsListed(t *testing.T) {
	packagesOf, left := map[string][]string{}, map[string]int{}
	declaration := regexp.MustCompile(`\nfunc (Test\w+)\(\w+ \*testing\.T\)`)
	sources(t, func(_, pkg string, src []byte) {
		for _, m := range declaration.FindAllStringSubmatch(string(src), -1) {
			packagesOf[m[1]] = append(packagesOf[m[1]], pkg)
			left[pkg]++
		}
	})
	listed := map[string][]string{}
	for _, m := range matchesIn(t, ".ci/slow-tests", `(?m)^([a-z]\S*) (.*)`) {
		pkg, name := m[1], m[2]
		listed[name] = append(listed[name], pkg)
		left[pkg]--
		if left[pkg] == 0 {
			t.Errorf(".ci/slow-tests has every test of %s: leave one to make test", pkg)
		}
	}
	for name, packages := range listed {
		slices.Sort(packages)
		slices.Sort(packagesOf[name])
		if !slices.Equal(packages, packagesOf[name]) {
			t.Errorf(".ci/slow-tests has %s of %v, and tests of that name are in %v", name, packages, packagesOf[name])
		}
	}
	for _, m := range matchesIn(t, "Makefile", `(?m)^(?:HOST_QUICK|TIMED) +:= \^Test\((.*)\)`) {
		for name := range strings.SplitSeq(m[1], "|") {
			if packagesOf["Test"+name] == nil {
				t.Errorf("the Makefile names Test%s, which does not exist", name)
			}
		}
	}
}

func matchesIn(t *testing.T, file, pattern string) [][]string {
	t.Helper()
	text, err := os.ReadFile(file)
	matches := regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1)
	if len(matches) == 0 {
		t.Fatalf("%s has no %s: %v", file, pattern, err)
	}
	return matches
}
