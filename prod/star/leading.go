package star

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/cluster"
	"nova/prod/star/records"
)

// starTTL bounds a star's session: so long the streams of a frozen star have no leader.
const starTTL = core.Ms(5000)

// embeddedStarTTL replaces starTTL if the metastore runs in the star's process. Nobody could take the streams of
// such a star, so it must not lose them for being slow.
const embeddedStarTTL = core.Ms(60_000)

// revokeWithin bounds how long a killed star tries to end that long lease, for which its successor would wait.
const revokeWithin = 2 * time.Second

// Lease returns how long the session of a star lasts without a renewal.
func Lease(c *cluster.Cluster) core.Ms {
	if c.EmbedsMetastore {
		return embeddedStarTTL
	}
	return min(c.Dials.SessionTTL, starTTL)
}

// ledStreams is the streams that a star's machine has opened and not refused since. A stream that
// nobody asks about for two periods drops out, before the machine drops it as idle.
type ledStreams struct {
	current, previous map[uint64]struct{}
	rotated           time.Time
}

func (l *ledStreams) add(stream uint64) {
	if l.current == nil {
		l.current = map[uint64]struct{}{}
	}
	l.current[stream] = struct{}{}
	delete(l.previous, stream)
}

func (l *ledStreams) use(stream uint64) bool {
	if _, ok := l.previous[stream]; ok {
		l.add(stream)
	}
	_, ok := l.current[stream]
	return ok
}

func (l *ledStreams) remove(stream uint64) {
	delete(l.current, stream)
	delete(l.previous, stream)
}

// Led is the number of LedStreams.
func (s *Star) Led() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.led.current) + len(s.led.previous)
}

// LedStreams returns, in order, the streams for which Leads is true. It does not count as their use.
func (s *Star) LedStreams() []uint64 {
	s.mu.Lock()
	all := slices.AppendSeq(slices.Collect(maps.Keys(s.led.current)), maps.Keys(s.led.previous))
	s.mu.Unlock()
	slices.Sort(all)
	return all
}

// LeaveAll wakes the followers of a star that has ended.
func (s *Star) LeaveAll() {
	for _, stream := range s.recent.Awaited() {
		s.Leave(stream)
	}
}

// Abandon is Kill that also gives the registration back, so that others take the streams at once. It
// needs no bucket.
func (s *Star) Abandon(ctx context.Context) error {
	s.cancel(errKilled)
	<-s.done
	return s.host.ReleaseLeases(ctx)
}

// forgetIdle begins a new period if the last is over.
func (s *Star) forgetIdle() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if period := time.Duration(s.host.Env.Dials.StreamIdle/2) * time.Millisecond; time.Since(s.led.rotated) >= period {
		s.led = ledStreams{previous: s.led.current, rotated: time.Now()}
	}
}

// TakeOver is TryOpen for a stream whose leader is registered, and seems dead. It settles that
// leader's epoch. A mistake is safe, and costs the leader a roll.
func (s *Star) TakeOver(ctx context.Context, stream, epoch uint64) (next uint64, err error) {
	return s.open(ctx, serve.Request{Verb: serve.VerbTakeOver, Stream: stream, Epoch: epoch})
}

// Roll asks the star to go on with a new epoch. Its streams go to the stars that get their next requests.
func (s *Star) Roll() { s.queue.TryPush(serve.Request{Verb: serve.VerbRenew}.Encode()) }

// Leader is what a new stream needs to be claimed for this star; zero until the star has a chain.
func (s *Star) Leader() serve.Leader {
	if chain := s.replicas.chain.Load(); chain != nil {
		return serve.Leader{Star: s.id, Epoch: chain.epoch}
	}
	return serve.Leader{}
}

// Acknowledged is the end of the last records that the star has acknowledged; zero if it does not
// know. Unlike Tail it asks nobody, so another star may have appended since.
func (s *Star) Acknowledged(stream uint64) serve.Tail { return s.recent.End(stream) }

// Unchanged reports whether the star's notices show no change of a stream since a version. After Tail
// has returned, they are newer than that call.
func (s *Star) Unchanged(stream uint64, version int64) bool {
	return s.notices.Load().Unchanged(stream, version)
}

// MayHaveExpired reports whether an auditor, whose clock may be ahead, may have trimmed one of the
// records that the star keeps of a stream with an age policy.
func (s *Star) MayHaveExpired(stream uint64, maxAge core.Ms) bool {
	return maxAge != 0 && s.recent.Oldest(stream)+maxAge <= s.c.Now()+s.c.Dials.Skew
}

// Name is the name of the star, which outlives its processes.
func (s *Star) Name() string { return s.id }

// Process names this start of the star, as its registration does.
func (s *Star) Process() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.host.Env.Process
}

func (s *Star) open(ctx context.Context, r serve.Request) (next uint64, err error) {
	a, err := s.sendRequest(ctx, r)
	if err == nil && a.Outcome != serve.Opened {
		err = records.ReasonError(a.Reason)
	}
	if err != nil {
		return 0, fmt.Errorf("open stream %d on server %s: %w", r.Stream, s.id, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.led.add(r.Stream)
	return a.Tail.Next, nil
}
