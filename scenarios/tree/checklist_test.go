package tree

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write CHECKLIST.md and README's count of departures anew")

// A requirement stands once, in full, above the test that holds it: in the comment of
// a test function, or among the first lines of a golden script.
//
//	Spec R47: a sentence of the specification
//	Spec RT3 (decision 0023): a sentence that the code keeps in another way, and why
//	Spec R12, R14.
//
// The last form is for a further test that covers them.
type requirement struct {
	id, text, decision string
	tests              []string
	departs            bool // the table of departures names it
}

// families is what the requirements are numbered by, in the order of the table, and
// how many each has: a number that no test names any more is reported.
var families = []struct {
	prefix, heading string
	count           int
}{
	{"R", "Reclamation: the mechanism that the duties share", 82},
	{"D", "Duties: what all share", 2},
	{"TD", "Duties: teardown", 16},
	{"ST", "Duties: settle", 20},
	{"RT", "Duties: retention", 14},
	{"RC", "Duties: reap-check", 12},
	{"TC", "Duties: trim-check", 11},
	{"SR", "Duties: settle rewrite", 29},
	{"GC", "Duties: GC rewrite", 10},
	{"OR", "Duties: orphan", 8},
	{"ND", "What is not a duty", 5},
	{"G", "Gaps: what the specification leaves open", 22},
	{"F", "Findings: where the specification breaks its promise", 17},
	{"B", "Buckets: whose they are, and what a wrong one can do", 10},
	{"A", "Access: who may reach what", 4},
	{"W", "Word: what a client is told", 8},
	{"H", "Host: one small thing does not stop much", 5},
	{"L", "Laws: what the judge holds every run to", 14},
	{"I", "The simulator as an instrument", 22},
	{"C", "Cases from the field", 45},
}

var firstLine = regexp.MustCompile(`^Spec ([A-Z]+[0-9]+(?:, [A-Z]+[0-9]+)*)(?: \(decision ([0-9]{4})\))?(\.$|: )`)

// checklist gathers what the comments of all tests say.
type checklist map[string]*requirement

// comment takes the requirements out of one test's comment.
func (c checklist) comment(test, text string) error {
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		m := firstLine.FindStringSubmatch(lines[i])
		if m == nil {
			if strings.HasPrefix(lines[i], "Spec ") {
				return fmt.Errorf("%s: %q names no requirement: write \"Spec R47: …\" or \"Spec R47.\"", test, lines[i])
			}
			continue
		}
		ids := strings.Split(m[1], ", ")
		for _, id := range ids {
			if c[id] == nil {
				c[id] = &requirement{id: id}
			}
		}
		if m[3] != ": " {
			for _, id := range ids {
				c[id].tests = append(c[id].tests, test)
			}
			continue
		}
		said := lines[i][len(m[0]):]
		for i+1 < len(lines) && lines[i+1] != "" && !strings.HasPrefix(lines[i+1], "Spec ") {
			i++
			said += " " + lines[i]
		}
		r := c[ids[0]]
		if len(ids) > 1 || r.text != "" {
			return fmt.Errorf("%s: requirement %s is written out twice: write \"Spec %s.\" here", test, m[1], m[1])
		}
		r.text, r.decision, r.tests = said, m[2], slices.Insert(r.tests, 0, test)
	}
	return nil
}

// read gathers the comments of every test function and golden script of the tree.
func (c checklist) read(t *testing.T) {
	sources(t, func(file, pkg string, src []byte) {
		if !strings.HasSuffix(file, "_test.go") {
			return
		}
		f, err := parser.ParseFile(token.NewFileSet(), file, src, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Errorf("%s: %v", file, err)
			return
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Doc != nil {
				if err := c.comment(pkg+"."+fn.Name.Name, fn.Doc.Text()); err != nil {
					t.Error(err)
				}
			}
		}
	})
	scripts, err := filepath.Glob("scenarios/golden/*.txt")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("%d golden scripts: %v", len(scripts), err)
	}
	for _, file := range scripts {
		src, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var head []string
		for line := range strings.Lines(string(src)) {
			text, is := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "#")
			if !is {
				break
			}
			head = append(head, strings.TrimPrefix(text, " "))
		}
		if err := c.comment(file, strings.Join(head, "\n")); err != nil {
			t.Error(err)
		}
	}
}

// departures is the heading of the tables in docs/internals/findings.md that say where Nova differs.
const departures = "\n## Departures\n"

// departureRow has the requirements, their sentence, what Nova does, the reason, and the tests.
var departureRow = regexp.MustCompile(`^\| ([A-Z]+[0-9]+(?:, [A-Z]+[0-9]+)*): [^|]+ \| [^|]+ \| [^|]+ \| ([^|]+) \|$`)

// departureRows returns the rows of all tables under the heading of the departures.
func departureRows(findings string) (rows []string) {
	_, section, _ := strings.Cut(findings, departures)
	section, _, _ = strings.Cut(section, "\n## ")
	for _, table := range strings.Split(section, "---|\n")[1:] {
		table, _, _ = strings.Cut(table, "\n\n")
		rows = append(rows, strings.Split(strings.TrimSpace(table), "\n")...)
	}
	return rows
}

// markDepartures marks the requirements that the tables of departures name, and adds their tests to
// those of the requirements. It returns the faults of the tables.
func (c checklist) markDepartures(findings string) (faults []string) {
	rows := departureRows(findings)
	if len(rows) == 0 {
		return []string{"docs/internals/findings.md has no table of departures"}
	}
	for _, row := range rows {
		m := departureRow.FindStringSubmatch(row)
		if m == nil {
			faults = append(faults, fmt.Sprintf("the departure %q needs four cells: \"R1, R2: sentence\", Nova, reason and test", row))
			continue
		}
		for id := range strings.SplitSeq(m[1], ", ") {
			if c[id] == nil {
				faults = append(faults, fmt.Sprintf("a departure names %s, which is no requirement", id))
				continue
			}
			c[id].departs = true
			for test := range strings.SplitSeq(strings.ReplaceAll(m[2], "`", ""), ", ") {
				if !slices.Contains(c[id].tests, test) {
					c[id].tests = append(c[id].tests, test)
				}
			}
		}
	}
	return faults
}

// faults says which requirement nobody holds, and which is unknown.
func (c checklist) faults() (out []string) {
	known := map[string]bool{}
	for _, f := range families {
		for i := range f.count {
			id := f.prefix + strconv.Itoa(i+1)
			known[id] = true
			switch r := c[id]; {
			case r == nil:
				out = append(out, fmt.Sprintf("no test holds requirement %s: CHECKLIST.md says what it was", id))
			case r.text == "":
				out = append(out, fmt.Sprintf("requirement %s is written out above no test; %s holds it", id, r.tests[0]))
			}
		}
	}
	design, _ := os.ReadFile("docs/internals/design.md") // Without it, every decision is reported as missing.
	for id, r := range c {
		if r.decision != "" && !r.departs {
			out = append(out, fmt.Sprintf("requirement %s is kept in another way: add it to the departures in docs/internals/findings.md", id))
		}
		if !known[id] {
			out = append(out, fmt.Sprintf("%s names requirement %s, which the families do not count: raise the count", r.tests[0], id))
		}
		if n := strings.Count(string(design), "\n### "+r.decision+" "); r.decision != "" && n != 1 {
			out = append(out, fmt.Sprintf("requirement %s is decided by %s, and of that decision there are %d", id, r.decision, n))
		}
	}
	slices.Sort(out)
	return out
}

const preamble = `# Checklist

Every requirement and the tests that cover it. ` + "`make checklist`" + ` writes this page from
the comments of the tests. The [glossary](ARCHITECTURE.md#glossary) explains the terms.
The sections up to "What is not a duty" restate the specification. The later ones are Nova's own.

Each row says what Nova does. It is marked as a **departure** if the specification says something else,
or if Nova makes exceptions. [The findings](docs/internals/findings.md#departures) have the specification's
sentence, the difference and its reason.

`

// page is CHECKLIST.md.
func (c checklist) page() string {
	var b strings.Builder
	b.WriteString(preamble)
	for _, f := range families {
		fmt.Fprintf(&b, "## %s\n\n| | requirement | held by |\n|---|---|---|\n", f.heading)
		for i := range f.count {
			r := c[f.prefix+strconv.Itoa(i+1)]
			if r == nil {
				continue
			}
			text := strings.ReplaceAll(r.text, "|", `\|`)
			if r.decision != "" {
				text += " (decision " + r.decision + ")"
			}
			if r.departs {
				text = "**[Departure](docs/internals/findings.md#departures).** " + text
			}
			fmt.Fprintf(&b, "| %s | %s | `%s` |\n", r.id, text, strings.Join(r.tests, "` `"))
		}
		b.WriteString("\n")
	}
	return strings.TrimSuffix(b.String(), "\n")
}

func TestEveryRequirementHasATest(t *testing.T) {
	t.Chdir(root)
	c := checklist{}
	c.read(t)
	findings, err := os.ReadFile("docs/internals/findings.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, fault := range append(c.markDepartures(string(findings)), c.faults()...) {
		t.Error(fault)
	}
	want := c.page()
	if *rewrite && !t.Failed() {
		if err := os.WriteFile("CHECKLIST.md", []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile("CHECKLIST.md"); err != nil || string(got) != want {
		t.Errorf("CHECKLIST.md is not what the tests' comments and the departures say (%v): run make checklist", err)
	}
}

func TestRequirementsAreReadFromComments(t *testing.T) {
	for text, want := range map[string]string{
		"TestX does.\n\nSpec R1: one\nthing\nSpec R2.":          "R1 one thing [p.T], R2  [p.T]",
		"Spec R1 (decision 0023): another\n\nand no more of it": "R1 another 0023 [p.T]",
		"Spec R1, TD2.":                                            "R1  [p.T], TD2  [p.T]",
		"Nothing is specified.":                                    "",
		"Spec R1: one\nSpec R1: again":                             "written out twice",
		"Spec R1, R2: of two":                                      "written out twice",
		"Spec sheets are no requirements":                          "names no requirement",
		"It holds what\nSpec R1 without its text and with no end":  "names no requirement",
		"Spec R1: a text that ends\n\nSpec R2: beside one | other": "R1 a text that ends [p.T], R2 beside one | other [p.T]",
	} {
		c := checklist{}
		err := c.comment("p.T", text)
		var got []string
		for _, r := range c {
			got = append(got, strings.TrimSpace(r.id+" "+r.text+" "+r.decision)+map[bool]string{true: " "}[r.text == ""]+" "+fmt.Sprint(r.tests))
		}
		slices.Sort(got)
		if err != nil {
			got = []string{err.Error()}
		}
		if all := strings.Join(got, ", "); want == "" && all != "" || !strings.Contains(all, want) {
			t.Errorf("%q: %q, want %q", text, all, want)
		}
	}
}

func TestAHoleInTheChecklistIsSeen(t *testing.T) {
	t.Chdir(root)
	c := checklist{}
	c.read(t)
	for id, do := range map[string]func(){
		"no test holds requirement R5:":                     func() { delete(c, "R5") },
		"requirement R6 is written out above no test":       func() { c["R6"].text = "" },
		"names requirement R900, which the families do not": func() { c["R900"] = &requirement{id: "R900", text: "?", tests: []string{"p.T"}} },
		"requirement R8 is kept in another way":             func() { c["R8"].decision = "0023" },
		"requirement R7 is decided by 9999":                 func() { c["R7"].decision = "9999" },
	} {
		do()
		if out := strings.Join(c.faults(), "\n"); !strings.Contains(out, id) {
			t.Errorf("%q is not reported: %s", id, out)
		}
	}
}

func TestDeparturesAreMarked(t *testing.T) {
	t.Chdir(root)
	for row, want := range map[string]string{
		"| R1: says | does | why | test |":     "| R1 | **[Departure]",
		"| R1: says | does | why | `a`, `b` |": " one | `a` `b` |",
		"| R1: says | does |  | test |":        "needs four cells",
		"| Some words | does | why | test |":   "needs four cells",
		"| R1, R0: says | does | why | test |": "names R0, which is no requirement",
	} {
		c := checklist{"R1": {id: "R1", text: "one"}, "R2": {id: "R2", text: "two"}}
		got := strings.Join(c.markDepartures(departures+"\n|---|\n"+row+"\n\n| R2: a | b | c | d |"), "\n") + c.page()
		if !strings.Contains(got, want) || !strings.Contains(got, "| R2 | two |") {
			t.Errorf("%s: want %q in:\n%s", row, want, got)
		}
	}
}
