package mutants

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Simulator is the package of the simulator's own main: it links the core, the
// simulator and this package, and nothing of etcd or of an SDK, so that sixty
// bugs are built in minutes. It runs atExit's functions before it ends.
const Simulator = "cmd/novasim"

// The mark stands in files that only a planted build has.
const (
	markFile = "core/planted.go"
	markText = `package core

// PlantedPassed counts how often a planted bug was reached.
var PlantedPassed uint64

// PlantedHook is called each time, unless it is nil.
var PlantedHook func()

// Planted marks a planted bug as reached; it is true, so that a condition can
// pass it.
//
//go:noinline
func Planted() bool {
	PlantedPassed++
	if PlantedHook != nil {
		PlantedHook()
	}
	return true
}
`
	exitFile = Simulator + "/planted.go"
	exitText = `package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"

	"nova/core"
)

func init() {
	atExit = append(atExit, func() { fmt.Fprintln(os.Stderr, "planted passed:", core.PlantedPassed) })
	if os.Getenv("` + stacksVariable + `") != "" {
		core.PlantedHook = printStack
	}
}

var printedStacks = map[[32]uintptr]bool{}

func printStack() {
	var stack [32]uintptr
	n := runtime.Callers(3, stack[:])
	if printedStacks[stack] {
		return
	}
	printedStacks[stack] = true
	line := "planted in:"
	for frames, more := runtime.CallersFrames(stack[:n]), true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if at := strings.LastIndex(f.File, "/core/"); at >= 0 && strings.HasPrefix(f.Function, "nova/core") {
			line += " " + f.File[at+1:] + ":" + f.Function
		}
	}
	fmt.Fprintln(os.Stderr, line)
}
`
	// shrinkFile counts the budget of a shrink, so that the result is the same on every machine.
	shrinkFile = "sim/story/planted.go"
	shrinkText = `package story

import (
	"nova/sim/record"
	"nova/sim/shrink"
)

func init() {
	shrinkWith = func(rec *record.Record, o shrink.Options) (*record.Record, *record.Report, int, error) {
		return shrink.Shrink(rec, o.Counted())
	}
}
`
	// stacksVariable lets the simulator print the core's files and functions on each stack that reaches the mark.
	stacksVariable = "NOVA_PLANTED_STACKS"
	// markSymbol is the mark's name in the table of functions of a binary that
	// calls it; the linker drops it from one that does not.
	markSymbol = "nova/core.Planted\x00"
)

// Overlay writes into scratch the sources with bugs planted and returns the path
// of the JSON file that `go build -overlay` takes. Every path in it is absolute:
// a relative one is resolved against the working directory, and from a folder
// below the root the program without the bug would be built, without a word.
func Overlay(root, scratch string, bugs ...*Planted) (string, error) {
	byFile := map[string][]*Planted{}
	for _, p := range bugs {
		for _, file := range p.Files() {
			byFile[file] = append(byFile[file], p)
		}
	}
	texts := map[string]string{markFile: markText, exitFile: exitText}
	for file, ps := range byFile {
		src, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(file)))
		if err != nil {
			return "", fmt.Errorf("%w %s does not apply: %w", ErrPlanted, ps[0].Name, err)
		}
		if texts[file], err = plant(file, string(src), ps...); err != nil {
			return "", err
		}
	}
	return writeOverlay(root, scratch, texts)
}

// writeOverlay writes what stands in place of files of the module, by their names;
// what ends the simulator only where there is one.
func writeOverlay(root, scratch string, texts map[string]string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	if scratch, err = filepath.Abs(scratch); err != nil {
		return "", err
	}
	if err := os.MkdirAll(scratch, 0o777); err != nil {
		return "", fmt.Errorf("make the overlay's folder: %w", err)
	}
	if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(Simulator))); err != nil {
		delete(texts, exitFile)
	} else {
		texts[shrinkFile] = shrinkText
	}
	replace := map[string]string{}
	for file, text := range texts {
		at := filepath.Join(scratch, strings.ReplaceAll(file, "/", "~"))
		replace[filepath.Join(root, filepath.FromSlash(file))] = at
		if err := os.WriteFile(at, []byte(text), 0o666); err != nil {
			return "", fmt.Errorf("write the overlay: %w", err)
		}
	}
	text, err := json.MarshalIndent(map[string]any{"Replace": replace}, "", "\t")
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(scratch, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o666)
}

// Build builds the simulator under an overlay, and refuses a binary that the
// mark is not in: the bug would not be either.
func Build(ctx context.Context, root, overlay, binary string) error {
	if err := goBuild(ctx, root, "-overlay", overlay, "-ldflags", "-s -w", "-o", binary, "./"+Simulator); err != nil {
		return err
	}
	b, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	if !bytes.Contains(b, []byte(markSymbol)) {
		return fmt.Errorf("%w: the mark is not in %s: the program was built without the bug, or nothing calls what it changes", ErrPlanted, binary)
	}
	return nil
}

// goBuild runs go build in the module's root.
func goBuild(ctx context.Context, root string, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", append([]string{"build"}, args...)...)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("go build: %w\n%s", err, bytes.TrimSpace(out))
	}
	return nil
}
