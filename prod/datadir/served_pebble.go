package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"nova/core"
	"nova/internal/shipped"
	"nova/prod/meta/pebble"
	"nova/prod/meta/pebble/etcdsocket"
)

// PebbleConfig is what OpenPebble needs beyond the directory; see pebble.Config.
type PebbleConfig struct {
	MemoryBytes, Quota int64
	History            time.Duration
	Socket             url.URL // at which other commands reach the metastore; see MakeSocketDir
}

// OpenPebble opens the directory's metastore, or makes it, or converts it from etcd.
func (s *Served) OpenPebble(ctx context.Context, c PebbleConfig) error {
	data, folder, log := s.config.Dir, PebbleDir(s.config.Dir), s.config.Log
	config := pebble.Config{
		FS: vfs.Default, Dir: folder, CheckFolder: s.held.Check, Create: s.engine == NoEngine,
		MemoryBytes: c.MemoryBytes, History: c.History, Quota: c.Quota, Log: log,
		Exit: func(cause error) { s.config.Exit(explainPebble(data, cause)) },
	}
	if s.engine == WithEtcd {
		if err := Convert(ctx, data, shipped.EtcdPrefix, config); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return PebbleFailed(data, err)
	}
	if err := s.held.Add(folder); err != nil {
		return PebbleFailed(data, err)
	}
	config.Now = core.Ms(time.Now().UnixMilli())
	db, err := pebble.Open(config)
	if err != nil {
		return explainPebble(data, err)
	}
	s.undo = append(s.undo, func() {
		if err := db.Close(); err != nil { // Every write was synced before.
			log.Warn("the metastore was not closed cleanly", "err", err)
		}
	})
	s.Pebble, s.Adopt = db, sync.OnceValue(func() error { return s.adopt(c.Socket) })
	if s.engine != WithEtcd { // A start that is refused leaves such a directory to its earlier release.
		if err := s.Adopt(); err != nil {
			return err
		}
	}
	shared, err := ShareDisk(data, folder)
	if s.Objects == nil || !shared {
		s.MeasureDisk = db.Disk
	}
	return err
}

func (s *Served) adopt(socket url.URL) error {
	data := s.config.Dir
	s.ExitIfLost()
	if s.engine != WithPebble {
		if err := MarkPebble(vfs.Default, data); err != nil {
			return PebbleFailed(data, err)
		}
	}
	if err := RemoveEtcd(vfs.Default, data); err != nil {
		return PebbleFailed(data, err)
	}
	if s.engine == WithEtcd {
		s.config.Log.Info("the metastore is converted to Pebble")
	}
	if err := os.Remove(socket.Path); err != nil && !errors.Is(err, fs.ErrNotExist) { // A killed server leaves it.
		return err
	}
	listener, err := net.Listen("unix", socket.Path)
	if err != nil {
		return fmt.Errorf("open the socket for the operators' commands: %w", err)
	}
	// Closing the socket removes whichever one is at its path.
	s.undo = append(s.undo, etcdsocket.Serve(listener, s.Pebble, shipped.EtcdPrefix).Close, s.ExitIfLost)
	return nil
}

func explainPebble(dir string, cause error) error {
	switch {
	case errors.Is(cause, ErrLost):
		return cause
	case errors.Is(cause, pebble.ErrDamaged):
		return PebbleDamaged(dir, cause)
	case errors.Is(cause, pebble.ErrLaterRelease):
		return fmt.Errorf("%s cannot be opened, because %w: run that release, or follow its manual to go back", PebbleDir(dir), cause)
	}
	return PebbleFailed(dir, cause)
}
