package pebble

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs/atomicfs"

	"nova/internal/sizes"
)

const (
	// fileFormat tells damage within the last log from its torn end, except in that log's last 32 KiB. Damage there
	// passes for a torn end, and only the comparison with the objects shows what is missing.
	// Pebble cannot lower a directory's format, so raising this one would keep earlier releases from opening it.
	fileFormat = pebble.FormatTableFormatV6
	// A memtable gets one part in memtableShare of the memory, up to mostMemtable. A start reads as much of the log.
	memtableShare, mostMemtable = 8, 64 << 20
	// It also gets at most one part in diskShare of the disk, down to leastMemtable, since logs and tables follow it.
	diskShare, leastMemtable = 128, 256 << 10
	// The first level has baseMemtables, up to Pebble's default. One compaction may write all of it again.
	baseMemtables, mostBase = 5, 64 << 20
	// openFiles fits beside the clients' connections under a limit of 1,024 descriptors.
	openFiles = 100
	// A table of the first level has one part in tableShare of a memtable, and each further level doubles that. So a
	// few dozen tables hold the rows of the whole quota.
	tableShare = 2
	// manifestBytes bounds the list of changes to the tables, which a start reads.
	manifestBytes = 4 << 20
	// filterBits for each key let 99 of 100 lookups of an absent row skip a table. Most puts are of new rows.
	filterBits = 10
)

func (d *Database) chooseMemtable() int64 {
	bytes := min(d.config.MemoryBytes/memtableShare, mostMemtable)
	if disk, _ := d.usage(); disk > 0 {
		bytes = min(bytes, max(disk/diskShare, leastMemtable))
	}
	return bytes
}

func (d *Database) options() *pebble.Options {
	c := &d.config
	o := &pebble.Options{
		FS: d.files(), ErrorIfNotExists: !c.Create, FormatMajorVersion: fileFormat,
		CacheSize:    sizes.Limit(c.MemoryBytes, 1), // Without a cache, a seed's failing disk meets every kind of read.
		MemTableSize: uint64(d.memtableBytes), LBaseMaxBytes: min(baseMemtables*d.memtableBytes, mostBase),
		MaxOpenFiles: openFiles, MaxManifestFileSize: manifestBytes,
		Logger: logger{d},
		EventListener: &pebble.EventListener{
			// Pebble would repeat a failed flush or compaction without a pause.
			BackgroundError: func(err error) { d.exit(classify(err)) },
			DataCorruption:  func(i pebble.DataCorruptionInfo) { d.exit(damaged(fmt.Errorf("%s: %w", i.Path, i.Details))) },
		},
	}
	o.TargetFileSizes[0] = int64(o.MemTableSize / tableShare)
	o.Levels[0].FilterPolicy = bloom.FilterPolicy(filterBits) // The other levels inherit it.
	return o
}

func (d *Database) openPebble() (err error) {
	defer d.exitOnPanic()
	if err := d.makeRoom(); err != nil {
		return err
	}
	d.pebble, err = pebble.Open(d.config.Dir, d.options())
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(syscall.Errno)):
		return classify(err)
	case d.hasLaterFormat():
		return fmt.Errorf("%w: %w", ErrLaterRelease, err)
	}
	// The file system has answered, and Pebble rejects the files. It does not mark all such errors, for example
	// that of a table that is too short.
	return damaged(err)
}

func (d *Database) hasLaterFormat() bool {
	marker, _ := atomicfs.ReadMarker(d.files(), d.config.Dir, "format-version") // "" is no format.
	format, err := strconv.ParseUint(marker, 10, 64)
	return err == nil && pebble.FormatMajorVersion(format) > fileFormat
}

func damaged(cause error) error { return fmt.Errorf("%w: %w", ErrDamaged, cause) }

// classify wraps ErrDamaged around Pebble's reports of bad or missing files.
func classify(err error) error {
	if pebble.IsCorruptionError(err) || errors.Is(err, pebble.ErrDBDoesNotExist) || errors.Is(err, fs.ErrNotExist) {
		return damaged(err)
	}
	return err
}

// exit never returns. If Pebble's Fatalf did, Pebble would report a failed commit as a success.
func (d *Database) exit(cause error) {
	if lost := d.config.CheckFolder(); lost != nil { // That explains any other error.
		cause = lost
	} else {
		for _, table := range d.unlisted.end() {
			_ = d.config.FS.Remove(table) // The next opening removes what stays.
		}
	}
	d.config.Exit(cause)
	awaitExit()
}

// exitOnPanic is deferred. Pebble reports some errors by a panic.
func (d *Database) exitOnPanic() {
	switch cause := recover().(type) {
	case nil:
	case error:
		d.exit(classify(cause))
	default:
		d.exit(fmt.Errorf("%v", cause))
	}
}

// logger is Pebble's.
type logger struct{ db *Database }

func (logger) Infof(string, ...any) {}

func (l logger) Errorf(format string, args ...any) {
	l.db.config.Log.Error("the metastore reports an error", "err", fmt.Sprintf(format, args...))
}

// Fatalf passes on the error among its arguments, since the remedy for a full disk depends on that.
func (l logger) Fatalf(format string, args ...any) {
	cause := fmt.Errorf(format, args...)
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			cause = classify(err)
		}
	}
	l.db.exit(cause)
}
