package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"nova/faults/mutants"
)

const self = "sim/internal/mutation"

// switches is added to package core in the blended build.
const switches = `package core

// Mutant notes that a mutant is reached, and reports whether it is switched on.
var Mutant = func(int) bool { return false }

func MutantBound(n int, original, shifted bool) bool {
	return original != (original != shifted && Mutant(n))
}

const dropped Verb = 255

func MutantWrite(n int, w Write) Write {
	if Mutant(n) {
		w.Verb = dropped
	}
	return w
}

func undropped(ws []Write) (kept []Write) {
	for _, w := range ws {
		if w.Verb != dropped {
			kept = append(kept, w)
		}
	}
	return kept
}
`

// hook is added to this package in the blended build, and makes the program a worker.
const hook = `package main

import "nova/core"

func init() { mutantSwitch = &core.Mutant }
`

// build builds this program with all mutants in it, and returns the binary.
func build(ctx context.Context, root, scratch string, sources map[string]string, drawn []site) (string, error) {
	const opFile = "core/op.go"
	texts := map[string]string{"core/mutant.go": switches, self + "/hook.go": hook}
	op, err := os.ReadFile(filepath.Join(root, opFile))
	if err != nil {
		return "", err
	}
	filter := mutants.Planted{Name: "filter", Edits: []mutants.Edit{{File: opFile, Scope: "Txn", Find: "Txn: ws", Replace: "Txn: undropped(ws)"}}}
	if texts[opFile], err = filter.Apply(opFile, string(op)); err != nil {
		return "", err
	}
	for _, m := range drawn {
		texts[m.file] = blend(m.file, sources[m.file], drawn)
	}
	// Amend changes a transaction that exists, so the filter of core.Txn does not see its writes.
	const amendFile, amended = "core/backup/changes.go", "slices.Concat(txn, copies, stamp())"
	if text, blended := texts[amendFile]; blended {
		if !strings.Contains(text, amended) {
			return "", fmt.Errorf("%s no longer has %s", amendFile, amended)
		}
		texts[amendFile] = strings.Replace(text, amended, "core.Txn("+amended+"...).Txn", 1)
	}
	overlay, err := writeOverlay(root, scratch, texts)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(scratch, "worker")
	cmd := exec.CommandContext(ctx, "go", "build", "-overlay", overlay, "-o", binary, "./"+self)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the mutants: %w\n%s", err, out)
	}
	return binary, nil
}

// writeOverlay writes files that replace those of the module, and returns the overlay that lists them.
func writeOverlay(root, scratch string, texts map[string]string) (string, error) {
	replace := map[string]string{}
	for file, text := range texts {
		at := filepath.Join(scratch, strings.ReplaceAll(file, "/", "~"))
		replace[filepath.Join(root, file)] = at
		if err := os.WriteFile(at, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(scratch, "overlay.json")
	return overlay, os.WriteFile(overlay, text, 0o600)
}
