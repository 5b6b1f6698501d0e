package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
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

// marks are empty files, which no crash can tear.
var marks = map[Place]string{InDirectory: "objects-began-here", MovedToBucket: "objects-moved-to-bucket"}

// PlaceOfObjects goes by the marks. A directory of an older release has none, nor a copy of ObjectsDir alone.
func PlaceOfObjects(dir string) (Place, error) {
	for _, sign := range []struct {
		path  string
		place Place
	}{
		{filepath.Join(dir, marks[MovedToBucket]), MovedToBucket},
		{filepath.Join(dir, marks[InDirectory]), InDirectory},
		{filepath.Join(ObjectsDir(dir), "local"), InDirectory},
		{EtcdDir(dir), InBucket},
	} {
		if _, err := os.Lstat(sign.path); !errors.Is(err, fs.ErrNotExist) {
			return sign.place, err
		}
	}
	return Nowhere, nil
}

// MarkObjects records durably that the objects are InDirectory, or have MovedToBucket.
func MarkObjects(dir string, p Place) error {
	if err := os.WriteFile(filepath.Join(dir, marks[p]), nil, 0o600); err != nil {
		return err
	}
	folder, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
