package dir

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"nova/internal/vfs"
	"nova/prod/store"
)

const (
	// ballastStep is what the ballast has above the minimum, for rewrites, and the unit by which it grows.
	ballastStep   = 64 << 20
	ballastInodes = 1024
)

// ballast is a folder of one large and many empty files. It holds the room that deleting streams
// needs after another program has filled the disk.
type ballast struct {
	fs    vfs.FS
	dir   string
	bytes int64 // that this process has made sure of
}

// adjust releases the ballast of a full disk, and renews it once that refuses no append.
func (b *ballast) adjust(disk store.Disk, minFree int64) (released bool, err error) {
	if disk.Lacks(minFree+ballastStep/4, minFreeInodes) {
		if _, err := b.fs.Stat(b.dir); err != nil {
			return false, unlessMissing(err)
		}
		b.bytes = 0
		return b.release()
	}
	want := (minFree/ballastStep + 2) * ballastStep
	if b.bytes >= want || disk.Lacks(disk.ReserveBytes+2*want, disk.ReserveInodes+2*ballastInodes) {
		return false, nil
	}
	b.bytes = want // A failure is not repeated at every sample.
	return false, b.fill()
}

func (b *ballast) release() (released bool, _ error) {
	paths, err := filesIn(b.fs, b.dir)
	for _, path := range paths {
		err = cmp.Or(err, b.fs.Unlink(path))
	}
	isGone := b.fs.Rmdir(b.dir) == nil // A foreign folder keeps it.
	return isGone || len(paths) > 0, err
}

func (b *ballast) fill() error {
	err := makeFolders(b.fs, b.dir)
	for i := 0; i < ballastInodes && err == nil; i++ {
		err = b.withFile(strconv.Itoa(i), func(vfs.File) error { return nil })
	}
	if err != nil {
		return err
	}
	return b.withFile("bytes", b.occupy)
}

// withFile makes a file unless it exists, and calls write with it.
func (b *ballast) withFile(name string, write func(vfs.File) error) error {
	f, err := b.fs.OpenFile(filepath.Join(b.dir, name), os.O_WRONLY|os.O_CREATE)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// occupy gives the file its blocks. ZFS answers an allocation with a sparse file.
func (b *ballast) occupy(f vfs.File) error {
	before, err := f.Stat()
	if err != nil {
		return err
	}
	if err := f.Allocate(b.bytes); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	if after, err := f.Stat(); err != nil || allocated(after) >= b.bytes {
		return err
	}
	from := min(before.Size(), allocated(before), b.bytes)
	_, err = io.CopyN(io.NewOffsetWriter(f, from), rand.Reader, b.bytes-from) // Zeros might be compressed.
	return err
}

func allocated(info os.FileInfo) int64 { return statOf(info).Blocks * 512 }
