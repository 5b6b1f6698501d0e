package main

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"nova/internal/tier"
)

// Under nova dev, a stream without a policy that is trimmed whole leaves none of its settled
// objects.
func TestATrimFreesStorage(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	data := t.TempDir()
	_, at := daemonOf(t, []string{"dev", "--data", data, "--listen", "127.0.0.1:0"}, `--server (\S+)`)
	stream := func(stdin string, args ...string) {
		if code, _, errs := nova(t, stdin, slices.Concat([]string{"stream"}, args, []string{"--server", at[0]})...); code != 0 {
			t.Fatal(errs)
		}
	}
	// An object's key has its first record: the trim command itself is record 100.
	await := func(present bool) {
		for deadline := time.Now().Add(3 * time.Minute); ; time.Sleep(200 * time.Millisecond) {
			found := false
			_ = fs.WalkDir(os.DirFS(data), ".", func(path string, d fs.DirEntry, err error) error {
				found = found || err == nil && !d.IsDir() && strings.Contains(path, "/data/nova-default/") && !strings.HasPrefix(d.Name(), "0000000000000064")
				return nil
			})
			if found == present {
				return
			}
			if time.Now().After(deadline) {
				t.Fatalf("a settled object exists: %v", found)
			}
		}
	}
	stream("", "create", "queue")
	stream(strings.Repeat("a record\n", 100), "append", "queue")
	await(true)
	stream("", "trim", "queue", "100")
	await(false)
}
