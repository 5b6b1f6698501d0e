package main

import (
	"go/ast"
	"go/build/constraint"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
)

// byHand has the files whose skipped test is a tool that needs a person's input.
var byHand = []string{
	"cmd/internal/releases/write_test.go", // It writes the fixtures of a new release.
	"scenarios/directory/lite_test.go",    // It needs another project's server.
	"scenarios/conformance_test.go",       // It needs a store, which scenarios/seaweed.sh gives it in make soak.
}

// A test belongs to a job if a push or make soak runs its tier, and nothing but its tier switches it on.
func TestEveryTestBelongsToAJob(t *testing.T) {
	tier.Long(t)
	t.Chdir("../../../..")
	script, err := os.ReadFile(".ci/run")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := listJobs(1); err != nil {
		t.Error(err)
	}
	jobs := map[string]bool{"soak": true, "mutants": true} // TestARoundFindsItsTests shows that.
	jobs["quick"] = strings.Contains(string(script), "\nstep make test\n")
	for _, m := range regexp.MustCompile(`(?m)^\s*(?:step|whole) make test-(\w+)`).FindAllSubmatch(script, -1) {
		jobs[string(m[1])] = true
	}
	err = walk(".", func(path string, file *ast.File) {
		marks := 0
		for _, test := range testsOf(path, file) {
			if test.tier != "quick" {
				marks++
			}
			if !jobs[test.tier] {
				t.Errorf("%s: .ci/run has no step for the tier %s of %s", path, test.tier, test.name)
			}
			if !isBuiltOnLinux(file) {
				t.Errorf("%s: no job builds %s: give it a tier instead of a build tag", path, test.name)
			}
		}
		for n := range ast.Preorder(file) {
			if tierOf(n) != "" {
				marks--
			}
			if skipsByASwitch(n) && !slices.Contains(byHand, path) {
				t.Errorf("%s skips a test by a flag or a variable: give the test a tier instead", path)
			}
		}
		if marks != 0 {
			t.Errorf("%s: only the first statement of a test may name a tier", path)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}

func isBuiltOnLinux(file *ast.File) bool {
	for _, group := range file.Comments {
		if expr, err := constraint.Parse(group.List[0].Text); err == nil {
			return expr.Eval(func(tag string) bool { return tag == "linux" || tag == "unix" })
		}
	}
	return true
}

// skipsByASwitch reports whether n is an if statement that reads a flag or the environment, and skips a test.
func skipsByASwitch(n ast.Node) bool {
	branch, ok := n.(*ast.IfStmt)
	if !ok || len(branch.Body.List) == 0 {
		return false
	}
	first, ok := branch.Body.List[0].(*ast.ExprStmt)
	if !ok {
		return false
	}
	if receiver, method := callOf(first.X); receiver == "b" || !strings.HasPrefix(method, "Skip") {
		return false
	}
	for n := range ast.Preorder(branch) {
		_, isFlag := n.(*ast.StarExpr)
		if _, method := callOf(n); isFlag || method == "Getenv" || method == "LookupEnv" {
			return true
		}
	}
	return false
}

func TestAFailurePrintsItsOutputAndItsCommand(t *testing.T) {
	var out strings.Builder
	r := report{out: &out, repeat: "go test"}
	err := r.read(strings.NewReader(`
		{"Action":"output","Package":"nova/a","Test":"TestGood","Output":"fine\n"}
		{"Action":"pass","Package":"nova/a","Test":"TestGood"}
		{"Action":"output","Package":"nova/a","Test":"TestBad/case","Output":"wrong\n"}
		{"Action":"fail","Package":"nova/a","Test":"TestBad/case"}
		{"Action":"fail","Package":"nova/a","Test":"TestBad"}
		{"Action":"fail","Package":"nova/a"}
		{"Action":"output","Package":"nova/b","Test":"TestHangs","Output":"timed out\n"}
		{"Action":"fail","Package":"nova/b"}`))
	want := []string{"go test ./a -run '^TestBad$'", "go test ./b"}
	if err != nil || out.String() != "wrong\n--- FAIL: nova/b (0.00s)\ntimed out\n" || !slices.Equal(r.failures, want) {
		t.Errorf("printed %q with the commands %q: %v", &out, r.failures, err)
	}
}
