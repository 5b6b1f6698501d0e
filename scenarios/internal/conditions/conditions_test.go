package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const program = `package main

func main() {
	for i := range 3 {
		if i == 1 || (i < 0 && i > -5) {
			continue
		}
		switch {
		case i == 0, i > 0:
			print(i)
		}
	}
}
`

func TestTheOutcomesOfAProgramAreListed(t *testing.T) {
	root := t.TempDir()
	write := func(name, text string) error { return os.WriteFile(filepath.Join(root, name), []byte(text), 0o600) }
	if err := errors.Join(write("go.mod", "module example\ngo 1.22\n"), write("main.go", program)); err != nil {
		t.Fatal(err)
	}
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		t.Fatal(err)
	}
	conditions, files, err := instrumentPackages(root, []string{"."})
	if err != nil {
		t.Fatal(err)
	}
	overlay, err := writeOverlay(t.TempDir(), files)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "go", "run", "-overlay", overlay, ".")
	cmd.Dir, cmd.Env = root, append(os.Environ(), outcomesVariable+"=outcomes")
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "02" {
		t.Fatalf("the program prints %q: %v", out, err)
	}
	outcomes, err := os.ReadFile(filepath.Join(root, "outcomes"))
	if err != nil {
		t.Fatal(err)
	}
	r := newReport(conditions, string(outcomes), map[string]string{"main.go main: i < 0": "It counts up."})
	if !slices.Equal(r.others, []string{"main.go:5 main: i < 0 (never true)\n", "main.go:9 main: i > 0 (never false)\n"}) ||
		!slices.Equal(r.unexplained, []string{"main.go:5 main: i > -5 (never true or false)\n"}) ||
		!strings.Contains(r.String(), "60.0%,    3 of    5: the host") {
		t.Errorf("the report is:\n%s", r)
	}
	if r.checkBounds() == nil {
		t.Error("three of five are within the bound")
	}
	if err := newReport(conditions[:1], string(outcomes), nil).checkBounds(); err != nil {
		t.Error(err)
	}
}

func TestEveryReasonNamesACondition(t *testing.T) {
	conditions, _, err := instrumentPackages("../../..", host)
	if err != nil {
		t.Fatal(err)
	}
	stale := readReasons()
	for _, c := range conditions {
		if c.decides {
			delete(stale, c.name())
		}
	}
	for name := range stale {
		t.Errorf("no condition that deletes, skips or acknowledges is %q: change or remove that line of reasons.txt", name)
	}
}
