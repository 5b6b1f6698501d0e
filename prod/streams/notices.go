package streams

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"nova/core/keys"
	"nova/core/plan"
)

// noticeCopy is the notice rows as this process has read them.
type noticeCopy struct {
	plan.Notices
	read time.Time // before the read was sent
}

// notices is the copy that all requests share. Its renewals begin renewEvery apart, and overlap if the
// metastore is slower than that. So the newest is recent enough for any batch that has arrived.
type notices struct {
	last atomic.Pointer[noticeCopy] // mu is held to change it

	mu      sync.Mutex
	began   time.Time     // when the newest renewal did
	ended   chan struct{} // closed when that has ended
	failing atomic.Bool   // the last renewal to end has failed
}

const (
	renewEvery = knownFor / 2
	// renewWithin bounds a renewal, and so the wait for one.
	renewWithin = 6 * time.Second
)

// renewNotices returns a channel that is closed at the end of a recent renewal, and reports whether this
// call has begun it.
func (s *Service) renewNotices() (ended <-chan struct{}, begun bool) {
	n := &s.notices
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.began) < renewEvery {
		return n.ended, false
	}
	now, done := time.Now(), make(chan struct{})
	n.began, n.ended = now, done
	go func() {
		defer close(done)
		found, err := s.readNotices()
		n.mu.Lock()
		defer n.mu.Unlock()
		n.failing.Store(err != nil) // Then descriptors are read, and report the error.
		if err == nil && now.After(n.last.Load().read) {
			n.last.Store(&noticeCopy{found, now})
		}
	}()
	return done, true
}

// readNotices takes one point read, unless a descriptor has changed. No client's departure cancels it.
func (s *Service) readNotices() (plan.Notices, error) {
	ctx, cancel := context.WithTimeout(context.Background(), renewWithin)
	defer cancel()
	if last := s.notices.last.Load(); last.Rev != 0 {
		rows, err := s.Session.Get(ctx, keys.Notices)
		if err != nil || rows[0].Rev == last.Rev {
			return last.Notices, err
		}
	}
	from, end := keys.NoticesRange()
	rows, more, err := s.Session.Scan(ctx, from, end, keys.NoticeGroups+1)
	return plan.NoticesOf(rows, more), err
}

// recentNotices returns the last copy of the notices. A caller that begins a renewal waits briefly for
// it, and the others do not.
func (s *Service) recentNotices(ctx context.Context) *noticeCopy {
	if last := s.notices.last.Load(); time.Since(last.read) < renewEvery {
		return last
	}
	if ended, begun := s.renewNotices(); begun {
		select {
		case <-ended:
		case <-ctx.Done():
		case <-time.After(knownFor):
		}
	}
	return s.notices.last.Load()
}

// unchanged reports whether the notices showed, at most knownFor ago, that a descriptor is as it is known.
func (s *Service) unchanged(ctx context.Context, k *known) bool {
	n := s.recentNotices(ctx)
	return time.Since(n.read) <= knownFor && n.Unchanged(k.id, k.version)
}

// current reports whether a batch may go by what is known of its stream. Ages count back from the batch's
// arrival: counted from now, no answer of a slow metastore would do. If only a newer copy of the notices
// is missing, current also returns the renewal after which it is worth asking again.
func (s *Service) current(k *known, arrived time.Time) (_ bool, renewal <-chan struct{}) {
	if arrived.Sub(k.read) <= knownFor {
		return true, nil
	}
	n := s.notices.last.Load()
	if !n.Unchanged(k.id, k.version) {
		return false, nil
	}
	age := arrived.Sub(n.read)
	if age >= renewEvery {
		renewal, _ = s.renewNotices()
	}
	if age <= knownFor || s.notices.failing.Load() {
		return age <= knownFor, nil
	}
	return false, renewal
}

// currentAfter waits for the renewal that current has returned, and asks again.
func (s *Service) currentAfter(ctx context.Context, renewal <-chan struct{}, k *known, arrived time.Time) bool {
	select {
	case <-renewal:
	case <-ctx.Done():
	}
	is, _ := s.current(k, arrived)
	return is
}
