//go:build unix

package positions

import (
	"errors"

	"golang.org/x/sys/unix"
)

// TryLock takes a lock that lasts until the file is closed or the process ends.
func (f systemFile) TryLock() error { return unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) }

// isLocked reports whether TryLock has failed because another holds the lock.
func isLocked(err error) bool { return errors.Is(err, unix.EWOULDBLOCK) }
