package incident

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/faults"
	"nova/faults/mutants"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
)

// bug is the number of one of bugs, from 1.
type bug int

const (
	noBug bug = iota
	deletesAnotherObject
	armsTooFew
	deletesAtOnce
)

var bugs = []string{`breaks: the reap-check deletes the object that it has probed
law: 1
--- core/duty/reapcheck.go ReapCheck.Step/reapDelete
return core.Delete(object)
--- becomes
first := name
if first.Revision > 0 && core.Planted() {
	first.Revision = 0
}
return core.Delete(core.Obj{Store: object.Store, Key: first.Key()})
`, `breaks: each object that loses its ref gets a reap-check
law: 1
--- core/protocol/walk.go armReaps
for i := range ref.Entries {
--- becomes
core.Planted()
for i := range len(ref.Entries) - 1 {
`, `breaks: only a confirmed reap-check deletes
law: 4
--- core/duty/reapcheck.go ReapCheck.choose
case confirmed:
--- becomes
case confirmed || core.Planted():
`}

// scratch outlives the tests, which share one build.
var scratch string

func TestMain(m *testing.M) {
	var err error
	if scratch, err = os.MkdirTemp("", "nova-incident-"); err != nil {
		panic(err)
	}
	defer func() { _ = os.RemoveAll(scratch) }() // What stays is among the temporary files.
	m.Run()
}

// build builds nova with all bugs, of which the environment enables one.
var build = sync.OnceValues(func() (binary string, err error) {
	root, err := faults.ModuleRoot(".")
	if err != nil {
		return "", err
	}
	planted := make([]mutants.Planted, len(bugs))
	for i, text := range bugs {
		if planted[i], err = mutants.ParsePlanted(fmt.Sprint("bug-", i+1), text); err != nil {
			return "", err
		}
	}
	overlay, alone, err := mutants.Blend(root, scratch, planted)
	if err != nil || alone != nil {
		return "", fmt.Errorf("the bugs %v do not apply: %w", alone, err)
	}
	binary = filepath.Join(scratch, "nova")
	c := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-overlay", overlay, "-o", binary, "./cmd/nova")
	c.Dir = root
	if out, err := c.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	for b := range bug(len(bugs) + 1) {
		script := fmt.Sprintf("#!/bin/sh\nNOVA_PLANTED=%d exec '%s' \"$@\"\n", b, binary)
		if err := os.WriteFile(fmt.Sprint(binary, "-", b), []byte(script), 0o700); err != nil {
			return "", err
		}
	}
	return binary, nil
})

// nova is the program with one bug or none, and the directory in which it runs.
type nova struct {
	t      *testing.T
	binary novabin.Binary
	dir    string
}

func novaWith(t *testing.T, b bug) *nova {
	binary, err := build()
	must(t, err)
	return &nova{t, novabin.Binary(fmt.Sprint(binary, "-", b)), t.TempDir()}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *nova) command(args ...string) *exec.Cmd {
	c := n.binary.Command(n.t, args...)
	c.Dir, c.Stdin = n.dir, strings.NewReader("a record\n")
	return c
}

// run runs a command that must exit with a code, and returns its output.
func (n *nova) run(code int, args ...string) string {
	n.t.Helper()
	c := n.command(args...)
	out, err := c.CombinedOutput()
	if c.ProcessState.ExitCode() != code {
		n.t.Fatalf("nova %q: %v, want exit code %d\n%s", args, err, code, out)
	}
	return string(out)
}

// awaitOutput repeats a command until its output matches a pattern, whatever its exit code.
func (n *nova) awaitOutput(pattern string, args ...string) string {
	n.t.Helper()
	return patiently.Match(n.t, pattern, func() string {
		out, _ := n.command(args...).CombinedOutput()
		return string(out)
	})
}

// find returns the last group of a pattern that must match.
func (n *nova) find(text, pattern string) string {
	n.t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		n.t.Fatalf("nothing matches %s in:\n%s", pattern, text)
	}
	return m[len(m)-1]
}

var patiently = poll.Within(3 * time.Minute)
