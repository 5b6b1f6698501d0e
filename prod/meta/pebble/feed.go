package pebble

import (
	"context"
	"slices"
	"sync"
	"time"

	"nova/core"
)

const (
	// recentFor is how long after a scan its caller can still follow the changes from the scan's revision.
	recentFor = 2 * time.Second
	// mostUnread is how many rows may wait for one subscriber. A slower one misses some, and the writer goes on.
	mostUnread = 1 << 14
)

// change is what one transaction has written. A deleted row has revision 0.
type change struct {
	revision int64
	rows     []core.Row
}

// feed passes committed changes to the callers of Watch and Follow.
type feed struct {
	mu          sync.Mutex
	recent      []recentGroup // oldest first
	after       int64         // recent has every change after this revision
	subscribers []*subscriber
}

type recentGroup struct {
	at      time.Time
	changes []change
}

// subscriber gets the changes to [from, end) after a revision. An empty end is after all keys.
type subscriber struct {
	from, end string
	after     int64
	onlyPuts  bool
	wake      chan struct{}

	// feed.mu guards these.
	unread []core.Row
	missed bool
}

func (f *feed) open(revision int64) { f.after = revision }

func (f *feed) publish(changes []change) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	for len(f.recent) > 0 && now.Sub(f.recent[0].at) > recentFor {
		old := f.recent[0].changes
		f.after, f.recent[0], f.recent = old[len(old)-1].revision, recentGroup{}, f.recent[1:]
	}
	f.recent = append(f.recent, recentGroup{now, changes})
	for _, s := range f.subscribers {
		s.add(changes)
	}
}

func (s *subscriber) add(changes []change) {
	for _, c := range changes {
		if c.revision <= s.after || s.missed {
			continue
		}
		for _, row := range c.rows {
			if s.from <= row.Key && (s.end == "" || row.Key < s.end) && (row.Rev != 0 || !s.onlyPuts) {
				s.unread = append(s.unread, row)
			}
		}
		if len(s.unread) > mostUnread {
			s.unread, s.missed = nil, true
		}
	}
	if len(s.unread) > 0 || s.missed {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// subscribe adds a subscriber. With a revision, it first gets the recent changes after that.
func (f *feed) subscribe(s *subscriber, catchUp bool) (unsubscribe func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s.wake = make(chan struct{}, 1)
	if catchUp {
		s.missed = s.after < f.after
		s.add(nil)
		for _, g := range f.recent {
			s.add(g.changes)
		}
	}
	f.subscribers = append(f.subscribers, s)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.subscribers = slices.DeleteFunc(f.subscribers, func(other *subscriber) bool { return other == s })
	}
}

func (f *feed) take(s *subscriber) (rows []core.Row, missed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	rows, missed = s.unread, s.missed
	s.unread, s.missed = nil, false
	return rows, missed
}

// Follow implements meta.Database. It returns at a gap, and once the store is closed.
func (d *Database) Follow(ctx context.Context, after int64, from, end string, changed func([]core.Row)) {
	s := &subscriber{from: from, end: end, after: after}
	defer d.feed.subscribe(s, true)()
	for {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		case <-d.closing:
			return
		}
		switch rows, missed := d.feed.take(s); {
		case missed:
			return
		case len(rows) > 0:
			changed(rows)
		}
	}
}

// Watch implements meta.Session.
func (s *Session) Watch(ctx context.Context, from, end string, wrote func(key string)) {
	watcher := &subscriber{from: from, end: end, onlyPuts: true}
	defer s.db.feed.subscribe(watcher, false)()
	for {
		select {
		case <-watcher.wake:
		case <-ctx.Done():
			return
		}
		rows, missed := s.db.feed.take(watcher)
		if missed {
			wrote("")
		}
		for i := range rows {
			wrote(rows[i].Key)
		}
	}
}
