package pebble

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"nova/prod/meta"
)

// Errors of a read at a revision. Its outcome is Refused.
var (
	ErrNotKept = errors.New("the revision is no longer kept")
	ErrFuture  = errors.New("the revision does not exist yet")
)

// expireEvery is the least time between two searches for old revisions that can go. Only a commit begins one,
// since a snapshot holds nothing back while no row changes.
const expireEvery = time.Second

// view is the rows at one revision, all of them synced.
type view struct {
	state
	snapshot *pebble.Snapshot
	all      *views
	holders  int // all.mu guards it
	lastPair atomic.Pointer[pair]
}

// views holds the newest view, and the old ones that readers may still ask for.
type views struct {
	mu      sync.Mutex
	current *view // nil once the store is closed
	old     map[int64]*view
	kept    *meta.KeptRevisions // has the revisions of old, and perhaps the current one
	expired time.Time
	readers sync.WaitGroup
}

func (a *views) open(snapshot *pebble.Snapshot, s state, history time.Duration) {
	a.current = &view{state: s, snapshot: snapshot, all: a, holders: 1}
	a.old, a.kept = map[int64]*view{}, meta.NewKeptRevisions(history)
}

// publish makes a commit visible.
func (a *views) publish(snapshot *pebble.Snapshot, s state) {
	a.mu.Lock()
	a.old[a.current.revision] = a.current
	unwanted := []int64{a.current.revision}
	a.current = &view{state: s, snapshot: snapshot, all: a, holders: 1}
	if now := time.Now(); now.Sub(a.expired) >= expireEvery {
		unwanted, a.expired = append(unwanted, a.kept.Expire(now)...), now
	}
	var dropped []*view
	for _, revision := range unwanted {
		if v := a.old[revision]; v != nil && !a.kept.Has(revision) {
			delete(a.old, revision)
			dropped = append(dropped, v)
		}
	}
	a.mu.Unlock()
	for _, v := range dropped {
		v.release()
	}
}

// keepForBackup keeps the newest revision.
func (a *views) keepForBackup() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.kept.Backup(a.current.revision, time.Now())
}

// newest returns the newest view, for one read. The caller calls done.
func (a *views) newest() (*view, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current == nil {
		return nil, errClosed
	}
	return a.lend(a.current), nil
}

// at returns the view of a revision, or the newest for 0, to a reader of the rows from a key on. It keeps the view
// for further reads. The caller calls done.
func (a *views) at(revision int64, from string) (*view, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	v := a.current
	switch {
	case v == nil:
		return nil, errClosed
	case revision == 0:
		a.kept.Name(v.revision, time.Now())
		return a.lend(v), nil
	case revision > v.revision:
		return nil, ErrFuture
	case revision < v.revision:
		if v = a.old[revision]; v == nil {
			return nil, ErrNotKept
		}
	}
	a.kept.Read(revision, from, time.Now())
	return a.lend(v), nil
}

// lend is called with a.mu held.
func (a *views) lend(v *view) *view {
	v.holders++
	a.readers.Add(1)
	return v
}

func (v *view) done() {
	v.release()
	v.all.readers.Done()
}

func (v *view) release() {
	v.all.mu.Lock()
	v.holders--
	last := v.holders == 0
	v.all.mu.Unlock()
	if last {
		_ = v.snapshot.Close() // It cannot fail.
	}
}

func (a *views) bounds() (oldest, newest int64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.current == nil {
		return 0, 0, errClosed
	}
	return a.kept.Oldest(a.current.revision), a.current.revision, nil
}

// close waits for the readers. The writer has ended.
func (a *views) close() {
	a.mu.Lock()
	current := a.current
	a.current = nil
	a.mu.Unlock()
	a.readers.Wait()
	current.release()
	for _, v := range a.old {
		v.release()
	}
}
