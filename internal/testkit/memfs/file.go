package memfs

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
)

// file implements vfs.File.
type file struct {
	process *Process
	node    *node
	name    string
	listed  string // the last name that ReadDir has returned
}

func (f *file) Name() string { return f.name }

func (f *file) Close() error {
	return f.process.locked(Read, f.name, func(*Disk) error {
		if f.node.lock == f {
			f.node.lock = nil
		}
		return nil
	})
}

func (f *file) TryLock() error {
	return f.process.call(Read, f.name, func(*Disk) error {
		if holder := f.node.lock; holder != nil && holder != f && !holder.process.ended() {
			return syscall.EWOULDBLOCK
		}
		f.node.lock = f
		return nil
	})
}

func (f *file) Stat() (info fs.FileInfo, err error) {
	err = f.process.call(Read, f.name, func(*Disk) error { info = f.node.info(f.name); return nil })
	return info, err
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	var bytes string
	if err := f.process.call(Read, f.name, func(*Disk) error { bytes = f.node.bytes; return nil }); err != nil {
		return 0, err
	}
	return strings.NewReader(bytes).ReadAt(p, off)
}

func (f *file) ReadDir(n int) (entries []fs.DirEntry, err error) {
	err = f.process.call(Read, f.name, func(*Disk) error {
		for _, name := range slices.Sorted(maps.Keys(f.node.names)) {
			if name > f.listed && (n <= 0 || len(entries) < n) {
				entries, f.listed = append(entries, fs.FileInfoToDirEntry(f.node.names[name].info(name))), name
			}
		}
		return nil
	})
	if err == nil && entries == nil && n > 0 {
		return nil, io.EOF
	}
	return entries, err
}

// WriteAt leaves no holes.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	err := f.process.call(Write, f.name, func(d *Disk) error {
		old, end := f.node.bytes, off+int64(len(p))
		if err := d.grow(f.node, end); err != nil {
			return err
		}
		f.node.bytes, f.node.modified = old[:off]+string(p)+old[min(end, int64(len(old))):], time.Now()
		return nil
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *file) Allocate(size int64) error {
	return f.process.call(Write, f.name, func(d *Disk) error { return d.grow(f.node, size) })
}

// grow gives a file room for so many bytes.
func (d *Disk) grow(n *node, size int64) error {
	more := max(size-n.size(), 0)
	if more > d.free() {
		return syscall.ENOSPC
	}
	if n.allocated = n.size() + more; n.links > 0 {
		d.used += more
	}
	return nil
}

func (f *file) Sync() error {
	if f.node.names != nil {
		return f.sync(SyncFolder, func(*Disk) { f.node.sync() })
	}
	return f.sync(SyncFile, func(*Disk) { f.node.sync() })
}

func (f *file) SyncAll() error { return f.sync(SyncAll, func(d *Disk) { d.root.syncAll() }) }

func (f *file) sync(c Call, do func(*Disk)) error {
	p := f.process
	failure := p.before(c, f.name)
	return p.locked(c, f.name, func(d *Disk) error {
		switch {
		case d.failedIn != nil && d.failedIn != p:
			return syscall.EIO
		case failure == nil:
			do(d)
		case c == SyncFile:
			f.node.dropped = true
		default:
			f.node.dropped, d.failedIn = true, p
		}
		return failure
	})
}

// info implements fs.FileInfo.
type info struct {
	name     string
	mode     fs.FileMode
	modified time.Time
	stat     syscall.Stat_t
}

func (n *node) info(name string) *info {
	i := &info{name: path.Base(name), mode: 0o600, modified: n.modified}
	if n.names != nil {
		i.mode = fs.ModeDir | 0o700
	}
	i.stat.Size, i.stat.Blocks, i.stat.Uid = int64(len(n.bytes)), (n.size()+511)/512, uint32(user)
	setNumber(&i.stat.Nlink, n.links)
	return i
}

var user = os.Geteuid()

// setNumber sets a field whose width depends on the platform.
func setNumber[T uint16 | uint32 | uint64](field *T, n int) { *field = T(n) }

func (i *info) Name() string       { return i.name }
func (i *info) Size() int64        { return i.stat.Size }
func (i *info) Mode() fs.FileMode  { return i.mode }
func (i *info) ModTime() time.Time { return i.modified }
func (i *info) IsDir() bool        { return i.mode.IsDir() }
func (i *info) Sys() any           { return &i.stat }
