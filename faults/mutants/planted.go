package mutants

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Planted is one bug that the simulator must find: what a sentence of the
// specification, a gap's closing or a law forbids, written down as an edit of
// the core. The core itself has no hook for it.
//
// A file of faults/planted is headers, then one or more edits:
//
//	breaks: the sentence that the bug violates
//	law: 4
//	--- core/duty/trimcheck.go TrimCheck.Step/trimDeleteSlots
//	(the smallest text that holds the change; it stands once in that function, or case)
//	--- becomes
//	(what stands there instead)
//	--- core/duty/trimcheck.go
//	--- adds
//	(declarations that the file has besides)
//
// The text is found by its tokens: comments and line breaks do not count. Without a
// function the whole file is searched. One of the edits calls core.Planted, so that a run
// can tell "never reached" from "not noticed". Several laws have blanks between them: any
// of them must notice. A line `with:` has flags for the simulator's run. Lines `killed-by:`
// name what must kill the mutant, if not seeds alone: see CONTRIBUTING.md#add-a-mutant.
type Planted struct {
	Name   string // of its file, without .txt
	Breaks string
	Laws   []int    // one of which must catch it; none: it is a production host's, whose own tests must see it
	With   []string // flags for the simulator's run that make it likely to be reached
	Edits  []Edit

	killedBy []killer // none: seeds
}

// Edit replaces a piece of a function by another, or adds declarations to a file.
type Edit struct {
	File    string // from the module's root, with slashes
	Scope   string // "TrimCheck.Step/trimDeleteSlots"; "": the whole file
	Find    string // by its tokens; "": Replace is added at the end of the file
	Replace string
}

// ErrPlanted is wrapped by every error about a planted bug's file.
var ErrPlanted = errors.New("mutant")

// Load reads every planted bug of a folder, by name.
func Load(dir string) ([]Planted, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil {
		return nil, fmt.Errorf("list mutants in %s: %w", dir, err)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%w: no *.txt in %s", ErrPlanted, dir)
	}
	slices.Sort(files)
	bugs := make([]Planted, len(files))
	for i, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return nil, fmt.Errorf("read mutant: %w", err)
		}
		bugs[i], err = ParsePlanted(strings.TrimSuffix(filepath.Base(f), ".txt"), string(text))
		if err != nil {
			return nil, err
		}
	}
	return bugs, nil
}

const (
	mark        = "--- "
	becomesMark = "--- becomes"
	addsMark    = "--- adds"
	call        = "Planted()"
)

// ParsePlanted parses one file.
func ParsePlanted(name, text string) (p Planted, err error) {
	p.Name = name
	head, edits, changes := strings.Cut("\n"+text, "\n"+mark)
	if err = p.headers(head); err == nil && changes {
		err = p.edits(edits)
	}
	switch {
	case err != nil:
	case !utf8.ValidString(text) || strings.Contains(text, "\r"):
		err = errors.New("it is no text in UTF-8 whose lines end in a newline alone")
	case !changes:
		err = fmt.Errorf("it changes nothing: an edit begins with %score/… and a function", mark)
	case p.Breaks == "":
		err = errors.New("it does not say what it breaks")
	case len(p.Laws) == 0 && p.needsLaw() && slices.ContainsFunc(p.Edits, func(e Edit) bool { return strings.HasPrefix(e.File, "core/") }):
		err = errors.New("it does not say which law must see it")
	case !slices.ContainsFunc(p.Edits, func(e Edit) bool { return strings.Contains(e.Replace, call) }):
		err = fmt.Errorf("no edit passes the mark: call core.%s", call)
	}
	if err != nil {
		return Planted{}, fmt.Errorf("%w %s: %w", ErrPlanted, name, err)
	}
	return p, nil
}

// headers reads the lines before the first edit.
func (p *Planted) headers(text string) error {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		key, val, ok := strings.Cut(line, ":")
		val = strings.TrimSpace(val)
		switch {
		case ok && key == "breaks":
			p.Breaks = val
		case ok && key == "with":
			p.With = strings.Fields(val)
		case ok && key == "killed-by":
			k, err := parseKiller(val)
			if err != nil {
				return err
			}
			p.killedBy = append(p.killedBy, k)
		case ok && key == "law":
			for n := range strings.FieldsSeq(val) {
				law, err := strconv.Atoi(n)
				if err != nil || law < 0 {
					return fmt.Errorf("law %q is no number of a law", val)
				}
				p.Laws = append(p.Laws, law)
			}
		default:
			return fmt.Errorf("the line %q is no header: breaks, law, with, killed-by", line)
		}
	}
	return nil
}

// edits reads the edits.
func (p *Planted) edits(text string) error {
	for more := true; more; {
		var at, body string
		at, text, _ = strings.Cut(text, "\n")
		file, scope, _ := strings.Cut(strings.TrimSpace(at), " ")
		if !source(file) {
			return fmt.Errorf("%q is no source of the core or of a host: an edit begins with %score/… and a function", at, mark)
		}
		e := Edit{File: file, Scope: strings.TrimSpace(scope)}
		adds := strings.HasPrefix(text, addsMark+"\n")
		if adds {
			text = strings.TrimPrefix(text, addsMark)
		} else {
			find, rest, ok := strings.Cut("\n"+text, "\n"+becomesMark+"\n")
			if !ok || len(tokens(find)) == 0 || strings.Contains(find, "\n"+mark) {
				return fmt.Errorf("an edit of %s without a text to find, or without a line %q", file, becomesMark)
			}
			e.Find, text = strings.TrimSpace(find), "\n"+rest
		}
		body, text, more = strings.Cut(text, "\n"+mark)
		e.Replace = strings.TrimSpace(body)
		if adds && (e.Scope != "" || e.Replace == "") {
			return fmt.Errorf("what %s adds is declarations, and stands in no function", file)
		}
		p.Edits = append(p.Edits, e)
	}
	return nil
}

// source reports whether bugs can be planted in a file: it is a source file of the core, or of
// a production host. Bugs of hosts are found by the hosts' own tests.
func source(file string) bool {
	return path.Clean(file) == file && (strings.HasPrefix(file, "core/") || strings.HasPrefix(file, "prod/") || strings.HasPrefix(file, "internal/")) && strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go")
}

// Files returns the files that the bug changes, in the order of its edits.
func (p *Planted) Files() (files []string) {
	for i := range p.Edits {
		if f := p.Edits[i].File; !slices.Contains(files, f) {
			files = append(files, f)
		}
	}
	return files
}

func firstLine(s string) string {
	s, _, _ = strings.Cut(strings.TrimSpace(s), "\n")
	return s
}

// put is an edit with its place in the source.
type put struct {
	from, to int
	text     string
}

// puts finds the edits of one file.
func (p *Planted) puts(file, src string) (ps []put, err error) {
	for i := range p.Edits {
		e := &p.Edits[i]
		switch {
		case e.File != file:
		case e.Find == "":
			ps = append(ps, put{len(src), len(src), "\n" + e.Replace + "\n"})
		default:
			from, to, err := anchor(src, e.Scope, e.Find)
			if err != nil {
				return nil, fmt.Errorf("%w %s does not apply: edit %d of %s: %w", ErrPlanted, p.Name, i+1, file, err)
			}
			ps = append(ps, put{from, to, e.Replace})
		}
	}
	return ps, nil
}

// plant plants bugs in one file. Each text must occur once in the source, and no two may
// overlap.
func plant(file, src string, bugs ...*Planted) (string, error) {
	var all []put
	for _, p := range bugs {
		ps, err := p.puts(file, src)
		if err != nil {
			return "", err
		}
		all = append(all, ps...)
	}
	slices.SortFunc(all, func(a, b put) int { return a.from - b.from })
	var b strings.Builder
	at := 0
	for _, w := range all {
		if w.from < at {
			return "", fmt.Errorf("%w: two edits of %s overlap at %q", ErrPlanted, file, firstLine(src[w.from:w.to]))
		}
		b.WriteString(src[at:w.from])
		b.WriteString(w.text)
		at = w.to
	}
	b.WriteString(src[at:])
	return b.String(), nil
}

// Apply plants the bug in the source of one of its files.
func (p *Planted) Apply(file, src string) (string, error) { return plant(file, src, p) }
