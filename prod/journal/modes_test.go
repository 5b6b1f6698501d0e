package journal

import (
	"os"
	"path/filepath"
	"testing"
)

// A journal has the names of streams. Release 0.13 left its segments readable by all.
func TestOnlyItsOwnerReadsAJournal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "journal")
	for range 2 {
		j, err := Open(Config{Dir: dir, MaxBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("the directory: %v, %v", info.Mode(), err)
		}
		files, _ := filepath.Glob(filepath.Join(dir, "*"))
		if len(files) < 2 {
			t.Fatalf("the journal has the files %q", files)
		}
		for _, file := range files {
			if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
				t.Errorf("%s: %v, %v", file, info.Mode(), err)
			}
			if filepath.Ext(file) == ".lock" {
				continue
			}
			if err := os.Chmod(file, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
}
