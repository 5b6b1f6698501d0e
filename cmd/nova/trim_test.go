package main

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
)

// Under nova dev, a stream without a policy that is trimmed whole leaves none of its settled
// objects.
func TestATrimFreesStorage(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	data := t.TempDir()
	_, at := daemonOf(t, []string{"dev", "--data", data, "--listen", "127.0.0.1:0"}, `--server (\S+)`)
	u := terminal{T: t}
	// An object's key has its first record: the trim command itself is record 100.
	isSettled := func() (found bool) {
		_ = fs.WalkDir(os.DirFS(data), ".", func(path string, d fs.DirEntry, err error) error {
			found = found || err == nil && !d.IsDir() && strings.Contains(path, "/data/nova-default/") && !strings.HasPrefix(d.Name(), "0000000000000064")
			return nil
		})
		return found
	}
	u.does("", 0, "", "stream create queue --server", at[0])
	u.does(strings.Repeat("a record\n", 100), 0, "", "stream append queue --server", at[0])
	poll.Within(3*time.Minute).Until(t, "a settled object exists", isSettled)
	u.does("", 0, "", "stream trim queue 100 --server", at[0])
	poll.Within(3*time.Minute).Until(t, "no settled object exists", func() bool { return !isSettled() })
}
