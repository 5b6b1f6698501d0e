package dirstore

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"nova/prod/s3store"
)

const (
	// ballastStep is what the ballast has above the minimum, for rewrites, and the unit by which it grows.
	ballastStep   = 64 << 20
	ballastInodes = 1024
)

// ballast is a folder of one large and many empty files. It holds the room that deleting streams
// needs after another program has filled the disk.
type ballast struct {
	allocate func(f *os.File, size int64) error

	dir   string
	bytes int64 // that this process has made sure of
}

// adjust releases the ballast of a full disk, and renews it once that refuses no append.
func (b *ballast) adjust(disk s3store.Disk, minFree int64) (released bool, err error) {
	if disk.Lacks(minFree+ballastStep/4, minFreeInodes) {
		if _, err := os.Stat(b.dir); err != nil {
			return false, unlessMissing(err)
		}
		b.bytes = 0
		return true, os.RemoveAll(b.dir)
	}
	want := (minFree/ballastStep + 2) * ballastStep
	if b.bytes >= want || disk.Lacks(disk.ReserveBytes+2*want, disk.ReserveInodes+2*ballastInodes) {
		return false, nil
	}
	b.bytes = want // A failure is not repeated at every sample.
	return false, b.fill()
}

func (b *ballast) fill() error {
	err := os.MkdirAll(b.dir, 0o700)
	for i := 0; i < ballastInodes && err == nil; i++ {
		err = os.WriteFile(filepath.Join(b.dir, strconv.Itoa(i)), nil, 0o600)
	}
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(b.dir, "bytes"), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(b.occupy(f), f.Close())
}

// occupy gives the file its blocks. ZFS answers an allocation with a sparse file.
func (b *ballast) occupy(f *os.File) error {
	before, err := f.Stat()
	if err != nil {
		return err
	}
	if err := b.allocate(f, b.bytes); err != nil && !errors.Is(err, errors.ErrUnsupported) {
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
