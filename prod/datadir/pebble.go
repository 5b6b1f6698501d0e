package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Engine is what keeps the metastore of a directory.
type Engine int

const (
	NoEngine   Engine = iota // the directory is new, or its first start has not got as far as MarkPebble
	WithEtcd                 // an earlier release has made the metastore: see Convert
	WithPebble               // its files are in PebbleDir
)

// notice stands where etcd has its database. A release that knows only etcd takes it for a damaged database. So it
// starts no empty metastore beside this one, and advises a restore, which is the way back to that release.
const notice = "This is not a database of etcd. Nova keeps the metastore of this directory in ../../pebble.\n"

// PebbleDir is the folder of Pebble's files. It is in etcd's folder, so that whoever moves that away moves both.
func PebbleDir(dir string) string { return filepath.Join(EtcdDir(dir), "pebble") }

// EtcdFile is etcd's database, or the notice that replaces it.
func EtcdFile(dir string) string { return filepath.Join(EtcdDir(dir), "member", "snap", "db") }

// EngineOf goes by the files. It takes a directory for new only if neither engine has ever served from it.
func EngineOf(in vfs.FS, dir string) (Engine, error) {
	if err := cmp.Or(checkLink(EtcdDir(dir)), checkLink(PebbleDir(dir))); err != nil {
		return NoEngine, err
	}
	_, noLog := in.Stat(filepath.Join(EtcdDir(dir), "member", "wal"))
	_, noPebble := in.Stat(PebbleDir(dir))
	file, noFile := in.Stat(EtcdFile(dir))
	for _, err := range []error{noLog, noPebble, noFile} {
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return NoEngine, unreadable(dir, EtcdDir(dir), err)
		}
	}
	switch {
	case holds(in, EtcdFile(dir), notice):
		return WithPebble, nil
	case noLog == nil:
		return WithEtcd, nil
	case noFile != nil || file.Size() == 0:
		return NoEngine, nil
	case noPebble == nil || file.Size() == int64(len(notice)): // etcd's database is many times as large.
		return WithPebble, nil
	}
	return WithEtcd, nil
}

// holds reports whether a file has a short text, and nothing else.
func holds(in vfs.FS, path, text string) bool {
	f, err := in.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // Nothing was written.
	read, err := io.ReadAll(io.LimitReader(f, int64(len(text))+1))
	return err == nil && string(read) == text
}

// MarkPebble records durably that a directory is WithPebble. Its store must be on the disk already.
func MarkPebble(in vfs.FS, dir string) error {
	path := EtcdFile(dir)
	if err := in.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := cmp.Or(syncFolders(in, PebbleDir(dir), dir), writeSynced(in, path+".new", notice)); err != nil {
		return err
	}
	if err := in.Rename(path+".new", path); err != nil {
		return err
	}
	return syncFolders(in, path, dir)
}

func writeSynced(in vfs.FS, path, text string) error {
	f, err := in.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	return errors.Join(err, f.Sync(), f.Close())
}

// syncFolders syncs each folder above a path, up to top.
func syncFolders(in vfs.FS, path, top string) error {
	for path != top {
		path = filepath.Dir(path)
		folder, err := in.OpenDir(path)
		if err != nil {
			return err
		}
		if err := errors.Join(folder.Sync(), folder.Close()); err != nil {
			return err
		}
	}
	return nil
}

// PebbleDamaged adds the remedy to damage in Pebble's files.
func PebbleDamaged(dir string, cause error) error {
	return fmt.Errorf("%s is damaged (%w): %s", PebbleDir(dir), cause, aboutRestore(dir))
}

// PebbleFailed adds the remedy to an error after which Pebble cannot go on. Pebble reports some causes only as text.
func PebbleFailed(dir string, cause error) error {
	is := func(fault error) bool { return strings.Contains(cause.Error(), fault.Error()) }
	remedy := "check the disk, and start again. If the error stays, " + aboutRestore(dir)
	switch {
	case is(syscall.EAGAIN): // of Pebble's own lock
		return fmt.Errorf("%w: another server has opened %s: stop it first, or give another directory (--data)", ErrLocked, PebbleDir(dir))
	case is(syscall.ENOSPC), is(syscall.EDQUOT):
		remedy = "make room on that disk, and start again. No acknowledged record is lost"
	case is(syscall.EACCES), is(syscall.EPERM), is(syscall.EROFS):
		remedy = "let the server's user write to that folder and its files, and start again"
	case is(syscall.EMFILE), is(syscall.ENFILE):
		remedy = "raise the limit on open files, and start again"
	}
	return fmt.Errorf("the metastore cannot use %s (%w): %s", PebbleDir(dir), cause, remedy)
}
