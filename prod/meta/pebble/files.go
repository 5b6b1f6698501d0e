package pebble

import (
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// files is the file system as Pebble sees it. A failed write ends the process before Pebble learns of it.
// Pebble would lose the cause: if it cannot begin a new log, it panics in a way that nobody can recover from.
type files struct {
	vfs.FS
	db *Database
}

func (d *Database) files() files { return files{d.config.FS, d} }

func (f files) must(err error) {
	if err != nil {
		f.db.exit(classify(err))
	}
}

func (f files) checkFolder() { f.must(f.db.config.CheckFolder()) }

// awaitExit blocks a goroutine that may not go on, because another is ending the process.
func awaitExit() { select {} }

// shortOfFilesFor is how long the store waits for a file descriptor. Clients beyond the server's limit hold theirs
// for three seconds.
const shortOfFilesFor = 30 * time.Second

// patiently repeats a call while the process has no descriptor left, so that a crowd of clients cannot end the server.
func patiently(open func() (vfs.File, error)) (vfs.File, error) {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		f, err := open()
		if lacks := errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE); !lacks || time.Since(began) > shortOfFilesFor {
			return f, err
		}
	}
}

// Open checks the folder afterwards, so that it never returns the table of another store.
func (f files) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	defer f.checkFolder()
	return patiently(func() (vfs.File, error) { return f.FS.Open(name, options...) })
}

// Create syncs the folder before it creates a marker, which is the file that names the current manifest. Pebble
// syncs the folder only after it has created both. A power cut could then keep the marker alone, and the store
// would not open again.
func (f files) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(f.PathBase(name), "marker.") {
		folder, err := f.OpenDir(f.PathDir(name))
		f.must(err)
		f.must(errors.Join(folder.Sync(), folder.Close()))
	}
	if strings.HasSuffix(name, tableSuffix) && !f.db.unlisted.add(name) {
		awaitExit()
	}
	created, err := patiently(func() (vfs.File, error) {
		f.checkFolder()
		return f.FS.Create(name, category)
	})
	f.must(err)
	return file{File: created, of: f, isManifest: strings.HasPrefix(f.PathBase(name), manifestPrefix)}, err
}

// List ends the process if it fails. Pebble lists the folder when its background work has begun already. If Open
// returned that error, the work would meet closed caches, and its panic would hide the remedy.
func (f files) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	f.must(err)
	return names, err
}

func (f files) Remove(name string) error {
	f.checkFolder()
	return f.FS.Remove(name)
}

func (f files) Rename(old, name string) error {
	f.checkFolder()
	err := f.FS.Rename(old, name)
	f.must(err)
	return err
}

func (f files) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f.checkFolder()
	return f.FS.OpenReadWrite(name, category, options...)
}

// ReuseForWrite renames the old log first, so that only the opening is repeated.
func (f files) ReuseForWrite(old, name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f.must(f.Rename(old, name))
	reused, err := patiently(func() (vfs.File, error) { return f.OpenReadWrite(name, category) })
	f.must(err)
	return file{File: reused, of: f}, err
}

func (f files) OpenDir(name string) (vfs.File, error) {
	folder, err := patiently(func() (vfs.File, error) { return f.FS.OpenDir(name) })
	if err != nil {
		return nil, err
	}
	return file{File: folder, of: f}, nil
}

// file is a file that Pebble writes, or a folder that it syncs.
type file struct {
	vfs.File
	of         files
	isManifest bool
}

// Preallocate lets a log go on for a while after another program has filled the disk. It takes nothing of the reserve.
func (f file) Preallocate(offset, length int64) error {
	if disk := f.of.db.Disk(); disk.Bytes > 0 && disk.Room() < length {
		return nil
	}
	return f.File.Preallocate(offset, length)
}

func (f file) Write(p []byte) (int, error) {
	if f.isManifest && !f.of.db.unlisted.mayList() {
		awaitExit()
	}
	n, err := f.File.Write(p)
	return n, f.checked(err)
}

func (f file) Sync() error     { return f.checked(f.File.Sync()) }
func (f file) SyncData() error { return f.checked(f.File.SyncData()) }
func (f file) Close() error    { return f.checked(f.File.Close()) }

func (f file) checked(err error) error {
	f.of.must(err)
	return err
}
