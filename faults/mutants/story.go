package mutants

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// tell prints a killed mutant's change, shrinks its failure into a file, and prints the story of that.
func (b *Builds) tell(ctx context.Context, out io.Writer, r *Result, file string) error {
	if _, err := fmt.Fprintf(out, "\n%s\nShrinking the failure of seed %d.\n\n", r.Bug.describe(), r.Seed); err != nil {
		return err
	}
	a, _, err := b.Wake(ctx, 0)
	if err != nil {
		return err
	}
	folder := filepath.Join(b.scratch, "records")
	args := append(r.Bug.args(r.Seed, r.Seed+1), "-record", folder, "-planted", r.Bug.Name)
	said, _ := a.Command(ctx, b.root, args...).CombinedOutput() // It exits with 1, and the record shows that it has worked.
	records, _ := filepath.Glob(filepath.Join(folder, "*.record"))
	if len(records) != 1 {
		return fmt.Errorf("seed %d has left no replay file: %s", r.Seed, lastLines(string(said), 12))
	}
	if file, err = filepath.Abs(file); err != nil { // The simulator runs in the module's root.
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o777); err != nil {
		return err
	}
	var stderr strings.Builder
	shrink := a.Command(ctx, b.root, "shrink", "-o", file, records[0])
	shrink.Stderr = &stderr
	said, err = shrink.Output()
	_, story, found := strings.Cut(string(said), file+"\n\n") // Its progress comes first.
	if err != nil || !found {
		return errors.Join(fmt.Errorf("the failure of seed %d cannot be shrunk: %s", r.Seed, lastLines(string(said)+stderr.String(), 12)), err)
	}
	_, err = io.WriteString(out, story)
	return err
}

// describe returns the rule that a mutant breaks, and its edits as a diff.
func (p *Planted) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "The bug breaks this rule: %s\n", p.Breaks)
	prefixed := func(prefix, text string) {
		for line := range strings.Lines(text) {
			if line = strings.TrimSuffix(line, "\n"); strings.TrimSpace(line) != "core."+call {
				fmt.Fprintln(&b, prefix, line)
			}
		}
	}
	for _, e := range p.Edits {
		fmt.Fprintln(&b, strings.TrimSpace(e.File+" "+e.Scope))
		prefixed("-", e.Find)
		prefixed("+", e.Replace)
	}
	if strings.Contains(b.String(), call) {
		b.WriteString("core.Planted() returns true.\n")
	}
	return b.String()
}
