package servercmd

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/url"
	"os"

	"nova/cmd/internal/defaults"
	"nova/internal/datadir"
	"nova/internal/pebblemeta"
	"nova/internal/pebblemeta/etcdsocket"
	"nova/internal/shipped"
	"nova/prod/daemon"
)

// pebbleShare is the part of --memory-mib for Pebble's cache and memtables: one in so many.
const pebbleShare = 10

// startPebble opens the directory's metastore, or makes it, and serves it to other commands.
func (d *directory) startPebble(socket url.URL, log *slog.Logger, undo *cleanup) error {
	s := d.server
	d.chooseQuota()
	folder := datadir.PebbleDir(s.dir)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return datadir.PebbleFailed(s.dir, err)
	}
	if err := d.held.Add(folder); err != nil {
		return datadir.PebbleFailed(s.dir, err)
	}
	db, err := pebblemeta.Open(pebblemeta.Config{
		Dir: folder, CheckFolder: d.held.Check, Create: d.engine == datadir.NoEngine,
		MemoryBytes: s.memory.mib << 20 / pebbleShare, History: s.history, Quota: d.Quota(),
		Now: daemon.WallClock(), Log: log,
		Exit: func(cause error) { exitAtOnce(log, explainPebble(s.dir, cause)) },
	})
	if err != nil {
		return explainPebble(s.dir, err)
	}
	undo.add(func() {
		if err := db.Close(); err != nil { // Every write was synced before.
			log.Warn("the metastore was not closed cleanly", "err", err)
		}
	})
	if d.engine == datadir.NoEngine {
		if err := datadir.MarkPebble(s.dir); err != nil {
			return datadir.PebbleFailed(s.dir, err)
		}
	}
	if err := os.Remove(socket.Path); err != nil && !errors.Is(err, fs.ErrNotExist) { // A killed server leaves it.
		return err
	}
	listener, err := net.Listen("unix", socket.Path)
	if err != nil {
		return fmt.Errorf("open the socket for the operators' commands: %w", err)
	}
	undo.add(etcdsocket.Serve(listener, db, defaults.Prefix).Close)
	// Closing the socket removes whichever one is at its path.
	undo.add(func() { d.exitIfLost(log) })
	d.pebble, d.Etcd, d.Prefix = db, []string{socket.String()}, defaults.Prefix // The console uses the socket.
	return d.followDisk(folder, db.Disk)
}

// chooseQuota gives --etcd-quota-mib its default.
func (d *directory) chooseQuota() {
	if !d.server.shared.Changed("etcd-quota-mib") {
		d.QuotaMiB = shipped.PebbleQuota >> 20
	}
}

func explainPebble(dir string, cause error) error {
	switch {
	case errors.Is(cause, datadir.ErrLost):
		return cause
	case errors.Is(cause, pebblemeta.ErrDamaged):
		return datadir.PebbleDamaged(dir, cause)
	case errors.Is(cause, pebblemeta.ErrLaterRelease):
		return fmt.Errorf("%s cannot be opened, because %w: run that release, or follow its manual to go back", datadir.PebbleDir(dir), cause)
	}
	return datadir.PebbleFailed(dir, cause)
}
