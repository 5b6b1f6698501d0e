// Package pebblefs lets Pebble keep its files on a simulated disk, such as that of package memfs.
package pebblefs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"nova/internal/vfs"
)

// FS implements Pebble's file system on Nova's.
type FS struct{ On vfs.FS }

var _ pebblevfs.FS = FS{}

func (s FS) open(name string, flag int) (pebblevfs.File, error) {
	f, err := s.On.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	return &file{File: f}, nil
}

// Create replaces a file that exists, as Pebble's own file system does.
func (s FS) Create(name string, _ pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	if err := s.On.Unlink(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return s.open(name, os.O_RDWR|os.O_CREATE)
}

func (s FS) Open(name string, _ ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	return s.open(name, os.O_RDONLY)
}

func (s FS) OpenReadWrite(name string, _ pebblevfs.DiskWriteCategory, _ ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	return s.open(name, os.O_RDWR|os.O_CREATE)
}

func (s FS) ReuseForWrite(old, name string, _ pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	if err := s.Rename(old, name); err != nil {
		return nil, err
	}
	return s.open(name, os.O_RDWR)
}

func (s FS) RemoveAll(name string) error {
	info, err := s.On.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.IsDir():
		return s.Remove(name)
	}
	names, err := s.List(name)
	for _, below := range names {
		err = errors.Join(err, s.RemoveAll(path.Join(name, below)))
	}
	return errors.Join(err, s.On.Rmdir(name))
}

func (s FS) MkdirAll(dir string, mode os.FileMode) error {
	if _, err := s.On.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := s.MkdirAll(path.Dir(dir), mode); err != nil {
		return err
	}
	return s.On.Mkdir(dir)
}

func (s FS) Lock(name string) (io.Closer, error) {
	f, err := s.On.OpenFile(name, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return nil, err
	}
	return f, f.TryLock()
}

func (s FS) List(dir string) (names []string, _ error) {
	folder, err := s.On.OpenFile(dir, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	entries, err := folder.ReadDir(-1)
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, errors.Join(err, folder.Close())
}

func (s FS) GetDiskUsage(dir string) (pebblevfs.DiskUsage, error) {
	u, err := s.On.Measure(dir)
	return pebblevfs.DiskUsage{TotalBytes: uint64(u.Bytes), AvailBytes: uint64(u.FreeBytes), UsedBytes: uint64(u.Bytes - u.FreeBytes)}, err
}

func (s FS) OpenDir(name string) (pebblevfs.File, error)  { return s.open(name, os.O_RDONLY) }
func (s FS) Stat(name string) (pebblevfs.FileInfo, error) { return withDevice(s.On.Stat(name)) }
func (s FS) Link(old, name string) error                  { return s.On.Link(old, name) }
func (s FS) Rename(old, name string) error                { return s.On.Rename(old, name) }
func (s FS) Remove(name string) error                     { return s.On.Unlink(name) }
func (FS) PathBase(name string) string                    { return path.Base(name) }
func (FS) PathDir(name string) string                     { return path.Dir(name) }
func (FS) PathJoin(parts ...string) string                { return path.Join(parts...) }
func (FS) Unwrap() pebblevfs.FS                           { return nil }

// file adds a position to a vfs.File.
type file struct {
	vfs.File
	position int64
}

func (f *file) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.position)
	f.position += int64(n)
	if n > 0 {
		return n, nil
	}
	return 0, err
}

func (f *file) Write(p []byte) (int, error) {
	n, err := f.WriteAt(p, f.position)
	f.position += int64(n)
	return n, err
}

func (f *file) Stat() (pebblevfs.FileInfo, error)      { return withDevice(f.File.Stat()) }
func (f *file) Preallocate(offset, length int64) error { return f.Allocate(offset + length) }
func (f *file) SyncData() error                        { return f.Sync() }
func (*file) SyncTo(int64) (fullSync bool, _ error)    { return false, nil }
func (*file) Prefetch(_, _ int64) error                { return nil }
func (*file) Fd() uintptr                              { return pebblevfs.InvalidFd }

type fileInfo struct{ fs.FileInfo }

func (fileInfo) DeviceID() pebblevfs.DeviceID { return pebblevfs.DeviceID{} }

func withDevice(info fs.FileInfo, err error) (pebblevfs.FileInfo, error) {
	if err != nil {
		return nil, err
	}
	return fileInfo{info}, nil
}
