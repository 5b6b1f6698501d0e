package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"syscall"

	"nova/internal/wholefile"
)

// inUseFile says where etcd's folder was while a server used it. It is in that folder, so that
// every copy has it.
func inUseFile(dir string) string { return filepath.Join(EtcdDir(dir), "nova-in-use") }

// placeOf describes etcd's folder by what a restart, a reboot and a new container leave unchanged.
func placeOf(dir string) (string, error) {
	path, err := filepath.EvalSymlinks(EtcdDir(dir))
	if err != nil {
		return "", err
	}
	var stat syscall.Stat_t
	err = syscall.Stat(path, &stat)
	return fmt.Sprintf("inode %d at %s\n", stat.Ino, path), err
}

// MarkInUse makes copies of an absolute directory recognisable, until unmark is called.
func MarkInUse(dir string) (unmark func(), err error) {
	place, err := placeOf(dir)
	if err == nil {
		err = os.WriteFile(inUseFile(dir), []byte(place), 0o600)
	}
	return func() { _ = os.Remove(inUseFile(dir)) }, err // A mark that stays only slows a copy's start.
}

// IsCopy reports whether an absolute directory was copied or moved while it was in use. A copy of a
// whole disk that is mounted at the same path is not recognised.
func IsCopy(dir string) (bool, error) {
	place, err := placeOf(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	marked, err := wholefile.Settings.Read(inUseFile(dir))
	if !errors.Is(err, fs.ErrNotExist) {
		return len(marked) > 0 && string(marked) != place, err
	}
	// Release 0.4 leaves no mark, but its settings name its socket. The next start replaces them.
	settings, _ := readSettings(dir) // Without settings nothing is known.
	socket := foreignSocket(dir, settings["etcd"])
	if _, err := os.Lstat(socket); err != nil {
		return false, nil
	}
	return true, os.WriteFile(inUseFile(dir), []byte(socket), 0o600)
}

// foreignSocket returns the path in a socket's address, or "" if that is in the directory.
func foreignSocket(dir, address string) string {
	socket, err := url.Parse(address)
	if err != nil {
		return ""
	}
	here, errHere := os.Stat(dir)
	there, errThere := os.Stat(filepath.Dir(filepath.Dir(socket.Path)))
	if errHere == nil && errThere == nil && os.SameFile(here, there) {
		return ""
	}
	return socket.Path
}
