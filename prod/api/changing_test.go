package api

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

func TestAnInvalidTokensFileIsParsedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, log, reads := filepath.Join(t.TempDir(), "tokens"), slog.New(slog.DiscardHandler), 0
		_, line, err := NewToken(Right{Basin: everyBasin, May: []Operation{MayRead}})
		err = errors.Join(err, os.WriteFile(path, line, 0o600))
		c, unread := newChanging(log, func() (tokenFile, error) { reads++; return readTokens(path, log) }, path)
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		readsInAMinute := func(after func() error) int {
			if err := after(); err != nil {
				t.Fatal(err)
			}
			reads = 0
			for range 60 {
				time.Sleep(lookAgain)
				if len(c.get().rights) != 1 {
					t.Fatal("the token is gone")
				}
			}
			return reads
		}
		if n := readsInAMinute(func() error { return os.WriteFile(path, append(line, `{"name": "new",`+"\n"...), 0o600) }); n != 1 {
			t.Errorf("an invalid file is parsed %d times", n)
		}
		if n := readsInAMinute(func() error { return os.Remove(path) }); n != 60 {
			t.Errorf("a file that cannot be read is tried %d times", n)
		}
	})
}

func TestNoRequestWaitsForTheReadOfAFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, contents := filepath.Join(t.TempDir(), "file"), make(chan string, 1)
		contents <- "old"
		c, err := newChanging(slog.New(slog.DiscardHandler), func() (string, error) { return <-contents, nil }, path)
		if err := errors.Join(err, os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		go c.watch(t.Context(), func(error) {})
		time.Sleep(3 * lookAgain)
		during := c.get()
		contents <- "new"
		synctest.Wait()
		if after := c.get(); during != "old" || after != "new" {
			t.Errorf("the value is %q during the read, and %q after it", during, after)
		}
	})
}
