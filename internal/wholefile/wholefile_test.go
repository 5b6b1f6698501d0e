//go:build unix

package wholefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func sparse(t *testing.T, size int64) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
		t.Fatal(err)
	}
	return path
}

func pipe(t *testing.T, size int64) string {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	content := make([]byte, size)
	go func() {
		_, _ = w.Write(content) // The reader may refuse the rest.
		_ = w.Close()
	}()
	return fmt.Sprint("/dev/fd/", r.Fd())
}

func TestAFileIsReadUpToItsLimit(t *testing.T) {
	const little = 64 << 10
	limit := Secret.Limit()
	for _, c := range []struct {
		name, path string
		refused    bool
		allocated  int64
	}{
		{"a file at the limit", sparse(t, limit), false, limit + little},
		{"a file above it", sparse(t, limit+1), true, little},
		{"a file of 3 GiB", sparse(t, 3<<30), true, little},
		{"a pipe at the limit", pipe(t, limit), false, 3 * limit},
		{"a pipe above it", pipe(t, 4*limit), true, 3 * limit},
		{"an endless device", "/dev/zero", true, 3 * limit},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		text, err := Secret.Read(c.path)
		runtime.ReadMemStats(&after)
		if allocated := int64(after.TotalAlloc - before.TotalAlloc); allocated > c.allocated {
			t.Errorf("%s takes %d bytes, want at most %d", c.name, allocated, c.allocated)
		}
		if !c.refused {
			if err != nil || int64(len(text)) != limit {
				t.Errorf("%s: %d bytes, %v", c.name, len(text), err)
			}
			continue
		}
		want := "read " + c.path + ": the file is too large: the limit for a password or an encryption key is 1 MiB: check that"
		if !errors.Is(err, ErrTooLarge) || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestCheckRefusesOnlyWhatIsTooLarge(t *testing.T) {
	piped := pipe(t, 5)
	if err := Secret.Check("", "/no/such/file", os.DevNull, sparse(t, Secret.Limit()), piped); err != nil {
		t.Error(err)
	}
	if text, err := Secret.Read(piped); err != nil || len(text) != 5 {
		t.Errorf("after the check a pipe has %d bytes: %v", len(text), err)
	}
	for _, path := range []string{"/dev/zero", sparse(t, Secret.Limit()+1)} {
		t.Setenv("A_FILE", path)
		if err := Secret.CheckVariables("NOT_SET", "A_FILE"); !errors.Is(err, ErrTooLarge) || !strings.HasPrefix(err.Error(), "A_FILE: read "+path) {
			t.Errorf("%s: %v", path, err)
		}
	}
}
