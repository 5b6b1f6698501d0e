package scenarios_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"nova/core/law"
	"nova/faults"
	"nova/faults/mutants"
	"nova/internal/testkit/tier"
	"nova/sim/record"
	"nova/sim/replay"
	"nova/sim/story"
)

// regressed is every record of regress, by its file's name.
func regressed(t *testing.T) map[string]*record.Record {
	t.Helper()
	files, err := filepath.Glob(filepath.Join("regress", "*"+record.Ext))
	if err != nil || len(files) < 5 {
		t.Fatalf("%d files in regress, %v", len(files), err)
	}
	recs := map[string]*record.Record{}
	for _, f := range files {
		rec, err := record.Read(f)
		if err != nil {
			t.Fatal(err)
		}
		recs[f] = rec
	}
	return recs
}

// filesWithMutants is how many files name a mutant, at least. A new file needs none, but no file may lose its own.
const filesWithMutants = 35

// What was found once is not found again: every law holds to the end of the run.
//
// Spec I9.
func TestRegress(t *testing.T) {
	withMutants := 0
	for path, rec := range regressed(t) {
		if rec.Planted != "" {
			withMutants++
		}
		t.Run(strings.TrimSuffix(filepath.Base(path), record.Ext), func(t *testing.T) {
			text, err := os.ReadFile(path)
			if err != nil || !bytes.Equal(text, rec.Encode()) {
				t.Errorf("it is not written as it reads (%v)", err)
			}
			if rec.Breach == nil || rec.Tape != nil {
				t.Error("it is not the shrunk record of a breach")
			}
			x := record.Replay(rec, replay.Scene, nil)
			if x.Report.Breach != nil {
				t.Errorf("%s", x.Says())
			}
			if x.Report.Breach == nil && rec.IsStale(x.Report.Fit) {
				t.Errorf("it has gone stale: %s", x.Report.Fit)
			}
		})
	}
	if withMutants < filesWithMutants {
		t.Errorf("%d files name a mutant, want at least %d", withMutants, filesWithMutants)
	}
}

// If a file names a mutant, that exists. With the mutant, the file breaks its law, and tells its story in a few lines.
//
// Spec I9.
func TestRegressPlanted(t *testing.T) {
	tier.Mutants(t)
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	bugs, err := mutants.Load(filepath.Join(root, "faults", "planted"))
	if err != nil {
		t.Fatal(err)
	}
	recs := regressed(t)
	// All mutants are built, as in the tests of faults/mutants, so Go compiles them once.
	builds, err := mutants.NewBuilds(t.Context(), root, t.TempDir(), bugs)
	if err != nil {
		t.Fatal(err)
	}
	laws := map[law.Law]bool{}
	for path, rec := range recs {
		if rec.Planted == "" {
			continue
		}
		bug := slices.IndexFunc(bugs, func(p mutants.Planted) bool { return p.Name == rec.Planted })
		if bug < 0 {
			t.Errorf("%s: it names no planted bug: %q", path, rec.Planted)
			continue
		}
		laws[rec.Breach.Law] = true
		awake, _, err := builds.Wake(t.Context(), bug)
		if err != nil {
			t.Fatal(err)
		}
		out, err := awake.Command(t.Context(), filepath.Join(root, "scenarios"), "replay", "-story", path).CombinedOutput()
		var code *exec.ExitError
		if !errors.As(err, &code) || code.ExitCode() != 1 || !strings.Contains(string(out), "violates invariant "+string('0'+rune(rec.Breach.Law))) {
			t.Errorf("%s: with its bug it breaks nothing (%v):\n%s", path, err, out)
			continue
		}
		_, told, ok := strings.Cut(string(out), "\n\n")
		told, _, _ = strings.Cut(told, "planted passed")
		told, _, _ = strings.Cut(told, "\n\n") // The mutations of the job follow.
		lines := strings.Split(strings.TrimSpace(told), "\n")
		events := 0
		for _, l := range lines {
			if f := strings.Fields(l); len(f) > 3 && strings.Trim(f[0], "0123456789") == "" {
				events++
			}
		}
		if !ok || len(lines) > story.MaxLines || events == 0 || events > story.MaxEvents {
			t.Errorf("%s: %d lines, %d events:\n%s", path, len(lines), events, told)
		}
		t.Logf("%s\n%s", path, told)
	}
	if len(laws) < 5 {
		t.Errorf("files of %d laws only", len(laws))
	}
}
