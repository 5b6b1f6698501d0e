package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/renameio/v2"

	"nova/internal/wholefile"
)

// ObjectsDir is where a server without a bucket keeps its objects.
func ObjectsDir(dir string) string { return filepath.Join(dir, "objects") }

// Place is where the objects of a directory's cluster are.
type Place int

const (
	Nowhere       Place = iota // the directory is new
	InBucket                   // as they always were
	InDirectory                // in ObjectsDir
	MovedToBucket              // ObjectsDir is stale, if it still exists
)

// The files that mark a Place.
const localMark, movedMark = "objects-began-here", "objects-moved-to-bucket"

// PlaceOfObjects goes by the marks. A directory of an older release has none, nor a copy of ObjectsDir alone.
func PlaceOfObjects(dir string) (Place, error) {
	for _, sign := range []struct {
		path  string
		place Place
	}{
		{filepath.Join(dir, movedMark), MovedToBucket},
		{filepath.Join(dir, localMark), InDirectory},
		{filepath.Join(ObjectsDir(dir), "local"), InDirectory},
	} {
		if _, err := os.Lstat(sign.path); !errors.Is(err, fs.ErrNotExist) {
			return sign.place, err
		}
	}
	if _, err := os.Lstat(EtcdDir(dir)); !errors.Is(err, fs.ErrNotExist) && !isPrepared(dir) {
		return InBucket, err
	}
	return Nowhere, nil
}

// isPrepared reports whether etcd's folder is an empty volume, or a link to one, in a directory that no server has used.
func isPrepared(dir string) bool {
	entries, err := os.ReadDir(EtcdDir(dir))
	isUsed := func(entry fs.DirEntry) bool { return entry.Name() != "lost+found" }
	return err == nil && !IsServed(dir) && !slices.ContainsFunc(entries, isUsed)
}

// searchedFolders bounds the search of CheckNew.
const searchedFolders = 500

// CheckNew refuses an absolute directory that has no cluster yet if it lies in that of another, or holds
// one or its objects, as after a backup was unpacked too deep.
func CheckNew(dir string) error {
	switch other, isAbove := Neighbour(dir); {
	case other == "":
		return nil
	case isAbove:
		return fmt.Errorf("%s lies in the directory of another cluster: give --data %s for that one, or a directory outside it for a new one", dir, other)
	case isData(other):
		return fmt.Errorf("%s is new, but holds the directory of a cluster: give --data %s for that one, or an empty directory for a new one", dir, other)
	default:
		return fmt.Errorf("%s is new, but holds the objects of a cluster: to restore that one, move %s into objects/local of --data and give --restore. For a new one, give an empty directory", dir, other)
	}
}

// Neighbour returns the directory of a cluster or a copy above a new absolute directory. Without one it
// returns such a directory below it, or a folder of objects there, or "".
func Neighbour(dir string) (other string, isAbove bool) {
	if place, _ := PlaceOfObjects(dir); place != Nowhere { // Whoever opens it reports an error.
		return "", false
	}
	for above := dir; above != filepath.Dir(above); {
		if above = filepath.Dir(above); isData(above) {
			return above, true
		}
	}
	for folders, i := []string{dir}, 0; i < len(folders); i++ { // the shallowest first
		if folder := folders[i]; i > 0 && isData(folder) || isFile(filepath.Join(folder, "nova", "cluster")) {
			return folder, false
		}
		entries, _ := os.ReadDir(folders[i]) // One that cannot be read, such as lost+found, shows nothing.
		for _, entry := range entries {
			if entry.IsDir() && len(folders) < searchedFolders {
				folders = append(folders, filepath.Join(folders[i], entry.Name()))
			}
		}
	}
	return "", false
}

// isData reports whether a directory is that of a nova serve, or of a copy.
func isData(dir string) bool {
	exists := func(path ...string) bool { _, err := os.Lstat(filepath.Join(path...)); return err == nil }
	return exists(dir, localMark) || exists(ObjectsDir(dir), "local") || IsServed(dir) && exists(EtcdDir(dir))
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// MarkLocal records that the objects are InDirectory. They must share its file system, so that their
// reserve covers the staging file too.
func MarkLocal(dir string) error {
	if shared, err := ShareDisk(dir, ObjectsDir(dir)); err != nil {
		return err
	} else if !shared {
		return fmt.Errorf("%s is a volume of its own: put the whole of --data on one", ObjectsDir(dir))
	}
	return os.WriteFile(filepath.Join(dir, localMark), nil, 0o600)
}

// MarkMoved records durably that the objects have MovedToBucket.
func MarkMoved(dir, move string) error {
	path := filepath.Join(dir, movedMark)
	if err := renameio.WriteFile(path, []byte(move), 0o600, renameio.WithTempDir(dir)); err != nil {
		return err
	}
	return syncFolders(vfs.Default, path, filepath.Dir(path))
}

// Move returns what MarkMoved was given, or "".
func Move(dir string) (string, error) {
	move, err := wholefile.Settings.Read(filepath.Join(dir, movedMark))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(move), err
}

// HoldsCopy reports whether a directory has objects by nova backup copy that no server has taken.
func HoldsCopy(dir string) bool {
	objects := os.DirFS(filepath.Join(ObjectsDir(dir), "local"))
	has := func(pattern string) bool { found, _ := fs.Glob(objects, "*/nova/copy/"+pattern); return found != nil } // The patterns are valid.
	_, noEtcd := os.Stat(EtcdDir(dir))
	lacksState := noEtcd != nil && has("run/0*") && !has("done/0*")
	return dir != "" && (has("state/0*") || lacksState) && !has("taken")
}
