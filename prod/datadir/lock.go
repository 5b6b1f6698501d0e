package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// lockName is the file under a data directory that its user holds a flock on.
const lockName = "nova.lock"

// ErrLocked is wrapped by Lock's error when another process uses the directory.
var ErrLocked = errors.New("the data directory is in use")

// Lock takes the exclusive lock of a data directory, until Close. The kernel lets go when the process dies, however
// it dies, so a file left behind means nothing.
//
// It locks the directory itself, since somebody may remove the file as stale. It locks the file too, since earlier
// releases know only that, and some network file systems cannot lock a directory.
func Lock(dir string) (*Held, error) {
	folder, err := os.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("open the data directory: %w", err)
	}
	if err := flock(folder); errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, errors.Join(inUse(dir), folder.Close())
	}
	file, err := lockFile(dir)
	if err != nil {
		return nil, errors.Join(err, folder.Close())
	}
	return &Held{lock: file, folders: []*os.File{folder}, closed: make(chan struct{})}, nil
}

func flock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// lockFile writes the process's id into the file, for the error that the next one gets.
func lockFile(dir string) (*os.File, error) {
	name := filepath.Join(dir, lockName)
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open lock file %s: %w", name, err)
	}
	err = flock(f)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		_ = f.Close()
		return nil, inUse(dir)
	}
	if err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("lock %s (the file system must support flock): %w", name, err)
	}
	err = f.Truncate(0)
	if err == nil {
		_, err = f.WriteAt(fmt.Appendf(nil, "%d\n", os.Getpid()), 0)
	}
	if err != nil && !errors.Is(err, syscall.ENOSPC) { // A server makes room once it has the lock.
		_ = f.Close()
		return nil, fmt.Errorf("write lock file %s: %w", name, err)
	}
	return f, nil
}

func inUse(dir string) error {
	holder := "a running process"
	if f, err := os.Open(filepath.Join(dir, lockName)); err == nil {
		var id int
		if _, err := fmt.Fscan(io.LimitReader(f, 64), &id); err == nil {
			holder = fmt.Sprint("the running process ", id)
		}
		_ = f.Close() // It was only read.
	}
	return fmt.Errorf("%w: %s belongs to %s: stop it first, or give another directory (--data)", ErrLocked, dir, holder)
}
