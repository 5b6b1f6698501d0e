package mutants_test

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"nova/faults"
	"nova/faults/mutants"
)

// FuzzParse: a plan that parses is printed as one that parses to the same; nothing
// else comes of a text but an error.
//
// Spec I15.
func FuzzParse(f *testing.F) {
	for _, s := range []string{"", "none", " late  cut-after=7 ", "at=put-before-commit", "cut=", "late=1000001", "at=", "none=1", "late=+1",
		"at=duty.reapDelete:delete=silent at=protocol.walkRetireRefs:txn@teardown", "at=put-before-commit at=put-before-commit at=put-before-commit"} {
		f.Add(s)
	}
	for seed := range uint64(8) {
		f.Add(faults.DrawPlan(seed).String())
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, err := faults.Parse(s)
		if err != nil {
			if !errors.Is(err, faults.ErrPlan) || p != (faults.Plan{}) {
				t.Fatalf("Parse(%q) = %+v, %v", s, p, err)
			}
			return
		}
		for _, k := range faults.AllKinds() {
			if p.Rate[k] > faults.Million {
				t.Fatalf("Parse(%q) has %s at %d", s, k, p.Rate[k])
			}
		}
		if again, err := faults.Parse(p.String()); err != nil || again != p {
			t.Fatalf("Parse(%q) = %q, which parses as %q, %v", s, p, again, err)
		}
	})
}

// FuzzParseAim: an aim that parses is printed as one that parses to the same.
//
// Spec I15.
func FuzzParseAim(f *testing.F) {
	for _, s := range []string{"", "put-before-commit", "put-before-commit=after", "=", "@", "@=", "duty.reapDelete:delete=silent",
		"protocol.walkRetireRefs:txn@teardown", "protocol.walkRetireRefs:txn@teardown=before", "protocol.walkRetireRefs:txn@star", "protocol.walkRetireRefs:txn@"} {
		f.Add(s)
	}
	for i := range faults.Table {
		f.Add(faults.Table[i].Name)
	}
	f.Fuzz(func(t *testing.T, s string) {
		a, err := faults.ParseAim(s)
		if err != nil {
			if !errors.Is(err, faults.ErrPlan) || a != (faults.Aim{}) {
				t.Fatalf("ParseAim(%q) = %+v, %v", s, a, err)
			}
			return
		}
		if (a == faults.Aim{}) != (s == "") {
			t.Fatalf("ParseAim(%q) is nowhere", s)
		}
		if again, err := faults.ParseAim(a.String()); err != nil || again != a {
			t.Fatalf("ParseAim(%q) = %q, which parses as %+v, %v", s, a, again, err)
		}
	})
}

// FuzzParsePlanted: a bug that parses says what it breaks, changes sources only, and
// passes its mark; an edit changes nothing around its text.
//
// Spec I15.
func FuzzParsePlanted(f *testing.F) {
	files, err := filepath.Glob("../planted/*.txt")
	if err != nil || len(files) == 0 {
		f.Fatal(files, err)
	}
	for i, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		if f.Add(string(text)); i < 12 {
			f.Add(strings.Replace(string(text), "\n--- becomes\n", "\n", 1))
			f.Add(strings.Replace(string(text), "\n--- becomes\n", "\n--- adds\n", 1))
			f.Add(string(text[:len(text)/2]))
		}
	}
	f.Add("breaks: x\nlaw: 1\n--- core/../a.go\na\n--- becomes\ncore.Planted()\n")
	f.Fuzz(func(t *testing.T, text string) {
		p, err := mutants.ParsePlanted("name", text)
		if err != nil {
			if !errors.Is(err, mutants.ErrPlanted) || !reflect.DeepEqual(p, mutants.Planted{}) {
				t.Fatalf("%+v, %v", p, err)
			}
			return
		}
		marked := false
		for _, e := range p.Edits {
			marked = marked || strings.Contains(e.Replace, "Planted()")
			if filepath.Clean(e.File) != e.File || (!strings.HasPrefix(e.File, "core/") && !strings.HasPrefix(e.File, "prod/") && !strings.HasPrefix(e.File, "internal/")) || !strings.HasSuffix(e.File, ".go") {
				t.Fatalf("it changes %q", e.File)
			}
			if e.Find == "" && (e.Replace == "" || e.Scope != "") {
				t.Fatalf("it neither changes nor adds: %+v", e)
			}
		}
		if p.Breaks == "" || len(p.Edits) == 0 || !marked {
			t.Fatalf("%+v", p)
		}
		for i := range p.Edits { // each alone, in a source that is only its text
			e := p.Edits[i]
			e.Scope = ""
			one := mutants.Planted{Name: "one", Edits: []mutants.Edit{e}}
			const before, after = "package p\n\n", "\n\nvar z int\n"
			out, err := one.Apply(e.File, before+e.Find+after)
			if err != nil && !errors.Is(err, mutants.ErrPlanted) || err == nil && e.Find != "" && (!strings.HasPrefix(out, before) || !strings.HasSuffix(out, after)) {
				t.Fatalf("%+v: it changes what is around its text: %q, %v", e, out, err)
			}
		}
	})
}
