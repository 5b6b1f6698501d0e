package dir

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"nova/internal/vfs"
)

// eachAbandoned visits the temporary files that no writer has locked. A writer that is about to lock
// its file fails, and its request is repeated.
func (s *Store) eachAbandoned(visit func(vfs.File) error) error {
	paths, failed := filesIn(s.fs, s.tmp)
	for _, path := range paths {
		f, err := s.fs.OpenFile(path, os.O_RDONLY)
		if err == nil {
			if f.TryLock() == nil {
				if _, err = s.fs.Stat(path); err == nil { // Otherwise its writer has just finished.
					err = visit(f)
				}
			}
			_ = f.Close() // Nothing was written to it.
		}
		failed = errors.Join(failed, unlessMissing(err))
	}
	return failed
}

// filesIn returns the paths of the regular files in a folder. Anything else is not Nova's: a NAS, for one, puts a
// folder of its own into every folder.
func filesIn(in vfs.FS, folder string) ([]string, error) {
	paths, err := pathsIn(in, folder)
	return slices.DeleteFunc(paths, func(path string) bool {
		info, err := in.Stat(path)
		return err == nil && !info.Mode().IsRegular()
	}), err
}

// Abandoned implements store.Backend.
func (s *Store) Abandoned() (files int, err error) {
	err = s.eachAbandoned(func(vfs.File) error { files++; return nil })
	return files, unlessMissing(err)
}

// sweepTemporary removes the files of killed writers. Such a file may be the second link of an
// object that is not durable yet.
func (o *Owner) sweepTemporary() error {
	return o.eachAbandoned(func(f vfs.File) error {
		if err := o.failOn(f.SyncAll()); err != nil {
			return err
		}
		return o.fs.Unlink(f.Name())
	})
}

// sweepFolders removes the empty folders that crashes, refused writes and commands have left.
func (o *Owner) sweepFolders(ctx context.Context, folder string) error {
	empty := true
	below, err := o.keysIn(folder, func(key string) bool { empty = false; return isFolder(key) })
	if err == nil && empty {
		return o.whileNobodyDeletes(ctx, func() error { o.removeEmpty(filepath.Join(o.root, folder)); return nil })
	}
	for i := 0; i < len(below) && ctx.Err() == nil; i++ {
		err = errors.Join(err, o.sweepFolders(ctx, below[i]))
	}
	return err
}
