package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"nova/internal/wholefile"
)

// devSettingsName is the file with the addresses of a nova dev. After a kill its ports may be another cluster's, so
// the file counts only while its writer holds a lock on it. Each start makes a new file, so a reader that tests this
// lock cannot make a start fail.
const devSettingsName = "dev.json"

// PublishDevSettings lets commands find a nova dev, until it calls withdraw or dies. It must hold the directory's Lock.
func PublishDevSettings(dir string, flags map[string]string) (withdraw func(), err error) {
	path := filepath.Join(dir, devSettingsName)
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	err = errors.Join(syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB), json.NewEncoder(f).Encode(Settings{Kind: "dev", Flags: flags}))
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() { _, _ = os.Remove(path), f.Close() }, nil // A file that stays has no lock.
}

// ReadDevSettings returns the flags that a running nova dev has published. If none runs, the error is fs.ErrNotExist.
func ReadDevSettings(dir string) (map[string]string, error) {
	f, err := os.Open(filepath.Join(dir, devSettingsName))
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // It was only read.
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err == nil {
		return nil, fs.ErrNotExist
	} else if !errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, fmt.Errorf("test the lock of %s: %w", f.Name(), err)
	}
	text, err := wholefile.Settings.ReadOpen(f)
	if err != nil {
		return nil, err
	}
	var s Settings
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("%s is damaged, and nova dev writes it again when it starts: %w", f.Name(), err)
	}
	return s.Flags, nil
}
