package driver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"nova/core"
	"nova/prod/budget"
	"nova/prod/meta"
)

// Options configures a driver. Meta, Stores and Dials are required; every other field
// has a default that suits one daemon on its own.
type Options struct {
	Dials  core.Dials
	Meta   meta.Metastore
	Stores map[core.Store]ObjectStore

	// Now is the process's clock; nil is the wall clock. A machine sees the time that
	// the clock had when its turn began.
	Now func() core.Ms
	// Space answers a Take from core.SpaceQueue; nil leaves it unanswered.
	Space func() core.Space
	// ScanAt performs core.ScanAt, and gets 0 for core.NewestRevision; nil refuses it.
	ScanAt func(ctx context.Context, rev int64, from, end string, limit int) (core.Reply, error)
	// Interceptor sees every operation and its reply; nil is none.
	Interceptor Interceptor
	// DeleteChecks run in order before each request that deletes. The first error refuses all its keys.
	DeleteChecks []DeleteCheck
	// Retired reports whether an operator has retired a store, which need not be among Stores. Its
	// operations get core.RetiredReply. It must not block; nil: none is.
	Retired func(core.Store) bool
	// Blobs gives the chunk bytes that clients append, Sinks takes the bytes that they
	// read. A process that takes no records or serves no reads needs none.
	Blobs Blobs
	Sinks Sinks
	// Files has those of Stores that are on a local disk, without any cache before them. A machine's fetches
	// into Sinks read them directly, and are charged to no budget.
	Files map[core.Store]ObjectStore
	// Cache holds the small chunks of slots. Without a cache
	// every run of pieces is read with a request of its own, and none is sent ahead. Drivers
	// with the same dials may share a cache.
	Cache *Cache
	// LocalCopy returns the file that gets the small range of each slot that the driver writes, and that fetches
	// into Sinks read first. It must not block. It may be nil, or return nil.
	LocalCopy func() *Staging
	// Bytes bounds the bytes a second that the process fetches; nil is no bound.
	Bytes *Budget
	// BeginsOutput selects a KGet that precedes the intent of each rewrite's output. While Bytes is far behind, that
	// read waits, and outputs that have begun may exceed Bytes to finish in time.
	BeginsOutput func(at core.Path, key string) bool
	// Requests bounds the requests a second to each object store; a store without a budget
	// has no bound. Give the serving side no budget of the auditor's: when a store asks for
	// fewer requests, the auditor must slow down, and clients must not wait longer.
	Requests map[core.Store]*Budget
	// DeletesPerSecond bounds the keys that are deleted in each store; 0 is no bound. S3 counts each
	// key of a multi-delete against the writes that it allows.
	DeletesPerSecond float64
	Widths           Widths
	// FetchWaits counts how fetches into sinks wait for a connection; nil is none.
	FetchWaits *budget.Meter
	// Pause is how long to wait before a scan, a read of a footer, a fetch into the cache, or a few ranged
	// reads of a rewrite. All background work has some of these, and so slows down. The branches of a machine
	// then take turns at the scans. nil is no wait.
	Pause func() time.Duration
	// Joins selects the effects on the metastore that wait a moment to share requests: the work on many
	// streams that no client waits for. They do not Pause. nil selects none.
	Joins func(core.Path) bool
	// Rewrites selects the effects of rewrites. Their transactions share requests too, and so do their scans
	// while there is no Pause. nil selects none.
	Rewrites func(core.Path) bool
	// JoinedDelay is how long one of their transactions waits before it joins others; nil is no wait.
	// It holds no place among the requests in flight meanwhile. See WasDelayed.
	JoinedDelay func([]core.Write) time.Duration
	// Tries is how often a read, a Delete or an Abort is sent at most; 0 is 4.
	Tries int
	// Backoff is the pause before the second try, doubled each time; 0 is 50 ms.
	Backoff time.Duration
	// Unhedged sends no copies of slow requests. On a local disk they would only add to the queue.
	Unhedged bool
	// DeleteDelay is how long a delete waits for others to share its request; 0 is 5 ms.
	DeleteDelay time.Duration
	// Buffer is the longest body that is read completely before it is sent; 0 is 8 MiB.
	// A missing or damaged source then costs no request. Longer bodies are read while
	// they are sent, unless they need very many requests.
	Buffer int64

	// OnNote is told every note of a machine. It is called from many goroutines
	// and must not block.
	OnNote func(core.Note)
	// OnAnswer is told every effect of a machine that was answered, and how long that took. It is
	// called from many goroutines and must not block. The operation must not be changed.
	OnAnswer func(core.Effect, core.Reply, time.Duration)
	// Log gets the reason when an effect was not answered OK; nil is slog's default.
	Log *slog.Logger
	// Incidents tells outages once for all drivers that share it; nil is one of the driver's own.
	Incidents *Incidents
}

// DeleteCheck says why some keys must not be deleted from a store now, or nil.
type DeleteCheck func(ctx context.Context, store core.Store, keys []string) error

// Widths bounds the requests in flight, by kind. A zero field takes its default.
type Widths struct {
	// To the metastore.
	Gets  int // transactions of point reads
	Scans int
	Txns  int
	// To each object store.
	Reads    int // stats, footers, tails, listings
	Writes   int // creates of bytes that the process has; uploads that are begun or completed
	Rewrites int // creates and parts of bytes that are read from a store: each may hold a buffer or two connections
	Copies   int // parts copied inside the store
	Deletes  int // multi-deletes
	Fetches  int // fetches into sinks, and into the cache
}

func (w Widths) withDefaults() Widths {
	for _, f := range []struct {
		width  *int
		normal int
	}{{&w.Gets, 8}, {&w.Scans, 32}, {&w.Txns, 128}, {&w.Reads, 128}, {&w.Writes, 32}, {&w.Rewrites, 32}, {&w.Copies, 32}, {&w.Deletes, 4}, {&w.Fetches, 32}} {
		if *f.width <= 0 {
			*f.width = f.normal
		}
	}
	return w
}

// checkAndFillDefaults refuses options that no driver can work with, and fills in the
// defaults.
func (o *Options) checkAndFillDefaults() error {
	if o.Meta == nil || len(o.Stores) == 0 {
		return errors.New("make a driver: it needs a metastore and at least one object store")
	}
	if err := o.Dials.Check(); err != nil {
		return fmt.Errorf("make a driver: %w", err)
	}
	if o.Dials.Service <= 0 {
		return fmt.Errorf("make a driver: the time in service must be more than 0, it is %d ms", o.Dials.Service)
	}
	if o.Now == nil {
		o.Now = func() core.Ms { return core.Ms(time.Now().UnixMilli()) }
	}
	if o.Retired == nil {
		o.Retired = func(core.Store) bool { return false }
	}
	if o.LocalCopy == nil {
		o.LocalCopy = func() *Staging { return nil }
	}
	if o.Tries <= 0 {
		o.Tries = 4
	}
	if o.Backoff <= 0 {
		o.Backoff = 50 * time.Millisecond
	}
	if o.DeleteDelay <= 0 {
		o.DeleteDelay = 5 * time.Millisecond
	}
	if o.Buffer <= 0 {
		o.Buffer = 8 << 20
	}
	if o.Log == nil {
		o.Log = slog.Default()
	}
	if o.Incidents == nil {
		o.Incidents = &Incidents{}
	}
	o.Widths = o.Widths.withDefaults()
	return nil
}
