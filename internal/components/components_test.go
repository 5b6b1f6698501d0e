package components

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"
)

func TestListFindsOnlyTheTestsOfComponents(t *testing.T) {
	const call = "\trapid.Check" + "(t, " // In one piece, .ci/search would take it for a call.
	const check = call + "steptest.Property(run))\n}\n"
	file := &fstest.MapFile{Data: []byte("func TestPlain(t *T) {\n" + call + "run)\n}\n" +
		"func TestA(t *T) {\n\tprepare()\n\n" + check + "func testB(t *T) {\n" + check)}
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{"x/a_test.go": file, ".nova/a_test.go": file}); err != nil {
		t.Fatal(err)
	}
	if got, err := List(root); err != nil || !slices.Equal(got, []Test{"x/TestA", "x/TestB"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestAFailureNamesItsCauseAndItsCase(t *testing.T) {
	for output, want := range map[string]string{
		"a.go:1: [rapid] failed after 3 tests: lost\nTo reproduce, specify -run=\"TestA\" -rapid.seed=7\n": "lost; make components ONLY=x/TestA SEED=7",
		"panic: nil\n\ngoroutine 8 [running] {seed: 4}:\nnova/x.f()\n\t/src/x/a.go:3 +0x1\n":               "panic: nil at x/a.go:3; make components ONLY=x/TestA SEED=4",
		"=== RUN TestA\npanic: nil\n": "panic: nil; make components ONLY=x/TestA FIRST=1 SEEDS=9",
	} {
		if cause, repeat := (Cases{"x/TestA", 1, 9}).Failure(output); cause+"; "+repeat.Command() != want {
			t.Errorf("got %q and %+v, want %q", cause, repeat, want)
		}
	}
}
