package positions

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
)

// Disk is the part of vfs.FS that positions need. Unlike the whole, it builds on every platform.
type Disk interface {
	OpenFile(path string, flag int) (DiskFile, error)
	Rename(from, to string) error
	Unlink(path string) error
}

// DiskFile is the same for vfs.File.
type DiskFile interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Stat() (fs.FileInfo, error)
	Sync() error
	TryLock() error
}

// System is the Disk of the operating system.
type System struct{}

type systemFile struct{ *os.File }

// OpenFile creates files that only their user can read.
func (System) OpenFile(path string, flag int) (DiskFile, error) {
	file, err := os.OpenFile(path, flag, 0o600)
	return systemFile{file}, err
}

// Rename is os.Rename.
func (System) Rename(from, to string) error { return os.Rename(from, to) }

// Unlink is os.Remove.
func (System) Unlink(path string) error { return os.Remove(path) }

// appendSynced returns the first error of any write, so fill need not check them.
func appendSynced(disk Disk, path string, flag int, fill func(*bufio.Writer)) error {
	file, err := disk.OpenFile(path, os.O_WRONLY|flag)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(file, info.Size()), 64<<10)
	fill(w)
	return cmp.Or(w.Flush(), file.Sync(), file.Close())
}

func syncFolder(disk Disk, path string) error {
	folder, err := disk.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	return cmp.Or(folder.Sync(), folder.Close())
}
