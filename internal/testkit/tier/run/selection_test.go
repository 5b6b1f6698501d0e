package main

import (
	"go/ast"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

// selection matches the packages of a command and its pattern for -run, unless that has a variable.
var selection = regexp.MustCompile(`((?:\./\S+ )+)[^'\n]*-run '([^']+)'`)

// Go passes a run whose pattern selects no test, and some of these commands run only once a release.
func TestEveryStepSelectsATest(t *testing.T) {
	tier.Long(t)
	t.Chdir("../../../..")
	var tests []test
	if err := walk(".", func(path string, file *ast.File) { tests = append(tests, testsOf(path, file)...) }); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"Makefile", ".ci/search", ".ci/regenerate", tableFile} {
		script, err := os.ReadFile(path)
		commands := selection.FindAllStringSubmatch(strings.ReplaceAll(string(script), "$$", "$"), -1)
		if err != nil || len(commands) == 0 {
			t.Fatalf("%s has no command that selects tests: %v", path, err)
		}
		for _, command := range commands {
			patterns, _, _ := strings.Cut(command[2], "/") // The rest selects subtests.
			for pattern := range strings.SplitSeq(patterns, "|") {
				name, dirs := regexp.MustCompile(pattern), strings.Fields(command[1])
				isSelected := func(x test) bool { return slices.Contains(dirs, x.dir) && name.MatchString(x.name) }
				if pattern != "^$" && !slices.ContainsFunc(tests, isSelected) { // Benchmarks select none on purpose.
					t.Errorf("%s: %s selects no test of %v", path, pattern, dirs)
				}
			}
		}
	}
}

// make search finds properties by this rule, and make soak the long forms of tests.
func TestRapidIsCalledByATestOrItsNamesake(t *testing.T) {
	tier.Long(t)
	err := walk("../../../..", func(path string, file *ast.File) {
		tests := testsOf(path, file)
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || slices.ContainsFunc(tests, func(x test) bool { return x.name == "T"+f.Name.Name[1:] }) {
				continue
			}
			var helper test
			helper.inspect(f)
			if helper.hasLongForm {
				t.Errorf("%s: make soak would miss %s: ask for the tier in TestX, or in its helper testX", path, f.Name.Name)
			}
			for n := range ast.Preorder(f) {
				if receiver, method := callOf(n); receiver == "rapid" && strings.HasSuffix(method, "Check") {
					t.Errorf("%s: make search would miss %s: call rapid in TestX, or in its helper testX", path, f.Name.Name)
				}
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
