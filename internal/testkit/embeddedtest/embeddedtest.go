// Package embeddedtest gives tests an etcd and an S3 server of their own, in the test's process.
package embeddedtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"go.etcd.io/etcd/server/v3/storage"

	"nova/prod/embedded"
)

// Start starts the stores in a temporary directory, and closes them when the test ends. Without
// buckets it creates nova-standard and nova-express.
func Start(tb testing.TB, buckets ...string) *embedded.Stack {
	tb.Helper()
	return StartWith(tb, embedded.Config{Buckets: buckets})
}

// StartWith is Start with more settings. It overrides Dir and NoFsync.
func StartWith(tb testing.TB, config embedded.Config) *embedded.Stack {
	tb.Helper()
	stack, err := start(tb.Context(), tb.TempDir(), config)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := stack.Close(); err != nil {
			tb.Error(err)
		}
	})
	return stack
}

// Main is Start for a TestMain: it calls run with stores that all tests share, and exits with
// the result.
func Main(run func(*embedded.Stack) int, buckets ...string) {
	code, err := runWith(run, buckets)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func runWith(run func(*embedded.Stack) int, buckets []string) (code int, err error) {
	dir, err := os.MkdirTemp("", "nova-test-")
	if err != nil {
		return 0, err
	}
	stack, err := start(context.Background(), dir, embedded.Config{Buckets: buckets})
	if err == nil {
		code = run(stack)
		err = stack.Close()
	}
	return code, errors.Join(err, os.RemoveAll(dir))
}

func start(ctx context.Context, dir string, config embedded.Config) (*embedded.Stack, error) {
	config.Dir, config.NoFsync = dir, true
	// With a quota etcd does not disarm an alarm that a test has raised.
	config.QuotaBytes = cmp.Or(config.QuotaBytes, storage.DefaultQuotaBytes)
	if len(config.Buckets) == 0 {
		config.Buckets = []string{"nova-standard", "nova-express"}
	}
	return embedded.Start(ctx, config)
}
