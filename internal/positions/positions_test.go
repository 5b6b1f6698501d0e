package positions

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func must[T any](t *testing.T) func(T, error) T {
	return func(v T, err error) T {
		t.Helper()
		check(t, err)
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// saved returns an open file whose snapshot has some positions.
func saved(t *testing.T, streams int) *File {
	f := must[*File](t)(Open(System{}, filepath.Join(t.TempDir(), "positions")))
	f.Cluster = "c"
	for i := range streams {
		f.Put(Position{ID: fmt.Sprint(i), Stream: fmt.Sprint("u/\n", i), Next: 1})
	}
	check(t, f.Save())
	return f
}

func (f *File) content(t *testing.T) []byte { return must[[]byte](t)(os.ReadFile(f.path)) }

// reopen opens another file with some content.
func reopen(t *testing.T, path string, content []byte) (*File, error) {
	check(t, os.WriteFile(path, content, 0o600))
	return Open(System{}, path)
}

func TestASaveWritesWhatHasChanged(t *testing.T) {
	const streams, perSave = 5000, 250
	f := saved(t, streams)
	snapshot, written := len(f.content(t)), 0
	for save := range 2 * streams / perSave {
		before := f.content(t)
		for i := range perSave {
			f.Put(Position{ID: fmt.Sprint(i), Stream: "changed", Next: uint64(2 + save)})
		}
		check(t, f.Save())
		after := f.content(t)
		if written += len(bytes.TrimPrefix(after, before)); len(after) > 5*snapshot/2 {
			t.Fatalf("the file has grown from %d to %d bytes", snapshot, len(after))
		}
	}
	if written > 4*snapshot {
		t.Errorf("changing each position twice has written %d bytes, and a snapshot has %d", written, snapshot)
	}
	check(t, f.Close())
}

// Some file systems leave zeros after a power cut, which that of the seeds never does.
func TestZerosInTheLastSaveOnlyRepeatRecords(t *testing.T) {
	f := saved(t, 2)
	synced, old := len(f.content(t)), maps.Clone(f.all)
	f.Put(Position{ID: "0", Stream: strings.Repeat("\x01", 512), Next: 7})
	f.Remove("1")
	check(t, f.Save())
	for zeros, want := range map[int]map[string]Position{0: f.all, 5: old} {
		content := f.content(t)
		clear(content[synced:][:zeros])
		torn := must[*File](t)(reopen(t, filepath.Join(t.TempDir(), "torn"), content))
		if !maps.Equal(torn.all, want) {
			t.Errorf("with %d zeros the positions are %v, want %v", zeros, torn.all, want)
		}
		check(t, torn.Close())
	}
	check(t, f.Close())
}

func TestOpenRefuses(t *testing.T) {
	f, folder := saved(t, 1), t.TempDir()
	check(t, os.Symlink(f.path, folder+"/link"))
	check(t, os.Mkdir(folder+"/folder", 0o700))
	check(t, os.WriteFile(folder+"/later", encode(header{Version: version + 1}), 0o600))
	for path, remedy := range map[string]string{
		f.path: "stop it", folder + "/link": "stop it", folder + "/folder": "name a regular file",
		folder + "/missing/positions": "a folder that exists", folder + "/later": "use that release",
	} {
		if _, err := Open(System{}, path); err == nil || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%s: %v, want %q", path, err, remedy)
		}
	}
	check(t, f.Close())
	check(t, must[*File](t)(Open(System{}, f.path)).Close())
}

// mountedFile is a disk on which the file of positions is a mount point.
type mountedFile struct{ System }

func (mountedFile) Rename(string, string) error { return syscall.EBUSY }

func TestOpenRefusesAFileThatCannotBeReplaced(t *testing.T) {
	f := saved(t, 1)
	check(t, f.Close())
	for _, content := range [][]byte{f.content(t), nil} {
		check(t, os.WriteFile(f.path, content, 0o600))
		if _, err := Open(mountedFile{}, f.path); err == nil || !strings.Contains(err.Error(), "mount the folder") {
			t.Errorf("with %q: %v", content, err)
		}
		if after := f.content(t); !bytes.Equal(after, content) {
			t.Errorf("the refusal has changed %q to %q", content, after)
		}
	}
}
