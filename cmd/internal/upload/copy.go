package upload

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"nova/core"
	"nova/core/format"
	"nova/internal/datadir"
	"nova/prod/dirstore"
	"nova/prod/mirror"
	"nova/prod/s3store"
)

// Order says what Copy copies.
type Order struct {
	From, To s3store.Config
	ToDir    string // unless empty, the target in place of To: a future --data
	Store    string // the name by which the cluster knows its store
	Cluster  string // name or id; may be empty if the source holds only one
	mirror.Options
}

// Copy brings the copy of a cluster's objects up to date.
func Copy(ctx context.Context, o Order) (r mirror.Result, err error) {
	o.From.Log = o.Log
	if o.From.Cluster, err = findCluster(ctx, o.From, o.Store, o.Cluster); err != nil {
		return r, err
	}
	from, err := connectAs(o.From, o.Store)
	if err != nil {
		return r, err
	}
	defer from.Endpoint().Close()
	if o.ToDir != "" {
		lock, err := o.openDir()
		if err != nil {
			return r, err
		}
		defer func() { _ = lock.Close() }() // The process's end frees it as well.
		o.Store = dirstore.Name
	}
	o.To.Cluster, o.To.Log = o.From.Cluster, o.Log
	to, err := connectAs(o.To, o.Store)
	if err != nil {
		return r, err
	}
	defer to.Endpoint().Close()
	if r, err = mirror.Copy(ctx, from, to, o.Options); err == nil && o.SameDisk {
		o.Log.Warn("the copy is on the server's own file system, and would be lost with it: is the other disk mounted?", "to", o.ToDir)
	}
	return r, err
}

func findCluster(ctx context.Context, c s3store.Config, store, which string) (format.Cluster, error) {
	source, err := connectAs(c, store)
	if err != nil {
		return format.Cluster{}, err
	}
	defer source.Endpoint().Close()
	ctx, cancel := context.WithTimeout(ctx, requestWithin)
	defer cancel()
	all, err := source.Clusters(ctx)
	meant := slices.DeleteFunc(slices.Clone(all), func(c format.Cluster) bool { return which != "" && which != c.ID && which != c.Name })
	switch {
	case err != nil:
		return format.Cluster{}, err
	case len(all) == 0:
		return format.Cluster{}, fmt.Errorf("%s holds no cluster: check --data, or --standard-bucket", source.Place())
	case len(meant) != 1:
		return format.Cluster{}, fmt.Errorf("%s holds %v: give --cluster with the id of the one that is meant", source.Place(), all)
	}
	return meant[0], nil
}

// openDir makes and locks the target directory. It never makes its parent, which may be a missing mount.
func (o *Order) openDir() (lock *os.File, err error) {
	dir, err := filepath.Abs(o.ToDir)
	if err != nil {
		return nil, err
	}
	if o.From.Backend != nil {
		_, objects := o.From.Backend.Location()
		if isWithin(dir, filepath.Dir(objects)) {
			return nil, fmt.Errorf("%s is within --data: give a directory on another disk", dir)
		}
		defer func() { o.SameDisk = device(dir) == device(objects) }()
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("make the directory of --to, whose parent must exist: %w", err)
	}
	for _, used := range []string{datadir.EtcdDir(dir), filepath.Join(dir, "s3")} {
		if _, err := os.Lstat(used); err == nil && !isCopyDir(dir) {
			return nil, fmt.Errorf("%s is left as it is, because it is the directory of a server: copy to an empty place", dir)
		}
	}
	if lock, err = datadir.Lock(dir); errors.Is(err, datadir.ErrLocked) {
		return nil, fmt.Errorf("%s is left as it is, because another nova backup copy, or a server, uses it", dir)
	} else if err != nil {
		return nil, err
	}
	if o.To.Backend, err = dirstore.OpenCopy(datadir.ObjectsDir(dir)); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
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
func Finish(ctx context.Context, from *dirstore.Store, to s3store.Config, move string) error {
	source := s3store.Config{Backend: from}
	var err error
	if to.Cluster, err = findCluster(ctx, source, dirstore.Name, ""); err != nil {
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
	if _, err := Copy(ctx, Order{From: source, To: to, Store: dirstore.Name, Options: mirror.Options{Log: to.Log}}); err != nil {
		if Check(ctx, from, withoutCluster(to), move) == nil { // The operator has accepted a loss, and copied again.
			return nil
		}
		return fmt.Errorf("the last nova backup copy has failed: %w", err)
	}
	return mirror.MarkTaken(ctx, bucket, move)
}

func withoutCluster(c s3store.Config) s3store.Config {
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

func connectAs(c s3store.Config, name string) (*s3store.Store, error) {
	endpoint, err := s3store.Connect(c)
	if err != nil {
		return nil, err
	}
	return endpoint.Store(core.Store(name), s3store.Bucket{Name: name})
}
