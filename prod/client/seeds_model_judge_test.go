package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"nova/internal/retry"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// progress has, for each id, the timestamps of the records that a worker has passed. That of a skipped one is 0.
type progress map[string][]uint64

// modelRun is one call of Work.
type modelRun struct {
	*modelSeed
	client.Worker
	patience time.Duration

	passed        progress
	listed        map[string]uint64   // the last tails, by id
	retries       map[string]retried  // by id and generation
	followUps     map[string]followUp // by id
	room, handled int                 // records: at most between two flushes, and since the last
	handledAt     time.Time           // the first of those
	deletionAt    time.Time           // the last was reported
	progressed    time.Time           // the run began, or a failed stream was read

	hasListed, metOutage, metFailure, hasFailed bool
	err                                         error
}

// retried says when a stream is read again.
type retried struct {
	failures int
	at       time.Time
	excuses  time.Time // a delay until then. A failure of a record that the worker does not need excuses none
}

var errOfProgram = errors.New("the worker's program has failed")

// restart replaces the worker by one that a supervisor starts again whenever it ends.
func (s *modelSeed) restart(follows bool, prefix string) {
	if s.stop != nil {
		s.stop()
		s.Locked(func() { s.grownStream() })
	}
	room, patience := steptest.Pick(s.Case, "room", math.MaxInt, 1, 4), steptest.Pick(s.Case, "patience", 20*time.Second, 2*time.Minute)
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	s.stop = func() { cancel(); running.Wait() }
	running.Go(func() {
		for pause := time.Duration(0); retry.Sleep(ctx, pause) == nil; pause = 7 * time.Second {
			r := &modelRun{modelSeed: s, patience: patience, room: room, listed: map[string]uint64{}, retries: map[string]retried{}}
			r.followUps = map[string]followUp{}
			r.Worker = client.Worker{
				Basin: basin, Prefix: prefix, Positions: "/nova-positions", Follow: follows,
				Handle: r.handle, Flush: r.flush, Report: r.report, Room: func() int { return r.room - r.handled },
			}
			r.work(ctx)
		}
	})
	synctest.Wait()
}

func (r *modelRun) work(ctx context.Context) {
	r.Locked(func() { r.run, r.passed, r.progressed = r, maps.Clone(r.saved), time.Now(); r.hold(0) })
	c, err := client.New(r.servers, client.Over(r), client.Patience(r.patience))
	if err == nil {
		err = c.WorkOn(ctx, r.disk.Start(func(memfs.Call, string) error { return nil }), r.Worker)
	}
	r.Lock()
	defer r.Unlock()
	r.Logf("the worker ends: %v", err)
	r.err = err
	r.hold(7 * time.Second)
	r.coverage.Event(r.Case, "a run without Follow fails", !r.Follow && err != nil && r.metFailure)
	mayStop := ctx.Err() != nil || r.cluster != "" || (r.metOutage && (!r.Follow || !r.hasListed))
	switch {
	case r.hasFailed:
		if err == nil || errors.Is(err, context.Canceled) {
			r.Errorf("a failure of the program must be returned: %v", err)
		}
	case r.handled > 0:
		r.Errorf("a worker must flush before it ends: %d records are left", r.handled)
	case err == nil && !r.Follow:
		for _, v := range r.live {
			if uint64(len(r.saved[v.ID])) < r.listed[v.ID] && !r.rolledBack {
				r.Errorf("a run that succeeds must reach the listed tails: %s is at %d of %d", v.Name, len(r.saved[v.ID]), r.listed[v.ID])
			}
		}
	case mayStop:
	case r.Follow, !r.metFailure, s2.HasCode(err, s2.CodeUnavailable) && time.Since(r.progressed) < r.patience:
		r.Errorf("a worker must not give up without a cause, or before its patience ends: %v", err)
	}
}

// noteRead models the pauses after failures, which double up to 20 seconds for an outage, and else to ten minutes.
func (r *modelRun) noteRead(key string, err error) {
	last, longest := r.retries[key], 10*time.Minute
	// A pause counts from a read's first request, and its second may have failed.
	if time.Now().Add(r.latency).Before(last.at) && !r.ended[r.generation] { // In a repeated generation, the failures may be of another history.
		r.Errorf("a failing stream must be asked ever less often: after %d failures it is %v early", last.failures, time.Until(last.at))
	}
	switch {
	case err == nil:
		r.coverage.Event(r.Case, "a failed stream is read again", last.failures > 0)
		if last.failures > 0 {
			r.progressed = time.Now()
			r.retries[key] = retried{excuses: time.Now()}
		}
		return
	case s2.HasCode(err, hanging):
		r.hangEnds, longest = time.Now().Add(25*time.Second), 20*time.Second
		if last.failures == 0 { // The worker cannot know it yet.
			r.hold(25 * time.Second)
		}
	case isStarsFailure(err):
		longest = 20 * time.Second
	}
	next := retried{failures: last.failures + 1, at: time.Now().Add(min(2*time.Second<<min(last.failures, 10), longest)), excuses: last.excuses}
	if !errors.As(err, new(harmless)) {
		next.excuses = next.at
	}
	r.retries[key], r.metFailure = next, true
}

// excuseUnnoticeableRestore forgets what the worker has passed if a restore has repeated a generation, and has left
// nothing to compare: the record before the position was skipped, or is gone.
func (r *modelRun) excuseUnnoticeableRestore(v *version, from uint64) {
	passed := r.passed[v.ID]
	next := uint64(len(passed))
	if !r.ended[r.generation] || v.beginsWith(passed) || next > uint64(len(v.timestamps)) || from+1 < next {
		return
	}
	isLost := v.lost != nil && v.lost.First < next && next <= v.lost.Last+1
	if passed[next-1] == 0 || next <= v.first || isLost {
		r.passed[v.ID] = make([]uint64, next)
	}
}

// fails reports whether a function of the program fails now.
func (r *modelRun) fails(function string) bool {
	if r.failing != function {
		return false
	}
	r.failing, r.hasFailed = "", true
	return true
}

// pass moves a stream on from a number. Only a notice may come again, if the program has failed just after it.
func (r *modelRun) pass(id string, from uint64, timestamps []uint64) {
	had := r.passed[id]
	if from > uint64(len(had)) || slices.ContainsFunc(had[from:], func(t uint64) bool { return t != 0 }) {
		r.Errorf("a stream must go on at its position: %s is at %d, and goes on at %d", id, len(had), from)
		return
	}
	r.passed[id] = slices.Concat(had[:from], timestamps)
}

func (r *modelRun) handle(stream s2.StreamTail, records []s2.SequencedRecord) error {
	r.Lock()
	defer r.Unlock()
	r.Logf("the worker gets %d records of %s (%s) from %d", len(records), stream.Name, stream.ID, records[0].SeqNum)
	if r.fails("Handle") {
		return errOfProgram
	}
	if r.handled == 0 {
		r.handledAt = time.Now()
	}
	for _, record := range records {
		r.pass(stream.ID, record.SeqNum, []uint64{record.Timestamp})
	}
	r.handled, r.deliveredAfter[stream.ID] = r.handled+len(records), r.restores
	passed := r.passed[stream.ID]
	isOfOneVersion := r.someVersion(stream.ID, func(v *version) bool { return v.Name == stream.Name && v.beginsWith(passed) })
	if !isOfOneVersion || r.handled > r.room || uint64(len(passed)) > *stream.MinTail {
		r.Errorf("records must be those of their stream, below its listed tail and within the room: %s has %v", stream.Name, passed)
	}
	return nil
}

func (v *version) beginsWith(passed []uint64) bool {
	return len(passed) <= len(v.timestamps) && slices.EqualFunc(passed, v.timestamps[:len(passed)], func(p, t uint64) bool { return p == 0 || p == t })
}

func (s *modelSeed) someVersion(id string, holds func(*version) bool) bool {
	all := slices.AppendSeq(slices.Clone(s.history), maps.Values(s.live))
	return slices.ContainsFunc(all, func(v *version) bool { return v.ID == id && holds(v) })
}

func (r *modelRun) flush() error {
	r.Lock()
	defer r.Unlock()
	if r.fails("Flush") {
		return errOfProgram
	}
	if waited := time.Since(r.handledAt); r.handled > 0 && waited > 2*time.Second && !r.metOutage {
		r.Errorf("records must be flushed every second: these have waited for %v", waited)
	}
	if r.initial == nil {
		r.initial = maps.Clone(r.listed)
	}
	r.saved, r.handled = maps.Clone(r.passed), 0
	return nil
}

func (r *modelRun) report(n client.Notice) {
	r.Lock()
	defer r.Unlock()
	r.Logf("the worker reports of %s: %v", n.ID, n)
	some := func(holds func(*version) bool) bool { return r.someVersion(n.ID, holds) }
	isLost := func(v *version, from uint64) bool {
		return v.lost != nil && v.lost.First <= from && n.To <= v.lost.Last+1
	}
	isTrue, isMissed := true, false
	switch n.Kind {
	case client.Trimmed:
		isTrue, isMissed = some(func(v *version) bool { return n.To <= v.first }), n.From > 0 || n.To > r.initial[n.ID]
		isMissed = isMissed || (r.rolledBack && n.Missed)
		if n.From == 0 && r.metOutage { // The first list may have been cut short.
			isMissed = n.Missed
		}
		r.pass(n.ID, n.From, make([]uint64, n.To-n.From))
	case client.Lost:
		isTrue, isMissed = some(func(v *version) bool { return isLost(v, n.From) }), true
		r.pass(n.ID, n.From, make([]uint64, n.To-n.From))
	case client.Unchecked:
		if n.Err != nil {
			isTrue = r.judgeUnreadable(n)
			break
		}
		isTrue = r.restores > 0 && some(func(v *version) bool {
			wasRead := some(func(read *version) bool { return read.CreatedAt.Equal(v.CreatedAt) && read.beginsWith(r.passed[n.ID]) })
			return wasRead && (n.To <= v.first || isLost(v, n.To-1))
		})
		r.passed[n.ID] = make([]uint64, n.To)
	case client.Diverged:
		isTrue, isMissed = r.rolledBack, true
		delete(r.passed, n.ID)
	case client.Deleted:
		looksDeleted := r.listedIn[idInGeneration{n.ID, r.generation}] // A restore has repeated its generation.
		isTrue = some(func(v *version) bool { return v.deleted }) || (r.rolledBack && (n.Restored || looksDeleted))
		isTrue = isTrue && (r.restores > 0 || (!n.Restored && n.To >= r.listed[n.ID]))
		isMissed = n.Restored || n.From < n.To
		r.pass(n.ID, n.From, nil)
		delete(r.passed, n.ID)
		r.deletionAt = time.Now()
		// A restore may bring the stream back. The worker then knows nothing of its failures.
		maps.DeleteFunc(r.retries, func(key string, _ retried) bool { return strings.HasPrefix(key, n.ID+" ") })
	case client.Unlisted:
		r.unlisted[n.ID] = true
	case client.ReadFailed, client.ListFailed, client.NoStreams:
	}
	if !isTrue || n.Missed != isMissed {
		r.Errorf("a notice must be true, and say whether records are missed: %#v", n)
	}
}

// checkDelivered requires that a following worker has saved what was listed for a round, and for the time of its reads.
func (s *modelSeed) checkDelivered() {
	r, within := s.run, 7*time.Second+60*s.latency
	if !r.Follow || time.Since(latest(s.heldUntil, s.outageEnds)) < within {
		return
	}
	isDue := func(v *version) bool {
		since := v.changed
		for key, retry := range r.retries {
			if key == fmt.Sprint(v.ID, " ", s.generation) {
				since = latest(since, retry.excuses)
			}
			if strings.HasPrefix(key, v.ID+" ") && retry.failures > 0 { // It takes turns with those that hang.
				since = latest(since, s.hangEnds)
			}
		}
		return time.Since(since) > within && strings.HasPrefix(v.Name, r.Prefix)
	}
	exists := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(s.live)) {
		v := s.live[name]
		exists[v.ID] = true
		works := v.trouble == "" && (v.damage.isHarmless || !v.isDamaged(v.damage.seqNum))
		if saved := s.saved[v.ID]; works && isDue(v) && (uint64(len(saved)) < v.listed || !v.beginsWith(saved)) {
			s.Errorf("a stream that works must be delivered within seconds: %s has %v of %v", name, saved, v.timestamps[:v.listed])
		}
	}
	for id := range s.saved {
		awaitsSave := r.passed[id] == nil && time.Since(r.deletionAt) < 2*time.Second
		if !exists[id] && !awaitsSave && !s.unlisted[id] && !s.someVersion(id, func(v *version) bool { return !isDue(v) }) {
			s.Error("a stream that is gone must be reported within seconds")
		}
	}
}
