package front

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnUnusableFileIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		var broken error
		path := filepath.Join(t.TempDir(), "file")
		c, err := newChanging(slog.New(slog.NewTextHandler(&log, nil)), func() (bool, error) { return broken == nil, broken }, path)
		if err := errors.Join(err, os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		broken = errors.New("broken")
		for range 3 {
			if time.Sleep(lookAgain); !c.get() || strings.Count(log.String(), "cannot be used") != 1 {
				t.Fatalf("the earlier value holds: %v; the log is:\n%s", c.get(), &log)
			}
		}
	})
}
