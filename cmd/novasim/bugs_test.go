package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"nova/faults"
	"nova/internal/testkit/tier"
)

// signalAfter starts a process, and sends it a signal once its output has a text. It returns the whole output.
func signalAfter(t *testing.T, cmd *exec.Cmd, text string, signal os.Signal) string {
	t.Helper()
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for lines, signalled := bufio.NewScanner(pipe), false; lines.Scan(); {
		fmt.Fprintln(&out, lines.Text())
		if !signalled && strings.Contains(lines.Text(), text) {
			signalled = cmd.Process.Signal(signal) == nil
		}
	}
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() < 0 {
		t.Errorf("%s has not handled the signal: %v", cmd, err)
	}
	return out.String()
}

// find returns the groups of a pattern in an output, and ends the test if the pattern does not occur.
func find(t *testing.T, out, pattern string) []string {
	t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if match == nil {
		t.Fatalf("the output lacks %s. It ends with:\n%s", pattern, out[max(0, len(out)-3000):])
	}
	return match[1:]
}

func TestASignalEndsAReplayAndNamesItsSeed(t *testing.T) {
	for _, signal := range []os.Signal{os.Interrupt, syscall.SIGTERM} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "replay", "7", "--effects", "16000000")
		find(t, signalAfter(t, cmd, "Each line is an event", signal), "interrupted while replaying seed 7\n")
	}
}

// bugsOfAWalk go before the line of Walk.retire that deletes a ref. The variable BUGS selects them.
const bugsOfAWalk = `
		if strings.Contains(bugs, "no-marker") {
			arms = nil
		}
		if strings.Contains(bugs, "endless") && n >= 4 {
			println("the walk is stuck")
			for {
			}
		}
		if strings.Contains(bugs, "overflow") && n >= 4 {
			w.retire(of, now, d)
		}
		if strings.Contains(bugs, "index") && n >= 4 {
			_ = w.refs[len(w.refs)+n]
		}
		if strings.Contains(bugs, "nil-map") && len(w.refs) == 3 {
			var m map[int]int
			m[n]++
		}
`

// buggyBuild is a folder with novasim and the tests of package sim, both with bugsOfAWalk.
type buggyBuild string

func buildWithBugs(t *testing.T) buggyBuild {
	root, err := faults.ModuleRoot(".")
	if err != nil {
		t.Fatal(err)
	}
	dir, walk := t.TempDir(), filepath.Join(root, "core", "protocol", "walk.go")
	source, err := os.ReadFile(walk)
	before, after, found := strings.Cut(string(source), "thens = append(append(thens, arms...)")
	if !found {
		t.Fatalf("Walk.retire has changed: %v", err)
	}
	edited := strings.Replace(before, "import (", `import ("os"; "strings"; `, 1) + bugsOfAWalk + "thens = append(append(thens, arms...)" + after + `var bugs = os.Getenv("BUGS")`
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {walk: filepath.Join(dir, "walk.txt")}})
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "walk.txt"), []byte(edited), 0o600), os.WriteFile(filepath.Join(dir, "overlay"), overlay, 0o600)); err != nil {
		t.Fatal(err)
	}
	for pkg, verb := range map[string][]string{"./cmd/novasim": {"build"}, "./sim": {"test", "-c"}} {
		build := exec.CommandContext(t.Context(), "go", append(verb, "-overlay", filepath.Join(dir, "overlay"), "-o", dir+"/", pkg)...)
		build.Dir = root
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", build, err, out)
		}
	}
	return buggyBuild(dir)
}

// command returns a process with some bugs. Its command line begins with novasim or sim.test.
func (b buggyBuild) command(t *testing.T, bugs, line string) *exec.Cmd {
	words := strings.Fields(line)
	cmd := exec.CommandContext(t.Context(), filepath.Join(string(b), words[0]), words[1:]...)
	cmd.Dir, cmd.Env = string(b), append(os.Environ(), "BUGS="+bugs)
	return cmd
}

// output returns what such a process prints. The tests judge by that, and not by its exit code.
func (b buggyBuild) output(t *testing.T, bugs, line string) string {
	out, _ := b.command(t, bugs, line).CombinedOutput()
	return string(out)
}

// The other tests of these endings use machines of their own. This one has real bugs in a duty.
func TestAMistakeInADutyReachesItsUser(t *testing.T) {
	tier.Mutants(t)
	b := buildWithBugs(t)
	t.Run("plain go test", func(t *testing.T) {
		for _, bug := range []string{"no-marker", "index"} {
			records := t.TempDir()
			cmd := b.command(t, bug, "sim.test -record "+records)
			cmd.Dir = "../../sim"
			out, _ := cmd.CombinedOutput()
			commands := find(t, string(out), `Repeat it: +go run \./cmd/(.*)\nShrink it to its cause: go run \./cmd/novasim shrink (.*)\n`)
			find(t, b.output(t, bug, commands[0]), "^identical: it violates")
			files, _ := os.ReadDir(records)
			var bytes int64
			for _, file := range files {
				info, err := file.Info()
				if err != nil {
					t.Fatal(err)
				}
				bytes += info.Size()
			}
			if strings.Count(string(out), "\n") >= 80 || len(files) > 5 || bytes >= 20e6 {
				t.Errorf("with the bug %s it leaves %d records of %d bytes, and prints:\n%s", bug, len(files), bytes, out)
			}
		}
	})
	t.Run("a run that never ends, or kills its process", func(t *testing.T) {
		out := signalAfter(t, b.command(t, "endless", "novasim run --seeds 0..100"), "is stuck", syscall.SIGTERM)
		seed := find(t, out, `Interrupted while seed (\d+) was running`)[0]
		find(t, b.output(t, "overflow", "novasim run --seeds 0..100"), `(?s)stack overflow.*\{seed: `+seed+`\}`)
		find(t, b.output(t, "endless", "sim.test -test.timeout 10s -seed "+seed), `(?s)test timed out.*\{seed: `+seed+`\}`)
	})
	t.Run("a panic keeps its line", func(t *testing.T) {
		out := b.output(t, "index nil-map", "novasim run --all --seeds 0..24 --record panics")
		found := find(t, out, `index out of range.* at (\S+)\n(?:  .*\n)*?  its record: (\S+)`)
		out = b.output(t, "index nil-map", "novasim shrink --budget 10s "+found[1])
		find(t, out, `index out of range.* at `+found[0]+`\nthe job that panics is that of (?s:.*)protocol\.\(\*Walk\)\.Step(?s:.*) protocol\.walkRetireRefs`)
	})
	t.Run("an interrupted shrink keeps its record", func(t *testing.T) {
		long := find(t, b.output(t, "no-marker", "novasim run --record leaks"), `its record: (\S+)`)[0]
		out := signalAfter(t, b.command(t, "no-marker", "novasim shrink -o short "+long), "after ", os.Interrupt)
		find(t, out, `(?s)the search was interrupted.*\nshort\n`)
		find(t, b.output(t, "no-marker", "novasim replay short"), "^identical: it violates invariant 1 ")
	})
}
