package mutants_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/faults"
	"nova/faults/mutants"
	"nova/internal/testkit/tier"
)

const wellFormed = `breaks: a sentence
law: 4 1
with: -actors 3 -quiet
--- core/duty/reap.go D.Step
if confirmed {
	del()
}
--- becomes
if core.Planted() {
	del()
}
--- core/duty/reap.go D.Step/second
x = 2
--- becomes

--- core/duty/orphan.go
--- adds
const third = 3

--- core/duty/orphan.go
var a int
--- becomes
var a string
`

const reap = "core/duty/reap.go"

// reaps is what wellFormed changes, with another text in the places that do not count.
const reaps = `package duty

func (d *D[T]) Step() {
	if confirmed { // a comment
		del()
	}
	switch d.step {
	case first:
		x = 2
	case second:
		x = /* two */ 2
	}
}

func del() { x = 2 }
`

func TestParsePlanted(t *testing.T) {
	p, err := mutants.ParsePlanted("x", wellFormed)
	if err != nil {
		t.Fatal(err)
	}
	if p.Name != "x" || p.Breaks != "a sentence" || !slices.Equal(p.Laws, []int{4, 1}) || strings.Join(p.With, "|") != "-actors|3|-quiet" || len(p.Edits) != 4 || strings.Join(p.Files(), " ") != reap+" core/duty/orphan.go" {
		t.Fatalf("parsed as %+v", p)
	}
	if got, err := p.Apply("core/duty/orphan.go", "package duty\n\nvar a  int // a\n"); err != nil || got != "package duty\n\nvar a string // a\n\nconst third = 3\n" {
		t.Fatalf("applied to the second file as %q (%v)", got, err)
	}
	got, err := p.Apply(reap, reaps)
	want := strings.Replace(strings.Replace(reaps, "if confirmed { // a comment\n\t\tdel()\n\t}", "if core.Planted() {\n\tdel()\n}", 1), "x = /* two */ 2", "", 1)
	if err != nil || got != want {
		t.Fatalf("applied as %q (%v), want %q", got, err, want)
	}
}

// A text that does not stand once where it is to stand is refused, and the error says
// what stands how often, and where.
func TestPlantedDoesNotApply(t *testing.T) {
	p, err := mutants.ParsePlanted("x", wellFormed)
	if err != nil {
		t.Fatal(err)
	}
	for what, c := range map[string][3]string{
		"another text":      {"if confirmed", "if sure", `"if confirmed {" occurs 0 times in D.Step`},
		"the text twice":    {"del()\n\t}\n\tswitch", "del()\n\t}\n\tif confirmed {\n\t\tdel()\n\t}\n\tswitch", `"if confirmed {" occurs 2 times in D.Step`},
		"no such function":  {"Step()", "Run()", "there is no function D.Step"},
		"no such step":      {"case second", "case other", "D.Step has 0 cases of second"},
		"two of the step":   {"case first", "case second", "D.Step has 2 cases of second"},
		"what is not Go":    {"package duty", "package", "expected"},
		"two edits at once": {"x = /* two */ 2", "x = /* two */ 2; if confirmed { del() }", "occurs 2 times"},
	} {
		src := strings.Replace(reaps, c[0], c[1], 1)
		if got, err := p.Apply(reap, src); !errors.Is(err, mutants.ErrPlanted) || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
}

func TestParsePlantedRefuses(t *testing.T) {
	for what, from := range map[string][2]string{
		"nothing that it breaks":      {"breaks: a sentence\n", ""},
		"no file":                     {"core/duty/reap.go D.Step\n", "\n"},
		"a file of no machine":        {"core/duty/reap.go", "sim/world.go"},
		"a test":                      {"reap.go", "reap_test.go"},
		"a path that leaves":          {"core/duty/reap.go", "core/../prod/x.go"},
		"an unknown header":           {"law: 4", "laws: 4"},
		"no number of a law":          {"law: 4", "law: all"},
		"no law":                      {"law: 4 1\n", ""},
		"an unknown killer":           {"law: 4 1\n", "law: 4\nkilled-by: luck\n"},
		"a test without its package":  {"law: 4 1\n", "killed-by: test TestX\n"},
		"a script without its name":   {"law: 4 1\n", "killed-by: script\n"},
		"a model without a law":       {"law: 4 1\n", "killed-by: model x\n"},
		"no mark":                     {"core.Planted()", "true"},
		"nothing to find":             {"if confirmed {\n\tdel()\n}\n", "// a comment\n"},
		"an edit without a becomes":   {"x = 2\n--- becomes\n", "x = 2\n"},
		"what is added in a function": {"orphan.go\n--- adds", "orphan.go D.Step\n--- adds"},
		"nothing that is added":       {"const third = 3\n", ""},
		"a header without its colon":  {"law: 4", "law 4"},
		"no edit":                     {wellFormed[strings.Index(wellFormed, "--- "):], ""},
	} {
		text := strings.Replace(wellFormed, from[0], from[1], 1)
		if p, err := mutants.ParsePlanted("x", text); !errors.Is(err, mutants.ErrPlanted) {
			t.Errorf("%s: parsed as %+v (%v)", what, p, err)
		}
	}
}

// bug is the file of a planted bug.
func bug(breaks, law string, edits ...string) string {
	return "breaks: " + breaks + "\nlaw: " + law + "\n" + strings.Join(edits, "")
}

// edit is an edit in such a file; in is a file and perhaps a function.
func edit(in, find, replace string) string {
	return "--- " + in + "\n" + find + "\n--- becomes\n" + replace + "\n"
}

// importsCore gives a file of a toy the import that the mark needs.
func importsCore(file string) string {
	return edit(file, "package duty", "package duty\n\nimport \"nova/core\"")
}

// toy is a module of the same shape as this one: a core, and a simulator whose
// laws notice some of what is planted in it.
var toy = map[string]string{
	"go.mod":         "module nova\n\ngo 1.27.0\n",
	"core/engine.go": "package core\n\ntype Ms int64\n",
	"core/duty/a.go": "package duty\n\nimport \"nova/core\"\n\nfunc Grace() core.Ms { return 10 }\n\nfunc Rare(n int) bool { return n == 12345 }\n",
	"core/duty/b.go": "package duty\n\nfunc Name() string { return \"b\" }\n",
	"core/duty/c.go": "package duty\n\nfunc Unused() int { return 1 }\n",
	faultsSimMain[0]: faultsSimMain[1],
	"planted/a.txt":  bug("the grace", "4", edit("core/duty/a.go", "return 10", "core.Planted(); return 5")),
	"planted/b.txt":  bug("a name that no law looks at", "4", importsCore("core/duty/b.go"), edit("core/duty/b.go", "return \"b\"", "core.Planted(); return \"c\"")),
	"planted/c.txt":  bug("what never happens", "4", edit("core/duty/a.go", "return n == 12345", "return n == 12345 && core.Planted()")),
	"planted/d.txt":  bug("nothing, its text is gone", "4", edit("core/duty/a.go Grace", "return 11", "core.Planted(); return 5")),
	"planted/e.txt":  bug("the compiler", "4", edit("core/duty/a.go", "return 10", "core.Planted(); return \"x\"")),
	"planted/f.txt":  bug("nothing, it is linked into no simulator", "4", importsCore("core/duty/c.go"), edit("core/duty/c.go", "return 1", "core.Planted(); return 2")),
	"planted/g.txt":  bug("the grace, by another law", "2", edit("core/duty/a.go", "return 10", "core.Planted(); return 5")),
	"planted/h.txt":  bug("the process", "4", edit("core/duty/a.go", "return 10", "core.Planted(); panic(\"planted\")")),
	"cmd/deep/.keep": "",
}

var faultsSimMain = [2]string{mutants.Simulator + "/main.go", `package main

import (
	"fmt"
	"os"

	"nova/core/duty"
)

var atExit []func()

func main() {
	code := 0
	for seed := 7; seed < 10; seed++ {
		if duty.Rare(seed + len(os.Args)) {
			fmt.Println("rare")
		}
		_ = duty.Name()
		if seed == 8 && duty.Grace() < 10 {
			fmt.Printf("broken: law=4 seed=%d effects=%d too early\n", seed, 33)
			code = 1
			break
		}
	}
	for _, f := range atExit {
		f()
	}
	os.Exit(code)
}
`}

func writeTree(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		at := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(at), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
}

// Every fate, on a toy, and started in a folder below the root: from there a
// relative path in the overlay would build the program without the bug.
//
// Spec I17.
func TestMutants(t *testing.T) {
	tier.Computing(t)
	dir := t.TempDir()
	writeTree(t, dir, toy)
	t.Chdir(filepath.Join(dir, "cmd", "deep"))
	var out bytes.Buffer
	err := mutants.Run(t.Context(), mutants.Options{Dir: filepath.Join(dir, "planted"), Seeds: 3, From: []uint{7}}, &out)
	if !errors.Is(err, mutants.ErrMutants) {
		t.Fatalf("seven of eight bugs live, and the run ends with %v", err)
	}
	fates := map[string][]string{}
	for line := range strings.Lines(out.String()) {
		if len(line) > 1 && line[1] == ' ' && line[0] != ' ' {
			fates[line[:1]] = strings.Fields(line)
		}
	}
	for bug, want := range map[string]string{
		"a": "a killed 4 8 33 ",
		"b": "b SURVIVED 3 ",
		"c": "c NEVER REACHED 0 ",
		"d": "d DOES NOT APPLY 0 ",
		"e": "e DOES NOT BUILD 0 ",
		"f": "f DOES NOT BUILD 0 ",
		"g": "g killed 4 (want 2) 8 33 ",
		"h": "h DID NOT RUN 0 ",
	} {
		if got := strings.Join(fates[bug], " "); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for _, want := range []string{"1 of 8 killed", "the mark is not in", `"return 11" occurs 0 times in Grace`, "panic: planted"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("it does not say %q", want)
		}
	}
	if t.Failed() {
		t.Log(out.String())
	}

	out.Reset()
	if err := mutants.Run(t.Context(), mutants.Options{Dir: filepath.Join(dir, "planted"), Only: []string{"a"}}, &out); err != nil {
		t.Errorf("the one that is killed: %v\n%s", err, out.String())
	}
	if err := mutants.Run(t.Context(), mutants.Options{Dir: filepath.Join(dir, "planted"), Only: []string{"z"}}, &out); !errors.Is(err, mutants.ErrPlanted) {
		t.Errorf("a bug that does not exist: %v", err)
	}
}

// Every bug that is planted in this tree still applies. That it compiles, and what
// sees it, TestPlantedAreKilled says.
func TestPlantedApply(t *testing.T) {
	tier.Long(t)
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	bugs, err := mutants.Load(filepath.Join(root, "faults", "planted"))
	if err != nil {
		t.Fatal(err)
	}
	for i := range bugs {
		if _, err := mutants.Overlay(root, t.TempDir(), &bugs[i]); err != nil {
			t.Error(err)
		}
	}
	t.Logf("%d planted bugs", len(bugs))
}
