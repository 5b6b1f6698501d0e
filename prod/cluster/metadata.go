package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/meta"
)

// Metadata is the rows of a cluster, without its buckets.
type Metadata struct {
	*Base
	Meta    meta.Database
	Checked meta.Database // for whoever writes: behind the gate, once there is one
}

func newMetadata(base *Base, db meta.Database) *Metadata {
	return &Metadata{Base: base, Meta: db, Checked: db}
}

// OpenMetastore opens a cluster without its stores, for those who only look at what the
// metastore knows. It reads two rows, and writes nothing. The dials that processes agree on are those of the
// cluster.
func OpenMetastore(ctx context.Context, db meta.Database, dials core.Dials, log *slog.Logger) (*Metadata, error) {
	cl := newMetadata(newBase(dials, log), db)
	ctx, cancel := context.WithTimeoutCause(ctx, meta.ScanTimeout, meta.ErrScanTimeout)
	defer cancel()
	session, err := cl.BeginSession()
	if err == nil {
		err = checkNotFormat0(ctx, session)
	}
	if err == nil {
		cl.identity, _, err = readMembership(ctx, session)
		cl.identity.Adopt(&cl.Dials)
	}
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	if err == nil && cl.identity.ID == "" {
		err = errNoCluster
	}
	if err != nil {
		cl.Close()
		return nil, fmt.Errorf("open the cluster: %w", err)
	}
	return cl, nil
}

// BeginSession begins a session behind the gate, if there is one. It sends nothing yet.
func (c *Metadata) BeginSession() (meta.Session, error) {
	return c.Checked.Session(c.Dials.SessionTTL, c.Log)
}

// Count counts the rows of [from, end).
func (c *Metadata) Count(ctx context.Context, from, end string) (int64, error) {
	return c.Meta.Count(ctx, from, end)
}

// Rows calls f for every row in [from, end) at one revision (0: the newest), in the order of
// their keys, and returns the revision. An empty end stands for the last row of the cluster.
// Rows is for people who look at a live metastore, not for a path that must be quick.
func (c *Metadata) Rows(ctx context.Context, rev int64, from, end string, f func(core.Row) error) (int64, error) {
	return meta.ScanRows(ctx, c.Meta, rev, from, end, f)
}

// FirstRows returns the first rows in [from, end), up to a limit, and whether there are more.
func (c *Metadata) FirstRows(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, meta.ScanTimeout)
	defer cancel()
	return c.Meta.Rows(ctx, 0, from, end, limit)
}

// Row reads one row. Rev 0 means that it is absent.
func (c *Metadata) Row(ctx context.Context, key string) (row core.Row, err error) {
	_, err = c.Rows(ctx, 0, key, key+"\x00", func(r core.Row) error { row = r; return nil })
	return row, err
}

// Markers counts the markers that stand, by queue, ripe or not.
func (c *Metadata) Markers(ctx context.Context) (map[string]int64, error) {
	all := map[string]int64{}
	for q := range keys.Queue(keys.Queues) {
		from, _ := keys.MarkersRange(q, 0)
		_, end := keys.MarkersRange(q, keys.MaxShards-1)
		n, err := c.Meta.Count(ctx, from, end)
		if err != nil {
			return nil, fmt.Errorf("count the tasks of queue %s: %w", q, err)
		}
		all[q.String()] = n
	}
	return all, nil
}

// ReadMembership reads the cluster's row as it is now.
func (c *Metadata) ReadMembership(ctx context.Context) (format.Membership, core.Version, error) {
	meta, err := c.BeginSession()
	if err != nil {
		return format.Membership{}, core.Version{}, err
	}
	m, at, err := readMembership(ctx, meta)
	return m, at, errors.Join(err, meta.Close(ctx))
}

func StoredMembership(ctx context.Context, c *Config) (m format.Membership, _ error) {
	meta, err := c.Meta.Session(c.Dials.SessionTTL, c.Log) // It takes no lease.
	if err != nil {
		return m, err
	}
	ctx, cancel := context.WithTimeout(ctx, StepWithin)
	defer cancel()
	if !c.Upgrading {
		if err := checkNotFormat0(ctx, meta); err != nil {
			return m, err
		}
	}
	if m, _, err = readMembership(ctx, meta); err == nil && m.ID == "" {
		err = errNoCluster
	}
	return m, err
}

// FailedRead is the error of a single read of the metastore.
type FailedRead struct{ Err error }

func (f FailedRead) Error() string { return f.Err.Error() }

func (f FailedRead) Unwrap() error { return f.Err }
