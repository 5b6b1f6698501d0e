package mutants

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// Builds are binaries of the simulator with planted bugs: one with all bugs that can be planted
// side by side, and one for each other bug, built when it is needed.
type Builds struct {
	root, scratch string
	bugs          []Planted
	blend         string // the binary of them all
	alone         []bool // by bug: it is not in it
	overlay       string // of the blend
	blendErr      error  // why the blend does not compile
}

// NewBuilds builds the common binary in a scratch folder. If it does not compile, each bug is
// built alone, so that the build of the one at fault says so.
func NewBuilds(ctx context.Context, root, scratch string, bugs []Planted) (*Builds, error) {
	b := &Builds{root: root, scratch: scratch, bugs: bugs, blend: filepath.Join(scratch, "blend", "novasim"), alone: make([]bool, len(bugs))}
	overlay, alone, err := Blend(root, filepath.Join(scratch, "blend"), bugs)
	if err != nil {
		return nil, err
	}
	for _, i := range alone {
		b.alone[i] = true
	}
	b.overlay = overlay
	if len(alone) < len(bugs) {
		b.blendErr = Build(ctx, root, overlay, b.blend)
	}
	if b.blendErr != nil {
		for i := range b.alone {
			b.alone[i] = true
		}
	}
	return b, ctx.Err()
}

// Awake is a binary, and the environment variable that wakes one of its bugs.
type Awake struct {
	Binary string
	Env    string // "": it is the only bug in it
}

// dumpWait is how long a process may take to dump its stacks, before it is killed.
const dumpWait = 30 * time.Second

// Command returns a run of the simulator, in the module's root. If the context ends, the process dumps its stacks,
// which name the seed that is running.
func (a Awake) Command(ctx context.Context, root string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, a.Binary, args...)
	cmd.Dir = root
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) }
	cmd.WaitDelay = dumpWait
	if a.Env != "" {
		cmd.Env = append(cmd.Environ(), a.Env)
	}
	return cmd
}

// Wake returns the simulator with bug i. If there is none, the Fate says why: NotApplied or
// NotBuilt.
func (b *Builds) Wake(ctx context.Context, i int) (Awake, Fate, error) {
	if !b.alone[i] {
		return Awake{b.blend, fmt.Sprintf("%s=%d", which, i+1)}, 0, nil
	}
	dir := filepath.Join(b.scratch, b.bugs[i].Name)
	overlay, err := Overlay(b.root, dir, &b.bugs[i])
	if err != nil {
		return Awake{}, NotApplied, err
	}
	a := Awake{Binary: filepath.Join(dir, "novasim")}
	if err := Build(ctx, b.root, overlay, a.Binary); err != nil {
		return Awake{}, NotBuilt, err
	}
	return a, 0, nil
}
