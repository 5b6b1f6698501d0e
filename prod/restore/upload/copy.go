package upload

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"nova/core/format"
	"nova/prod/datadir"
	"nova/prod/mirror"
	"nova/prod/store"
	"nova/prod/store/dir"
)

// ToDirectory brings the copy in a directory up to date, which is a future --data.
func ToDirectory(ctx context.Context, from mirror.Source, folder string, o mirror.Options) (mirror.Result, error) {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return mirror.Result{}, err
	}
	existing := folder
	if _, err := os.Stat(folder); err != nil {
		existing = filepath.Dir(folder)
	}
	var served string
	if from.Config.Backend != nil {
		_, objects := from.Config.Backend.Location()
		served, o.SameDisk = filepath.Dir(objects), device(existing) == device(objects)
	}
	volatile, unfit := dir.Volatility(existing)
	o.Volatile = volatile != ""
	var lock *datadir.Held
	defer func() {
		if lock != nil {
			_ = lock.Close() // The process's end frees it as well.
		}
	}()
	place, unreadable := datadir.PlaceOfObjects(folder)
	to := mirror.Target{Place: "directory " + datadir.ObjectsDir(folder), Empty: unreadable == nil && place == datadir.Nowhere}
	to.Open = func(context.Context) (c store.Config, err error) {
		if err := checkDir(folder, served); err != nil {
			return c, err
		}
		if other := otherFile(folder); to.Empty && other != "" {
			o.Log.Warn("--to has other files, which stay as they are: a copy is best kept in a directory of its own", "such_as", other)
		}
		if lock, err = lockDir(folder); err != nil {
			return c, err
		}
		if o.Volatile {
			o.Log.Warn("--to "+volatile+": for a copy that you need, give a directory on a disk", "to", folder)
		} else if unfit != nil {
			o.Log.Warn("no server starts on this file system: to restore the copy, first put its files on a local disk", "err", unfit)
		}
		c.Backend, err = dir.OpenCopy(datadir.ObjectsDir(folder))
		return c, err
	}
	return mirror.Run(ctx, from, to, o)
}

// checkDir refuses a directory that is evidently not meant for a copy. Served is that of the source, or "".
func checkDir(dir, served string) error {
	if served != "" && isWithin(dir, served) {
		return fmt.Errorf("%s is within --data: give a directory on another disk", dir)
	}
	for _, used := range []string{datadir.EtcdDir(dir), filepath.Join(dir, "s3")} {
		if _, err := os.Lstat(used); err == nil && !isCopyDir(dir) {
			return fmt.Errorf("%s is left as it is, because it is the directory of a server: copy to an empty place", dir)
		}
	}
	if other, isAbove := datadir.Neighbour(dir); isAbove {
		return fmt.Errorf("%s lies in %s, which is the directory of a server or a copy: give a directory outside it", dir, other)
	} else if other != "" {
		return fmt.Errorf("%s is new, but holds a server or a copy in %s: give an empty directory, or that of the earlier copy", dir, other)
	}
	return nil
}

// otherFile returns something visible in a directory, or "". A new file system counts as empty.
func otherFile(dir string) string {
	entries, _ := os.ReadDir(dir) // Whoever writes there reports an error.
	for _, entry := range entries {
		if name := entry.Name(); name != "lost+found" && name[0] != '.' {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// lockDir makes and locks a directory. It never makes its parent, which may be a missing mount.
func lockDir(dir string) (*datadir.Held, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("make the directory of --to, whose parent must exist: %w", err)
	}
	lock, err := datadir.Lock(dir)
	if errors.Is(err, datadir.ErrLocked) {
		return nil, fmt.Errorf("%s is left as it is, because another nova backup copy, or a server, uses it", dir)
	}
	return lock, err
}

// isCopyDir reports whether a directory has its own objects, which then show whether it is a copy. A
// start that was refused has left an etcd beside them.
func isCopyDir(dir string) bool {
	place, err := datadir.PlaceOfObjects(dir)
	return err == nil && place == datadir.InDirectory
}

// isWithin reports whether an absolute path is a directory or below it, also through links.
func isWithin(path, dir string) bool {
	outer, err := os.Stat(dir)
	for ; err == nil && path != filepath.Dir(path); path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if info, err := os.Stat(path); err == nil && os.SameFile(info, outer) {
			return true
		}
	}
	return false
}

func device(path string) string {
	var stat syscall.Stat_t
	_ = syscall.Stat(path, &stat) // Whoever uses the path reports the error.
	return fmt.Sprint(stat.Dev)
}

// Finish makes a bucket fit for the move of a stopped server. It copies the rest if the bucket holds
// a copy, and otherwise requires an exact upload. The bucket then gets a receipt with the id of the move.
func Finish(ctx context.Context, from *dir.Store, to store.Config, move string) error {
	source := mirror.Source{Config: store.Config{Backend: from}, Store: dir.Name}
	source.IsStopped = func(context.Context, format.Membership) bool { return true }
	var err error
	if to.Cluster, err = source.Find(ctx); err != nil {
		return Check(ctx, from, withoutCluster(to), move)
	}
	bucket, err := connect(to)
	if err != nil {
		return err
	}
	defer bucket.Endpoint().Close()
	isCopy := false
	if bucket.BelongsTo(ctx, to.Cluster) == nil {
		if isCopy, _, err = mirror.Look(ctx, bucket); err != nil {
			return err
		}
	}
	if !isCopy {
		return Check(ctx, from, withoutCluster(to), move)
	}
	if _, err := bucket.Probe(ctx); err != nil {
		return err
	}
	_, objects := from.Location()
	target := mirror.Target{Place: bucket.Place(), Open: func(context.Context) (store.Config, error) { return to, nil }}
	if _, err := mirror.Run(ctx, source, target, mirror.Options{Flags: "--data " + shellWord(filepath.Dir(objects)), Log: to.Log}); err != nil {
		if errors.Is(err, mirror.ErrLoss) && Check(ctx, from, withoutCluster(to), move) == nil { // The operator has accepted a loss, and copied again.
			return nil
		}
		return fmt.Errorf("the last nova backup copy has failed: %w", err)
	}
	return mirror.MarkTaken(ctx, bucket, move)
}

func withoutCluster(c store.Config) store.Config {
	c.Cluster = format.Cluster{}
	return c
}

// RemoveFiles removes the objects of a directory whose move is recorded.
func RemoveFiles(dir string) error {
	if place, err := datadir.PlaceOfObjects(dir); err != nil || place != datadir.MovedToBucket {
		return errors.Join(err, fmt.Errorf("%s records no move to a bucket", dir))
	}
	return os.RemoveAll(datadir.ObjectsDir(dir))
}
