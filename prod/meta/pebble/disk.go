package pebble

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/prod/meta"
)

// LeastDiskBytes is the smallest disk of which the rows get a quarter, beside the reserve, the logs and a staging file.
const LeastDiskBytes = 64 << 20

// Pebble needs room after the last append is admitted, and most when rows are deleted. That is the reserve.
const (
	// reserveBytes is for the rows of the requests that are admitted already.
	reserveBytes = 16 << 20
	// reserveMemtables covers five logs, a flush, and a compaction of the first two levels.
	reserveMemtables = 16
	// One part in reserveShare of the files covers a compaction of the later levels, and the markers of deletions.
	reserveShare = 4
	// leastToOpen is more than an opening writes beside its tables.
	leastToOpen = 1 << 20
)

// usage returns the size of the disk and its free bytes, or zeros if the file system does not tell.
func (d *Database) usage() (bytes, free int64) {
	const most = 1 << 60 // Some file systems without a limit report the largest number.
	u, err := d.config.FS.GetDiskUsage(d.config.Dir)
	if err != nil || u.TotalBytes == 0 {
		return 0, 0
	}
	return int64(min(u.TotalBytes, most)), int64(min(u.AvailBytes, most))
}

// Disk measures the disk that holds the store's folder.
func (d *Database) Disk() meta.Disk {
	bytes, free := d.usage()
	if bytes == 0 {
		return meta.Disk{}
	}
	files, _ := d.FileBytes() // The rest of the reserve still counts.
	return meta.Disk{
		Folder: d.config.Dir, Bytes: bytes, FreeBytes: free, FileBytes: files,
		ReserveBytes: reserveBytes + reserveMemtables*d.memtableBytes + files/reserveShare,
	}
}

// FileBytes returns what the store's files take of the disk. A log takes more than its length.
func (d *Database) FileBytes() (bytes int64, err error) {
	in := d.config.FS
	names, err := in.List(d.config.Dir)
	for _, name := range names {
		info, err := in.Stat(in.PathJoin(d.config.Dir, name))
		if err != nil { // A compaction has just removed it.
			continue
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			bytes += stat.Blocks * 512
		} else {
			bytes += info.Size()
		}
	}
	return bytes, err
}

// makeRoom comes before the opening. It fails if the disk is full, since each try would leave some empty files.
func (d *Database) makeRoom() error {
	if d.Disk().Room() >= 0 {
		return nil
	}
	if err := d.removeLeftovers(); err != nil && !d.config.Create {
		d.config.Log.Debug("the metastore's folder cannot be tidied", "err", err) // The opening reports the cause.
	}
	if bytes, free := d.usage(); bytes > 0 && free < leastToOpen {
		return fmt.Errorf("its disk has %d KiB free: %w", free>>10, syscall.ENOSPC)
	}
	return nil
}

// removeLeftovers frees what an earlier process has left: tables that the manifest does not list, and the unused
// ends of logs. Pebble would do that only after it has written the logs' rows into new tables.
func (d *Database) removeLeftovers() (err error) {
	options := d.options()
	options.ReadOnly = true
	store, err := pebble.Open(d.config.Dir, options) // It also takes the folder's lock.
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	levels, err := store.SSTables()
	if err != nil {
		return err
	}
	listed := map[string]bool{}
	for _, level := range levels {
		for _, table := range level {
			listed[table.BackingSSTNum.String()] = true
		}
	}
	in := d.files()
	names, err := in.List(d.config.Dir)
	if err = cmp.Or(err, d.syncManifests(names)); err != nil {
		return err
	}
	for _, name := range names {
		path := in.PathJoin(d.config.Dir, name)
		if number, isTable := strings.CutSuffix(name, tableSuffix); isTable && !listed[number] {
			err = errors.Join(err, in.Remove(path))
		} else if strings.HasSuffix(name, ".log") {
			err = errors.Join(err, freeUnusedEnd(in, path))
		}
	}
	return err
}

// syncManifests keeps a power cut from bringing back an earlier list of tables. A killed process may have left the
// last change unsynced.
func (d *Database) syncManifests(names []string) error {
	in := d.config.FS
	sync := func(f vfs.File, err error) error {
		if err != nil {
			return err
		}
		return errors.Join(f.Sync(), f.Close())
	}
	err := sync(in.OpenDir(d.config.Dir))
	for _, name := range names {
		if strings.HasPrefix(name, manifestPrefix) {
			err = errors.Join(err, sync(in.OpenReadWrite(in.PathJoin(d.config.Dir, name), vfs.WriteCategoryUnspecified)))
		}
	}
	return err
}

// freeUnusedEnd frees the blocks that were allocated beyond the length of a file.
func freeUnusedEnd(in vfs.FS, path string) error {
	f, err := in.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil {
		err = syscall.Ftruncate(int(f.Fd()), info.Size())
	}
	return errors.Join(err, f.Close())
}
