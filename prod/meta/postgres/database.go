// Package postgres keeps the rows of a cluster in one schema of PostgreSQL, and behaves as etcd does.
//
// Every request is one call of a function in schema.sql, outside any transaction block. So a frozen
// process holds no lock, and a pooler in transaction mode works. Invariants:
//   - Revisions are in the order of commits, because writers take turns under one lock.
//   - A call runs only on the run of the server that meta.MayUseConnection was asked about.
//   - A write whose outcome is unknown is neither repeated nor cancelled.
package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/prod/meta"
)

// Defaults of a Config.
const (
	DefaultSchema  = "nova"
	DefaultHistory = 5 * time.Minute
	DefaultQuota   = 16 << 30
)

// Config says where the rows are.
type Config struct {
	// URL is a URL or keyword string of libpq, whose variables and files supply the rest.
	URL string
	// ReadPassword, if set, is called for each new connection. Unless it returns "", it replaces any other.
	ReadPassword func() (string, error)
	Schema       string
	// Create makes the schema if it is absent.
	Create bool
	// AllowReader accepts a role that may only read. The database then neither ends leases nor compacts.
	AllowReader bool
	// AllowFsyncOff is for a server whose storage makes commits durable. The schema must be made with it.
	AllowFsyncOff bool
	// History is how long a revision stays readable after it was last current or read. The longest of
	// all running processes counts.
	History time.Duration
	// Quota is the size of the live rows by which the cluster times rewrites and refuses requests.
	Quota int64
	Log   *slog.Logger
}

// Database implements meta.Database. While it is open, it ends expired leases and compacts.
type Database struct {
	config Config
	name   string
	pool   pool
	run    atomic.Pointer[run]

	// Each kind of call has its own bound, so that none starves another. Each session has one for renewals.
	reads, counts, writes, upkeep, identifying lane

	onlyReads atomic.Bool            // the role may not write
	unfit     atomic.Pointer[error]  // why checkStart has failed
	blocker   atomic.Pointer[string] // what holds back vacuum

	alarm    spaceAlarm
	queue    queue
	watchers watchers
	read     readRevisions

	life       context.Context
	end        context.CancelFunc
	background sync.WaitGroup
}

var _ meta.Database = (*Database)(nil)

// Open connects to the primary, and checks the server and the schema.
func Open(ctx context.Context, c Config) (*Database, error) {
	d, err := newDatabase(c)
	if err != nil {
		return nil, err
	}
	return d.start(ctx)
}

// start checks the server, and begins the database's own jobs.
func (d *Database) start(ctx context.Context) (*Database, error) {
	if err := d.prepare(ctx); err != nil {
		d.Close()
		return nil, fmt.Errorf("PostgreSQL (%s): %w", d, explain(err))
	}
	d.background.Go(d.sendWrites)
	if d.onlyReads.Load() {
		return d, nil
	}
	d.background.Go(d.watch)
	d.background.Go(func() { d.repeat("record that its disk is full", d.publishAlarm) })
	d.background.Go(func() { d.repeat("end expired leases", d.expire) })
	d.background.Go(func() { d.repeat("compact the history", d.paced(d.compact)) })
	return d, nil
}

func newDatabase(c Config) (*Database, error) {
	c.Schema = cmp.Or(c.Schema, DefaultSchema)
	c.History = cmp.Or(c.History, DefaultHistory)
	c.Quota = cmp.Or(c.Quota, DefaultQuota)
	c.Log = cmp.Or(c.Log, slog.Default())
	if !schemaName.MatchString(c.Schema) {
		return nil, errors.New("the name of the PostgreSQL schema is invalid: use 1 to 63 of a-z, 0-9, _ and -")
	}
	if c.History < 0 || c.Quota < 0 {
		return nil, errors.New("the history and the quota of PostgreSQL must not be negative")
	}
	hosts, err := c.hosts()
	if err != nil {
		return nil, err
	}
	d := &Database{
		config: c, name: describe(hosts) + ", schema " + c.Schema,
		reads: make(lane, 6), counts: make(lane, 2), writes: make(lane, 1),
		upkeep: make(lane, 2), identifying: make(lane, 1),
	}
	d.life, d.end = context.WithCancel(context.Background())
	d.pool.config, d.pool.life, d.pool.login = &d.config, d.life, d.pool.connect
	d.queue.filled = make(chan struct{}, 1)
	d.run.Store(&run{})
	return d, nil
}

// Close closes the connections. The leases of open sessions run out.
func (d *Database) Close() {
	d.end()
	d.background.Wait()
}

// String names the user, hosts, database and schema.
func (d *Database) String() string { return d.name }

// Space returns the size of the live rows; that of the files does not fall after deletes. The alarm
// says that a call of this process has just failed for lack of space.
func (d *Database) Space(ctx context.Context) (_ uint64, space core.Space, alarm bool, err error) {
	rows, err := d.call(ctx, d.reads, request{function: "state"})
	if err != nil {
		return 0, space, false, fmt.Errorf("ask PostgreSQL for the cluster's size: %w", err)
	}
	return 0, core.Space{InUse: max(rows[0].number(2), 1), Quota: d.config.Quota}, d.alarm.isRaised(), nil // 0 means unknown.
}

// Follow returns at once: PostgreSQL reports no changed rows, so the caller goes on scanning.
func (*Database) Follow(context.Context, int64, string, string, func([]core.Row)) {}

// History returns the oldest and the newest revision that can be read.
func (d *Database) History(ctx context.Context, _ int64) (oldest, newest int64, err error) {
	rows, err := d.call(ctx, d.reads, request{function: "state"})
	if err != nil {
		return 0, 0, fmt.Errorf("ask PostgreSQL for the cluster's revision: %w", err)
	}
	return rows[0].number(1), rows[0].number(0), nil
}
