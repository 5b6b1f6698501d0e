package dir

import (
	"errors"

	"golang.org/x/sys/unix"

	"nova/core"
)

const bootClock = unix.CLOCK_MONOTONIC

// bootID is "" if it is not known.
func bootID() string {
	id, _ := unix.Sysctl("kern.bootsessionuuid")
	return id
}

func isSynchronised(core.Ms) bool { return false }

func volatility(*unix.Statfs_t) string { return "" }

// SyncAll ends with the sync of a file, which empties the drive's cache.
func (f systemFile) SyncAll() error { return errors.Join(unix.Sync(), f.Sync()) }

func (systemFile) Allocate(int64) error { return errors.ErrUnsupported }

func blockSize(disk *unix.Statfs_t) int64 { return int64(disk.Bsize) }

func isNetworked(disk *unix.Statfs_t) bool { return disk.Flags&unix.MNT_LOCAL == 0 }
