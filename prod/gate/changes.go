package gate

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/prod/driver"
	"nova/prod/meta"
)

const (
	// changesFor is how long a cache is kept. A process that is still busy then begins another.
	changesFor = time.Minute
	// changesPatience is how long a flush waits for a cache that is behind, before it scans.
	changesPatience = 250 * time.Millisecond
)

// changeCache answers backup.ScanChanges from memory while the process is busy. In etcd that scan visits
// every copy that was deleted since the last compaction, so it gets slower with each new stream.
//
// Invariant: an answer is the range at one revision, which has every copy that was put before the request. If
// everything is logged, it may leave out what a flush does not need then.
//  1. Read the stamp's copy, which is put with every other copy, and the two other rows of the range.
//  2. Wait until the cache has reached the newest of their revisions, and take its rows.
//  3. If they came after that read was sent, read again: they may be from another etcd.
type changeCache struct {
	meta.Metastore
	gate *Gate

	// gate.mu guards these, and the cache.
	current *changes // or nil
	scanned int      // rows, since the last cache began
}

// changes is the copies that wait for the change log, as the metastore has reported them.
type changes struct {
	life context.Context // ends with the connections to etcd
	end  context.CancelFunc
	rows map[string]core.Row
	rev  int64 // of the last put that was followed; 0: none yet
}

func (g *Gate) cacheChanges(o *driver.Options) { o.Meta = &changeCache{Metastore: o.Meta, gate: g} }

// Scan implements meta.Metastore.
func (s *changeCache) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	if op := backup.ScanChanges(); from != op.Key || end != op.End {
		return s.Metastore.Scan(ctx, from, end, limit)
	}
	reply, err := s.scanChanges(ctx, from, end, limit)
	if slices.ContainsFunc(reply.Rows, s.gate.namesAnotherCluster) { // The flush would take the missing copies for logged.
		s.gate.refuse(ErrReplaced)
		return unknown, ErrReplaced
	}
	return reply, err
}

func (s *changeCache) scanChanges(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	if m, rows, rev := s.snapshot(); rev != 0 {
		if rows, ok := s.update(ctx, m, rows, rev); ok {
			slices.SortFunc(rows, func(a, b core.Row) int { return strings.Compare(a.Key, b.Key) })
			return core.Reply{Rows: rows}, nil
		}
		m.end()
	}
	m := &changes{rows: map[string]core.Row{}}
	m.life, m.end = s.gate.ForMachine(s.gate.life) // Before the scan, whose etcd it must not outlive.
	reply, err := s.Metastore.Scan(ctx, from, end, limit)
	if reply.Outcome != core.OK || reply.More || !s.begin(m, &reply) {
		m.end()
	}
	return reply, err
}

// snapshot returns the current cache with its rows; revision 0: there is none to use.
func (s *changeCache) snapshot() (m *changes, rows []core.Row, rev int64) {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	if m = s.current; m == nil || m.life.Err() != nil {
		return nil, nil, 0
	}
	return m, slices.Collect(maps.Values(m.rows)), m.rev
}

// update returns a snapshot if it is still complete, or a later one.
func (s *changeCache) update(ctx context.Context, m *changes, rows []core.Row, rev int64) (_ []core.Row, ok bool) {
	heads, newest := s.readHeads(ctx)
	switch {
	case newest == 0:
		return nil, false
	case !slices.ContainsFunc(heads, isCopy): // Everything is logged.
		return heads, true
	case newest <= rev:
		return rows, m.life.Err() == nil
	case !s.gate.await(ctx, changesPatience, func() bool { return m.rev >= newest }):
		return nil, false
	}
	_, rows, _ = s.snapshot()
	_, newest = s.readHeads(ctx)
	return rows, newest != 0 && m.life.Err() == nil
}

func isCopy(row core.Row) bool { return strings.HasPrefix(row.Key, keys.ChangePrefix) }

// readHeads reads the rows of which every put in the range changes one, and returns their newest
// revision; 0: the read has failed, or the cluster's row is gone.
func (s *changeCache) readHeads(ctx context.Context) (rows []core.Row, newest int64) {
	heads := []string{keys.ClusterKey, keys.TermKey, keys.ChangePrefix + keys.StampKey}
	replies, err := s.Get(ctx, heads)
	if err != nil || replies[0].Outcome != core.OK {
		return nil, 0
	}
	for i, key := range heads {
		switch present, definite := replies[i].Found(); {
		case !definite:
			return nil, 0
		case present:
			rows, newest = append(rows, replies[i].Row(key)), max(newest, replies[i].Rev)
		}
	}
	return rows, newest
}

// begin starts a cache from a scan, if there is none and the scans so far amount to a page.
func (s *changeCache) begin(m *changes, scan *core.Reply) bool {
	g := s.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if s.current != nil && s.current.life.Err() == nil {
		return false
	}
	s.scanned += len(scan.Rows)
	if s.scanned < g.Env.Dials.ScanPage || scan.Rev == 0 || g.flushes.closed {
		return false
	}
	for _, row := range scan.Rows {
		m.rows[row.Key] = row
	}
	s.current, s.scanned = m, 0
	g.running.Go(func() {
		defer m.end()
		defer time.AfterFunc(changesFor, m.end).Stop()
		op := backup.ScanChanges()
		g.Meta.Follow(m.life, scan.Rev, op.Key, op.End, func(rows []core.Row) { s.apply(m, rows) })
	})
	return true
}

func (s *changeCache) apply(m *changes, changes []core.Row) {
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	for _, row := range changes {
		if row.Rev == 0 {
			delete(m.rows, row.Key)
		} else {
			m.rows[row.Key], m.rev = row, max(m.rev, row.Rev)
		}
	}
	s.gate.wake()
}
