package dir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"nova/internal/vfs"
)

// system is the vfs.FS of the operating system.
type system struct{}

func (system) Stat(path string) (fs.FileInfo, error) { return os.Stat(path) }
func (system) Mkdir(path string) error               { return os.Mkdir(path, 0o700) }
func (system) Link(from, to string) error            { return os.Link(from, to) }
func (system) Rename(from, to string) error          { return os.Rename(from, to) }
func (system) Unlink(path string) error              { return withPath("unlink", path, syscall.Unlink) }
func (system) Rmdir(path string) error               { return withPath("rmdir", path, syscall.Rmdir) }

// withPath makes a system call, and names the path in its error.
func withPath(op, path string, call func(string) error) error {
	if err := call(path); err != nil {
		return &os.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

func (system) CreateTemp(dir string) (vfs.File, error) { return opened(os.CreateTemp(dir, "")) }

// OpenFile avoids os.OpenFile, which offers each file to the network poller in five more system calls.
func (system) OpenFile(path string, flag int) (vfs.File, error) {
	for {
		fd, err := syscall.Open(path, flag|syscall.O_CLOEXEC, 0o600)
		if err == nil {
			return systemFile{os.NewFile(uintptr(fd), path)}, nil
		}
		if !errors.Is(err, syscall.EINTR) {
			return nil, &fs.PathError{Op: "open", Path: path, Err: err}
		}
	}
}

// Measure also refuses a file system whose syncs, links and locks cannot be relied on.
func (system) Measure(dir string) (vfs.Usage, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return vfs.Usage{}, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	if isNetworked(&stat) {
		return vfs.Usage{}, fmt.Errorf("%s is on a network or FUSE file system, which may lose synced files: use a local disk or a block volume, or give --bucket", dir)
	}
	return vfs.Usage{
		Bytes: int64(stat.Blocks) * blockSize(&stat), FreeBytes: int64(stat.Bavail) * blockSize(&stat),
		Inodes: int64(stat.Files), FreeInodes: int64(stat.Ffree), Volatile: volatility(&stat),
	}, nil
}

var thisBoot = sync.OnceValue(bootID)

// Boot includes the time for which the machine was suspended.
func (system) Boot() (id string, since time.Duration) {
	var t unix.Timespec
	_ = unix.ClockGettime(bootClock, &t) // Every supported kernel has this clock.
	return thisBoot(), time.Duration(t.Nano())
}

// systemFile is the vfs.File of the operating system.
type systemFile struct{ *os.File }

func opened(f *os.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return systemFile{f}, nil
}

func (f systemFile) TryLock() error {
	return os.NewSyscallError("flock", syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
}

// makeFolders is os.MkdirAll.
func makeFolders(in vfs.FS, path string) error {
	if info, err := in.Stat(path); err == nil && info.IsDir() {
		return nil
	}
	if parent := filepath.Dir(path); parent != path {
		if err := makeFolders(in, parent); err != nil {
			return err
		}
	}
	return in.Mkdir(path)
}

// pathsIn returns the paths of all that a folder holds.
func pathsIn(in vfs.FS, folder string) (paths []string, err error) {
	f, err := in.OpenFile(folder, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	entries, err := f.ReadDir(0)
	for _, entry := range entries {
		paths = append(paths, filepath.Join(folder, entry.Name()))
	}
	return paths, errors.Join(err, f.Close())
}
