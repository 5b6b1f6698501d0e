// Package vfs is what prod/store/dir needs of its machine. In production that is the operating system,
// and in seeds package memfs. A worker's positions use a part of it.
package vfs

import (
	"io"
	"io/fs"
	"time"
)

// FS is a file system with hard links. Methods with the name of a system call, or of a function of
// package os, work and fail like it. Only their user may use new files and folders.
type FS interface {
	OpenFile(path string, flag int) (File, error)
	CreateTemp(dir string) (File, error)
	// Stat returns an info whose Sys is a *syscall.Stat_t, as File.Stat does.
	Stat(path string) (fs.FileInfo, error)
	Mkdir(path string) error
	Link(from, to string) error
	Rename(from, to string) error
	Unlink(path string) error
	Rmdir(path string) error
	// Measure returns how full the disk of a folder is.
	Measure(dir string) (Usage, error)
	// Boot returns the time since the machine's boot, and an id that differs after the next; "": unknown.
	Boot() (id string, since time.Duration)
}

// File is an open file or folder.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Stat() (fs.FileInfo, error)
	Name() string
	ReadDir(n int) ([]fs.DirEntry, error)
	// Sync makes the bytes of a file durable, or the names in a folder.
	Sync() error
	// SyncAll does that for the whole file system.
	SyncAll() error
	// TryLock takes an exclusive lock, which lasts until the file is closed or the process ends.
	TryLock() error
	// Allocate gives the file blocks up to a size.
	Allocate(size int64) error
}

// Usage is the size of a disk, and its room.
type Usage struct {
	Bytes, FreeBytes   int64
	Inodes, FreeInodes int64  // 0: there is no limit
	Volatile           string // why the disk may lose synced files; "": it does not
}
