package datadir

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
	"nova/internal/remedy"
	"nova/prod/meta"
	"nova/prod/meta/pebble"
	"nova/prod/store/dir"
)

// ServedConfig says which directory a nova serve uses, and for what.
type ServedConfig struct {
	Dir       string // absolute
	HasBucket bool   // otherwise the directory holds the objects too
	Restores  bool   // the server may restore its metastore
	// Exit ends the process at once. An orderly stop would wait for the metastore, and write to the directory.
	Exit  func(cause error)
	Spell remedy.Speller
	Log   *slog.Logger
}

// Served is the directory of a running nova serve. Take locks it, and OpenObjects and OpenPebble follow in that order.
type Served struct {
	// OpenObjects sets these.
	Objects *dir.Store // nil with a bucket
	IsCopy  bool       // see IsCopy
	Receipt string     // see Move

	// OpenPebble sets these.
	Pebble *pebble.Database
	// MeasureDisk measures the disk of the metastore. It is nil if the reserve of Objects covers that disk.
	MeasureDisk func() meta.Disk
	// Adopt makes Pebble the directory's metastore, and opens the socket. A directory that was converted from etcd
	// belongs to its earlier release until then.
	Adopt func() error

	config ServedConfig
	engine Engine // as the start has found it
	held   *Held
	undo   []func()
}

// Take locks a directory, which it makes if need be. It refuses one that a server cannot use.
func Take(c ServedConfig) (*Served, error) {
	if _, err := os.Stat(filepath.Join(c.Dir, "s3")); err == nil {
		return nil, fmt.Errorf("%s is the directory of a nova dev or nova demo: give another --data", c.Dir)
	}
	if recovers := c.HasBucket && c.Restores; !recovers {
		if err := CheckNew(c.Dir); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("make the directory of --data: %w", err)
	}
	held, err := Lock(c.Dir)
	if err != nil {
		return nil, err
	}
	held.OnLoss(c.Exit)
	s := &Served{config: c, held: held}
	s.engine, err = EngineOf(vfs.Default, c.Dir)
	if err == nil {
		err = s.checkDisks()
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// checkDisks refuses a disk that is too small for what the start would make on it. An existing cluster starts on any
// disk, so that its records can be read.
func (s *Served) checkDisks() error {
	nearest := s.config.Dir
	place, _ := PlaceOfObjects(nearest) // OpenObjects reports the error.
	if !s.config.HasBucket && place == Nowhere {
		if err := CheckDisk(nearest, dir.LeastDiskBytes, "Give --data a disk of 2 GiB or more, or give --bucket"); err != nil {
			return err
		}
	}
	if s.engine != NoEngine {
		return nil
	}
	for _, folder := range []string{EtcdDir(s.config.Dir), PebbleDir(s.config.Dir)} {
		if _, err := os.Stat(folder); err == nil {
			nearest = folder
		}
	}
	return CheckDisk(nearest, pebble.LeastDiskBytes, "Give the metastore a larger disk")
}

// ExitIfLost comes before a write by a path in the directory.
func (s *Served) ExitIfLost() {
	if err := s.held.Check(); err != nil {
		s.config.Exit(err)
	}
}

// Close closes what was opened, the last first, and frees the lock.
func (s *Served) Close() {
	for _, undo := range slices.Backward(s.undo) {
		undo()
	}
	_ = s.held.Close() // The process's end frees it as well.
}
