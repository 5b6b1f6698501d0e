package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"syscall"
	"time"
)

// ErrLost is wrapped by the error of Held.Check.
var ErrLost = errors.New("is gone or was replaced")

// checkEvery is how often OnLoss compares the folders.
const checkEvery = 250 * time.Millisecond

// Held is a locked data directory. It keeps its folders open, to notice when their paths lead elsewhere.
type Held struct {
	lock   *os.File
	closed chan struct{}

	mu      sync.Mutex
	folders []*os.File // the directory first
}

// Add has Check compare a folder of the directory too. It may be a link, or a volume of its own.
func (h *Held) Add(path string) error {
	folder, err := os.Open(path)
	if err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.folders = append(h.folders, folder)
	return nil
}

// Check fails if a path no longer leads to the folder that was opened there. Whatever the process then wrote by that
// path could land among another cluster's files.
func (h *Held) Check() error {
	h.mu.Lock()
	folders := h.folders
	h.mu.Unlock()
	for _, folder := range folders {
		if isLost(folder) {
			return fmt.Errorf("%s %w since the server opened it, for example by a volume that was mounted late: "+
				"start again once that path leads to the cluster's files", folder.Name(), ErrLost)
		}
	}
	return nil
}

// isLost is false if that cannot be told, as after a change of permissions.
func isLost(folder *os.File) bool {
	opened, err := folder.Stat()
	if err != nil {
		return errors.Is(err, syscall.ESTALE) // Another machine has removed it.
	}
	found, err := os.Stat(folder.Name())
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	}
	return !os.SameFile(opened, found)
}

// OnLoss calls a function once, in a goroutine of its own, if Check fails before Close.
func (h *Held) OnLoss(lost func(error)) {
	go func() {
		for tick := time.Tick(checkEvery); ; {
			select {
			case <-h.closed:
				return
			case <-tick:
			}
			if err := h.Check(); err != nil {
				lost(err)
				return
			}
		}
	}()
}

// Close gives up the directory.
func (h *Held) Close() (err error) {
	close(h.closed)
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, folder := range h.folders {
		err = errors.Join(err, folder.Close())
	}
	return errors.Join(err, h.lock.Close())
}
