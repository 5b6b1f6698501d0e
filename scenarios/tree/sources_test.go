package tree

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// root is the top of the tree, to which each test changes. If TestMain did that, the go command would not see which
// files the tests read, and would repeat a cached result after they have changed.
const root = "../.."

// sources calls f for every Go file of the module that a build could take.
func sources(t *testing.T, f func(file, pkg string, src []byte)) {
	t.Helper()
	err := filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() {
			if file != "." && (strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || name == "testdata" || name == "bin") {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		src, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		f(filepath.ToSlash(file), path.Dir(filepath.ToSlash(file)), src)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
