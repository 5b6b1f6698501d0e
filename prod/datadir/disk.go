package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// DiskBytes returns the size of the disk of a folder, and the space that is left. Both are 0 if it reports no size.
func DiskBytes(dir string) (bytes, free int64, err error) {
	const most = 1 << 60 // Some file systems without a limit report the largest number.
	disk, err := vfs.Default.GetDiskUsage(dir)
	return int64(min(disk.TotalBytes, most)), int64(min(disk.AvailBytes, most)), err
}

// FreeBytes returns the space that is left on the disk of a folder.
func FreeBytes(dir string) (int64, error) {
	bytes, free, err := DiskBytes(dir)
	if err == nil && bytes == 0 {
		err = fmt.Errorf("the file system of %s reports no size", dir)
	}
	return free, err
}

// CheckDisk refuses a folder that is yet to be filled, if its disk is too small however much of it is free.
func CheckDisk(dir string, leastBytes int64, advice string) error {
	if bytes, _, err := DiskBytes(dir); err == nil && bytes > 0 && bytes < leastBytes {
		return fmt.Errorf("the disk of %s is too small: it has %d MiB, and a server needs at least %d MiB there. %s", dir, bytes>>20, leastBytes>>20, advice)
	}
	return nil
}

// ShareDisk reports whether two folders are on one file system.
func ShareDisk(a, b string) (bool, error) {
	var ofA, ofB syscall.Stat_t
	err := errors.Join(syscall.Stat(a, &ofA), syscall.Stat(b, &ofB))
	return ofA.Dev == ofB.Dev, err
}

// checkLink refuses a link without a target, which would otherwise pass for a folder that is yet to be made.
func checkLink(path string) error {
	target, notLink := os.Readlink(path)
	if _, err := os.Stat(path); notLink == nil && errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is a link to %s, which does not exist: mount its volume, or for a new cluster make that folder", path, target)
	}
	return nil
}
