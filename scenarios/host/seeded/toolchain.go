package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// toolchain is what go env reports.
type toolchain struct{ GOROOT, GOVERSION, GOMODCACHE string }

// obtainToolchain returns fittingRelease. If the go command in PATH is of another release, it downloads that one.
func obtainToolchain(ctx context.Context, scratch string) (t toolchain, err error) {
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE")
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOTOOLCHAIN="+fittingRelease, "GOROOT="), os.Stderr
	env, err := cmd.Output()
	if err != nil {
		return t, fmt.Errorf("seeded runs need %s, which the go command could not obtain: %w\n"+
			"Run `GOTOOLCHAIN=%[1]s go version` once while you are online, "+
			"or unpack that release from https://go.dev/dl and put its bin folder first in PATH", fittingRelease, err)
	}
	if err := json.Unmarshal(env, &t); err != nil {
		return t, fmt.Errorf("go env: %w", err)
	}
	if !strings.HasPrefix(t.GOROOT, filepath.Clean(t.GOMODCACHE)+string(filepath.Separator)) {
		return t, nil
	}
	// An overlay cannot name a path in the module cache, so the toolchain gets a second path.
	downloaded := t.GOROOT
	t.GOROOT = filepath.Join(scratch, fittingRelease)
	return t, os.Symlink(downloaded, t.GOROOT)
}

// builder compiles under the overlay.
type builder struct {
	toolchain
	root, overlay string
}

func (s *search) newBuilder(ctx context.Context) (*builder, error) {
	t, err := obtainToolchain(ctx, s.scratch)
	if err != nil {
		return nil, err
	}
	index, err := t.writeOverlay(s.scratch, s.overlay)
	if err != nil {
		return nil, err
	}
	b := &builder{t, s.root, index}
	if err := b.run(ctx, "build", "sync", "math/rand", "math/rand/v2"); err != nil {
		return nil, t.misfit(err)
	}
	return b, nil
}

// buildTests writes the test binary of a package.
func (b *builder) buildTests(ctx context.Context, pkg, binary string, flags ...string) error {
	return b.run(ctx, "test", append(flags, "-c", "-o", binary, "-vet=off", "-tags=seeded", pkg)...)
}

func (b *builder) run(ctx context.Context, verb string, args ...string) error {
	cmd := exec.CommandContext(ctx, filepath.Join(b.GOROOT, "bin", "go"), append([]string{verb, "-overlay", b.overlay}, args...)...)
	cmd.Dir = b.root
	cmd.Env = append(cmd.Environ(), "GOTOOLCHAIN=local", "GOROOT="+b.GOROOT)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("go %s: %w\n%s", verb, err, out)
	}
	return nil
}
