package servercmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/url"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/internal/shipped"
	"nova/prod/cluster"
	"nova/prod/datadir"
	"nova/prod/meta/pebble"
	"nova/prod/meta/pebble/etcdsocket"
)

// pebbleShare is the part of --memory-mib for Pebble's cache and memtables: one in so many.
const pebbleShare = 10

// startPebble opens the directory's metastore, or makes it, or converts it from etcd.
func (d *directory) startPebble(ctx context.Context, socket url.URL, log *slog.Logger, undo *cleanup) error {
	s, folder := d.server, datadir.PebbleDir(d.server.dir)
	config := pebble.Config{
		FS: vfs.Default, Dir: folder, CheckFolder: d.held.Check, Create: d.engine == datadir.NoEngine,
		MemoryBytes: s.memory.mib << 20 / pebbleShare, History: s.history, Quota: d.Quota(), Log: log,
		Exit: func(cause error) { exitAtOnce(log, explainPebble(s.dir, cause)) },
	}
	if d.engine == datadir.WithEtcd {
		if err := datadir.Convert(ctx, s.dir, shipped.EtcdPrefix, config); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return datadir.PebbleFailed(s.dir, err)
	}
	if err := d.held.Add(folder); err != nil {
		return datadir.PebbleFailed(s.dir, err)
	}
	config.Now = cluster.WallClock()
	db, err := pebble.Open(config)
	if err != nil {
		return explainPebble(s.dir, err)
	}
	undo.add(func() {
		if err := db.Close(); err != nil { // Every write was synced before.
			log.Warn("the metastore was not closed cleanly", "err", err)
		}
	})
	d.pebble, d.Etcd, d.Prefix = db, []string{socket.String()}, shipped.EtcdPrefix // The console uses the socket.
	d.adopt = sync.OnceValue(func() error { return d.adoptPebble(socket, log, undo) })
	if d.engine != datadir.WithEtcd { // A start that is refused leaves such a directory to its earlier release.
		if err := d.adopt(); err != nil {
			return err
		}
	}
	return d.followDisk(folder, db.Disk)
}

// adoptPebble makes the open store the directory's metastore, and serves it to other commands.
func (d *directory) adoptPebble(socket url.URL, log *slog.Logger, undo *cleanup) error {
	dir := d.server.dir
	d.exitIfLost(log)
	if d.engine != datadir.WithPebble {
		if err := datadir.MarkPebble(vfs.Default, dir); err != nil {
			return datadir.PebbleFailed(dir, err)
		}
	}
	if err := datadir.RemoveEtcd(vfs.Default, dir); err != nil {
		return datadir.PebbleFailed(dir, err)
	}
	if d.engine == datadir.WithEtcd {
		log.Info("the metastore is converted to Pebble")
	}
	if err := os.Remove(socket.Path); err != nil && !errors.Is(err, fs.ErrNotExist) { // A killed server leaves it.
		return err
	}
	listener, err := net.Listen("unix", socket.Path)
	if err != nil {
		return fmt.Errorf("open the socket for the operators' commands: %w", err)
	}
	undo.add(etcdsocket.Serve(listener, d.pebble, shipped.EtcdPrefix).Close)
	// Closing the socket removes whichever one is at its path.
	undo.add(func() { d.exitIfLost(log) })
	return nil
}

func explainPebble(dir string, cause error) error {
	switch {
	case errors.Is(cause, datadir.ErrLost):
		return cause
	case errors.Is(cause, pebble.ErrDamaged):
		return datadir.PebbleDamaged(dir, cause)
	case errors.Is(cause, pebble.ErrLaterRelease):
		return fmt.Errorf("%s cannot be opened, because %w: run that release, or follow its manual to go back", datadir.PebbleDir(dir), cause)
	}
	return datadir.PebbleFailed(dir, cause)
}
