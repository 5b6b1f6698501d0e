package cli

import (
	"os"
	"testing"
)

func TestAPathThatNoShellHasProcessedIsRefused(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"~/cluster", "srv/$odd"} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{
		"~/nova", "~ada/nova", "$HOME/nova", "srv/${NAME}/data", "$(STATE)/nova", "`pwd`/data", "%S/nova", "%APPDATA%/nova",
		`"srv/nova"`, "'srv/nova'", "“srv/nova”", " srv/nova", "srv/nova ", "srv/nova # the disk",
	} {
		if CheckPath(path) == nil {
			t.Errorf("%q is accepted", path)
		}
	}
	for _, path := range []string{"", "-", "data", "my data/nova 2", "srv/ada's/data", "data~", "srv/50%/a#1", "srv/5$", "~/cluster", "srv/$odd/new"} {
		if err := CheckPath(path); err != nil {
			t.Errorf("%q: %v", path, err)
		}
	}
}
