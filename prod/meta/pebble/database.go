// Package pebble keeps the rows of a cluster in Pebble, inside the server's process, and behaves as etcd does.
//
// One goroutine commits all transactions, in groups. Readers use only the snapshots that it publishes. Invariants:
//   - Nobody sees a write before it is synced. Pebble itself shows a batch earlier, so no reader asks it directly.
//   - A read that fails is Unknown. It never looks like an absent row or a short page.
//   - After a failed write or a damaged file, the process ends. Nothing more is acknowledged.
//
// A process opens a directory only once. So its callers never meet an older copy of the rows.
package pebble

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/core"
	"nova/prod/meta"
)

// Config says where the rows are.
type Config struct {
	// Dir should exist, so that the store can fit itself to that disk.
	Dir string
	// FS is the file system; nil is the machine's.
	FS vfs.FS
	// Create makes the store if Dir has none. Without it, a missing store is damaged.
	Create bool
	// MemoryBytes bounds the cache and the memtables together.
	MemoryBytes int64
	// History is how long a revision that Rows has named stays readable after its last use.
	History time.Duration
	// Quota is the size of the rows by which the cluster times rewrites and refuses requests.
	Quota int64
	// CheckFolder, unless nil, fails if Dir no longer leads to the folder that was opened. Pebble finds its files by
	// their paths, so the store asks whenever it opens, creates, renames or removes one, and then ends the process.
	CheckFolder func() error
	// Now is the wall clock at the start, by which a stored pause ends.
	Now core.Ms
	// Exit ends the process, because a write has failed or a file is damaged. It may also be called during Open.
	// If it returns, the goroutine that has called it blocks forever.
	Exit func(error)
	Log  *slog.Logger
}

// ErrDamaged is wrapped by an error that says that the store's files are damaged or incomplete.
var ErrDamaged = errors.New("the files are damaged")

var errClosed = errors.New("the metastore is closed")

// Database implements meta.Database.
type Database struct {
	config   Config
	pebble   *pebble.DB
	views    views
	feed     feed
	requests chan *request
	// committing is when the commit began that is under way, or nil.
	committing atomic.Pointer[time.Time]

	memtableBytes int64
	unlisted      unlisted

	closing chan struct{}
	writing sync.WaitGroup
}

var _ meta.Database = (*Database)(nil)

// newDatabase opens the files.
func newDatabase(c Config) (*Database, error) {
	if c.Exit == nil || c.MemoryBytes <= 0 || c.History <= 0 || c.Quota <= 0 {
		return nil, errors.New("open the metastore: its memory, history, quota and exit must be set")
	}
	c.Log, c.FS = cmp.Or(c.Log, slog.Default()), cmp.Or(c.FS, vfs.Default)
	if c.CheckFolder == nil {
		c.CheckFolder = func() error { return nil }
	}
	d := &Database{config: c, requests: make(chan *request), closing: make(chan struct{})}
	d.memtableBytes = d.chooseMemtable()
	return d, d.openPebble()
}

// Open opens the store, and ends the leases of the previous process.
func Open(c Config) (*Database, error) {
	d, err := newDatabase(c)
	if err != nil {
		return nil, err
	}
	w, err := d.newWriter()
	if err != nil {
		return nil, errors.Join(err, d.pebble.Close())
	}
	d.views.open(d.pebble.NewSnapshot(), w.state, c.History)
	d.feed.open(w.state.revision)
	ended, err := w.inheritLeases()
	if err == nil {
		w.commitGroup(ended)
		err = (<-ended.answer).err
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("end the leases of the previous process: %w", err), d.Close())
	}
	d.writing.Go(w.run)
	return d, nil
}

// Close waits for the calls in flight. Later calls are Unknown. The rows of open sessions stay until the next Open.
func (d *Database) Close() error {
	close(d.closing)
	d.writing.Wait()
	d.views.close()
	return d.pebble.Close()
}

// admit says why a call may not begin.
func admit(ctx context.Context) error {
	if !meta.MayUseConnection(ctx, 1) {
		return cmp.Or(ctx.Err(), errors.New("the process may not use the metastore now"))
	}
	return ctx.Err()
}

// hangsAfter is how long a commit may take before the disk counts as hanging. A transaction has timed out by then.
const hangsAfter = 10 * time.Second

// checkDisk reports a commit that hangs. Other reads go on meanwhile, so only this tells probes and the status.
func (d *Database) checkDisk() error {
	if began := d.committing.Load(); began != nil && time.Since(*began) > hangsAfter {
		return fmt.Errorf("a write to %s has not finished for %v: check that disk", d.config.Dir, time.Since(*began).Round(time.Second))
	}
	return nil
}

// Space returns the size of the rows. The store has no alarm: it never refuses a write for its quota.
func (d *Database) Space(context.Context) (_ uint64, space core.Space, alarm bool, err error) {
	v, err := d.views.newest()
	if err != nil {
		return 0, space, false, err
	}
	defer v.done()
	return 0, core.Space{InUse: max(v.size, 1), Quota: d.config.Quota}, false, nil // 0 means unknown.
}

// Health presents the store as the only member.
func (d *Database) Health(ctx context.Context) ([]meta.Member, error) {
	_, space, _, err := d.Space(ctx)
	if err != nil {
		return nil, err
	}
	files, err := d.FileBytes()
	if err != nil {
		return nil, err
	}
	return []meta.Member{{Name: "nova", Answers: true, Leads: true, Bytes: files, InUse: space.InUse, Quota: space.Quota, Engine: meta.PebbleVersion}}, nil
}

// History returns the oldest revision that is kept, and the newest. Most of those between them cannot be read.
func (d *Database) History(context.Context, int64) (oldest, newest int64, err error) {
	return d.views.bounds()
}
