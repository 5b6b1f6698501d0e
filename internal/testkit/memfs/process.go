package memfs

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"

	"nova/internal/vfs"
)

// Call is a kind of system call.
type Call string

// The kinds of call.
const (
	Read       Call = "read" // and all others that change nothing
	Write      Call = "write"
	Name       Call = "name" // adds or removes one
	RemoveDir  Call = "rmdir"
	SyncFile   Call = "sync of a file"
	SyncFolder Call = "sync of a folder"
	SyncAll    Call = "sync of all"
)

// Process is the vfs.FS of one process. Once that has ended, every call fails and changes nothing.
type Process struct {
	disk   *Disk
	before func(c Call, path string) error
	boot   int
	killed bool
}

var _ vfs.FS = (*Process)(nil)

// Start starts a process. Each of its calls first calls a function, which may wait, and may return an
// error for the call to fail with.
func (d *Disk) Start(before func(c Call, path string) error) *Process {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &Process{disk: d, before: before, boot: d.boots}
}

// Kill ends the process. What it has not synced stays in doubt.
func (p *Process) Kill() {
	p.disk.mu.Lock()
	defer p.disk.mu.Unlock()
	p.killed = true
}

// Ended reports whether the process was killed, or the power cut.
func (p *Process) Ended() bool {
	p.disk.mu.Lock()
	defer p.disk.mu.Unlock()
	return p.ended()
}

func (p *Process) ended() bool { return p.killed || p.boot != p.disk.boots }

// call performs a call that has no effect if it fails.
func (p *Process) call(c Call, name string, do func(*Disk) error) error {
	if err := p.before(c, name); err != nil {
		return &fs.PathError{Op: string(c), Path: name, Err: err}
	}
	return p.locked(c, name, do)
}

func (p *Process) locked(c Call, name string, do func(*Disk) error) error {
	p.disk.mu.Lock()
	defer p.disk.mu.Unlock()
	var err error = syscall.ESRCH
	if !p.ended() {
		err = do(p.disk)
	}
	if err != nil {
		return &fs.PathError{Op: string(c), Path: name, Err: err}
	}
	return nil
}

// add gives a node a name that is free.
func (d *Disk) add(name string, n *node) error {
	folder, err := d.find(path.Dir(name))
	switch {
	case err != nil:
		return err
	case folder.names == nil:
		return syscall.ENOTDIR
	case folder.names[path.Base(name)] != nil:
		return syscall.EEXIST
	case d.free() == 0:
		return syscall.ENOSPC
	}
	d.set(folder, path.Base(name), n)
	return nil
}

// remove removes a name that exists.
func (d *Disk) remove(name string) {
	folder, _ := d.find(path.Dir(name))
	d.set(folder, path.Base(name), nil)
}

// OpenFile implements vfs.FS. Of the flags it knows only os.O_CREATE.
func (p *Process) OpenFile(name string, flag int) (vfs.File, error) {
	f, c := &file{process: p, name: name}, Read
	if flag&os.O_CREATE != 0 {
		c = Name
	}
	err := p.call(c, name, func(d *Disk) (err error) {
		if f.node, err = d.find(name); err != nil && c == Name {
			f.node = &node{modified: time.Now()}
			err = d.add(name, f.node)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// CreateTemp implements vfs.FS.
func (p *Process) CreateTemp(dir string) (vfs.File, error) {
	p.disk.mu.Lock()
	p.disk.serial++
	name := fmt.Sprint(dir, "/", p.disk.serial)
	p.disk.mu.Unlock()
	return p.OpenFile(name, os.O_CREATE)
}

// Stat implements vfs.FS.
func (p *Process) Stat(name string) (info fs.FileInfo, err error) {
	err = p.call(Read, name, func(d *Disk) error {
		n, err := d.find(name)
		if err == nil {
			info = n.info(name)
		}
		return err
	})
	return info, err
}

// Mkdir implements vfs.FS.
func (p *Process) Mkdir(name string) error {
	return p.call(Name, name, func(d *Disk) error { return d.add(name, newFolder()) })
}

// Link implements vfs.FS.
func (p *Process) Link(from, to string) error {
	return p.call(Name, to, func(d *Disk) error {
		n, err := d.find(from)
		if err == nil {
			err = d.add(to, n)
		}
		if err == nil {
			d.tell(to, n.bytes, true)
		}
		return err
	})
}

// Rename implements vfs.FS, for files.
func (p *Process) Rename(from, to string) error {
	return p.call(Name, to, func(d *Disk) error {
		n, err := d.find(from)
		if err != nil {
			return err
		}
		folder, err := d.find(path.Dir(to))
		if err != nil {
			return err
		}
		d.set(folder, path.Base(to), n)
		d.remove(from)
		d.tell(from, "", false)
		d.tell(to, n.bytes, true)
		return nil
	})
}

// Unlink implements vfs.FS.
func (p *Process) Unlink(name string) error {
	return p.call(Name, name, func(d *Disk) error {
		n, err := d.find(name)
		switch {
		case err != nil:
			return err
		case n.names != nil:
			return syscall.EISDIR
		}
		d.remove(name)
		d.tell(name, "", false)
		return nil
	})
}

// Rmdir implements vfs.FS.
func (p *Process) Rmdir(name string) error {
	return p.call(RemoveDir, name, func(d *Disk) error {
		n, err := d.find(name)
		switch {
		case err != nil:
			return err
		case n.names == nil:
			return syscall.ENOTDIR
		case len(n.names) > 0:
			return syscall.ENOTEMPTY
		}
		d.remove(name)
		return nil
	})
}

// Measure implements vfs.FS.
func (p *Process) Measure(dir string) (u vfs.Usage, err error) {
	err = p.call(Read, dir, func(d *Disk) error {
		u = vfs.Usage{Bytes: d.capacity, FreeBytes: d.free()}
		return nil
	})
	return u, err
}

// Boot implements vfs.FS.
func (p *Process) Boot() (id string, since time.Duration) {
	p.disk.mu.Lock()
	defer p.disk.mu.Unlock()
	return fmt.Sprint("boot-", p.disk.boots), time.Since(p.disk.booted)
}
