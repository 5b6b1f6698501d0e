package embedded

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"nova/internal/testkit/tier"
)

func TestOnlyItsOwnerReadsAStack(t *testing.T) {
	tier.Processes(t)
	dir := filepath.Join(t.TempDir(), "data")
	s := start(t, Config{Dir: dir, Versioned: true})
	putObject(t, s.S3.Client(), "some/record", "private")
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if info, err := entry.Info(); err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Release 0.13 left the records readable by all.
func TestAStartClosesAnOpenFolderOfRecords(t *testing.T) {
	tier.Processes(t)
	c := Config{Dir: t.TempDir()}
	if err := os.Mkdir(c.s3Dir(), 0o755); err != nil {
		t.Fatal(err)
	}
	start(t, c)
	if info, err := os.Stat(c.s3Dir()); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the folder has the mode %v: %v", info.Mode(), err)
	}
}
