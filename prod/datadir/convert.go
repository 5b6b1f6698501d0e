package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/time/rate"

	"nova/core"
	"nova/prod/meta/pebble"
)

// A directory WithEtcd is converted in three steps:
//
//  1. Convert copies etcd's rows into PebbleDir, and compares them. The directory is still WithEtcd, so after a crash
//     the next start begins again, and an earlier release still starts.
//  2. MarkPebble replaces etcd's database by the notice. Its rename is the commit.
//  3. RemoveEtcd deletes etcd's log, at this start or a later one.

// progressEvery is how often a conversion logs how far it has come.
const progressEvery = 2 * time.Second

// Convert is the first step. The keys of the cluster begin with prefix. It runs etcd's server, because etcd's log may
// have transactions that its database lacks.
func Convert(ctx context.Context, dir, prefix string, to pebble.Config) error {
	if err := removeFiles(to.FS, to.Dir); err != nil {
		return PebbleFailed(dir, err)
	}
	if err := checkRoom(to.FS, EtcdDir(dir), EtcdDiskReserve); err != nil {
		return err
	}
	to.Log.Warn("an earlier release has kept the metastore in etcd: converting it to Pebble", "dir", dir)
	e, err := launch(ctx, EtcdConfig{Dir: dir, Log: to.Log})
	if err != nil {
		return err
	}
	defer e.Close()
	rows, err := e.snapshot(ctx, prefix)
	if err != nil {
		return err
	}
	return copyRows(dir, rows, to)
}

// copyRows fills an empty PebbleDir, unless its disk lacks the room.
func copyRows(dir string, from pebble.Source, to pebble.Config) error {
	p := &progress{Source: from, log: to.Log}
	var bytes int64
	err := from.Each(func(row core.Row, _ core.Ms) error {
		p.rows, bytes = p.rows+1, bytes+int64(len(row.Key)+len(row.Val))
		return nil
	})
	if err != nil {
		return err
	}
	folder := to.Dir
	if _, err := to.FS.Stat(folder); err != nil {
		folder = EtcdDir(dir)
	}
	if err := checkRoom(to.FS, folder, bytes+pebble.LeastDiskBytes); err != nil {
		return err
	}
	if err := pebble.Import(to, p); err != nil {
		return fmt.Errorf("convert the metastore in %s, which is unchanged: %w", EtcdDir(dir), err)
	}
	return nil
}

func checkRoom(in vfs.FS, folder string, need int64) error {
	if disk, err := in.GetDiskUsage(folder); err == nil && disk.TotalBytes > 0 && disk.AvailBytes < uint64(need) {
		return fmt.Errorf("the conversion of the metastore from etcd to Pebble needs %d MiB on the disk of %s, which has %d MiB free: "+
			"make room, and start again. Nothing was changed, so the earlier release still starts", need>>20+1, folder, disk.AvailBytes>>20)
	}
	return nil
}

// progress logs how far a source has been read.
type progress struct {
	pebble.Source
	rows int64
	log  *slog.Logger
}

func (p *progress) Each(visit func(core.Row, core.Ms) error) error {
	var done int64
	now := rate.Sometimes{Interval: progressEvery}
	return p.Source.Each(func(row core.Row, lease core.Ms) error {
		now.Do(func() { p.log.Info("converting the metastore", "rows", done, "of", p.rows) })
		done++
		return visit(row, lease)
	})
}

// RemoveEtcd deletes what etcd has left in a directory that is WithPebble.
func RemoveEtcd(in vfs.FS, dir string) error {
	log := filepath.Join(EtcdDir(dir), "member", "wal")
	if _, err := in.Stat(log); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	// A killed process may have left the commit unsynced, and a power cut would then bring back a database without its log.
	if err := syncFolders(in, EtcdFile(dir), dir); err != nil {
		return err
	}
	return in.RemoveAll(log)
}

// removeFiles empties a folder, which may be a link to another disk.
func removeFiles(in vfs.FS, folder string) error {
	names, err := in.List(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if name != "lost+found" {
			err = errors.Join(err, in.RemoveAll(filepath.Join(folder, name)))
		}
	}
	return err
}
