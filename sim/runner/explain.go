package runner

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"nova/internal/remedy"
	"nova/sim/record"
	"nova/sim/shrink"
	"nova/sim/story"
)

// shrinkEffects is after how many effects, in all its runs together, Explain stops shrinking. They take about 40
// processor seconds.
const shrinkEffects = 4_000_000

// Explain shrinks a run's violation, prints its story, and writes the shrunk record. It returns the path, or "" if it
// has written none. The file's name has the run's fingerprint, so a copy of it replaces no other regression test.
func (r *Records) Explain(out io.Writer, run Run) (path string, err error) {
	if _, err := fmt.Fprintf(out, "\nShrinking %s, for up to %d million effects.\n", run.name(), shrinkEffects/1_000_000); err != nil {
		return "", err
	}
	whole, scene := r.record(run), run.Config.Scene
	options := shrink.Options{Scene: scene, Budget: shrinkEffects * shrink.EffectTime}.Counted()
	began := options.Now()
	small, _, runs, err := shrink.Shrink(whole, options)
	if err != nil {
		if _, err := fmt.Fprintf(out, "It cannot be shrunk (%v), so this is the story of the whole run.\n\n", err); err != nil {
			return "", err
		}
		return "", story.Print(out, whole, scene)
	}
	shrinkage := story.Shrinkage(whole, small, runs)
	if options.Now().Sub(began) > options.Budget {
		shrinkage += fmt.Sprintf("The search has used all its effects. To continue it, give the shrunk file to %s shrink.\n", Novasim)
	}
	if _, err := fmt.Fprintln(out, shrinkage); err != nil {
		return "", err
	}
	if err := story.Print(out, small, scene); err != nil || r.Dir == "" {
		return "", err
	}
	return r.writeFile(fmt.Sprintf("%s-%08x%s", strings.TrimSuffix(whole.Name(), record.Ext), uint32(small.Sum), record.Ext), small.Encode())
}

// KeepCommand advises the command that makes a shrunk record a regression test.
func KeepCommand(path string) string {
	test := "TestRegress$/" + strings.TrimSuffix(filepath.Base(path), record.Ext)
	return fmt.Sprintf("Keep it as a test, which passes once the bug is fixed: cp %s scenarios/regress/ && go test ./scenarios -run %s\n",
		remedy.ShellWord(path), remedy.ShellWord(test))
}
