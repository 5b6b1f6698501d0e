package dir

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"nova/core"
)

const bootClock = unix.CLOCK_BOOTTIME

// bootID is "" if it is not known.
func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
}

// isSynchronised asks the kernel, which forgets the word of a time service when the clock is set.
// It goes by the maximum error: chrony without rtcsync reports that, and leaves the status unsynchronised.
func isSynchronised(now core.Ms) bool {
	const unknownError = 16_000_000 // microseconds
	var t unix.Timex
	_, err := unix.Adjtimex(&t)
	seconds, _ := t.Time.Unix()
	return err == nil && t.Maxerror < unknownError && max(now/1000-core.Ms(seconds), core.Ms(seconds)-now/1000) <= 1
}

func (f systemFile) SyncAll() error { return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd()))) }

func (f systemFile) Allocate(size int64) error { return unix.Fallocate(int(f.Fd()), 0, 0, size) }

func blockSize(disk *unix.Statfs_t) int64 { return disk.Frsize }

// volatility says why a file system may lose synced files, or returns "".
func volatility(disk *unix.Statfs_t) string {
	switch uint32(disk.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return "is in memory, so a reboot loses every record"
	case unix.OVERLAYFS_SUPER_MAGIC:
		return "is on an overlay, which goes with its container, and ignores syncs if it is mounted volatile"
	}
	return ""
}

func isNetworked(disk *unix.Statfs_t) bool {
	switch uint32(disk.Type) {
	case unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC,
		unix.CEPH_SUPER_MAGIC, unix.AFS_SUPER_MAGIC, unix.V9FS_MAGIC, unix.FUSE_SUPER_MAGIC:
		return true
	}
	return false
}
