package client_test

import (
	"errors"
	"fmt"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

const (
	workerPassesDamage  = "a worker goes on after a record that fails for good"
	workerWaitsAtDamage = "a worker cannot compare such a record after a restore"
	readerPassesDamage  = "a reader goes on after a record that fails for good"
)

// damage is a record that fails for good, as one whose object is missing does. Later ones can be read.
type damage struct {
	seqNum      uint64
	code        s2.Code // "": there is no such record
	isHarmless  bool    // the consumer has passed it since the last restore, and so must go on
	mustCompare bool    // a new generation has begun since, so the consumer must wait for it
}

var errMissing = s2.Errorf(s2.CodeUnavailable, "its object is missing")

func (d damage) affects(seqNum uint64) bool { return d.code != "" && d.seqNum == seqNum }

// harmless is the error of a record that nobody needs any more.
type harmless struct{ error }

func (h harmless) Unwrap() error { return h.error }

func (d damage) refusal() error {
	err := s2.Errorf(d.code, "its object is missing")
	if d.isHarmless {
		return harmless{err}
	}
	return err
}

func isStarsFailure(err error) bool {
	return s2.HasCode(err, s2.CodeUnavailable) || s2.HasCode(err, s2.CodeStorage)
}

// isDamaged reports whether a read fails at a record. One that is trimmed or lost is not fetched.
func (v *version) isDamaged(n uint64) bool {
	isLost := v.lost != nil && v.lost.First <= n && n <= v.lost.Last
	return v.damage.affects(n) && v.first <= n && n < uint64(len(v.timestamps)) && !isLost
}

// damageDelivered damages the last record that the worker has saved of each stream, and mostly appends new ones.
func (s *modelSeed) damageDelivered() {
	code := steptest.Pick(s.Case, "code", s2.CodeUnavailable, s2.CodeStorage)
	for _, name := range s.names {
		v := s.live[name]
		if v == nil || len(s.saved[v.ID]) == 0 {
			continue
		}
		isCurrent := s.deliveredAfter[v.ID] == s.restores && !s.ended[s.generation] && v.beginsWith(s.run.passed[v.ID])
		v.damage, v.changed = damage{seqNum: uint64(len(s.saved[v.ID]) - 1), code: code, isHarmless: isCurrent}, time.Now()
		s.append(name)
	}
}

// followUp is the reads of a stream that follow a star's failure at once.
type followUp struct {
	at      time.Time // of the last answer
	star    string
	answers []error
}

// showsLastFailsAlone reports whether a read has succeeded, and the next has failed again.
func (f followUp) showsLastFailsAlone() bool {
	return len(f.answers) >= 2 && f.answers[0] == nil && isStarsFailure(f.answers[1])
}

func (f followUp) hasSucceeded() bool { return len(f.answers) == 3 && f.answers[2] == nil }

func (r *modelRun) isFollowUp(id string) bool {
	return time.Since(r.followUps[id].at) <= r.latency && !r.followUps[id].hasSucceeded()
}

// noteAnswer allows a read that a star has failed to go on with the next record, the last one again, and the new ones.
func (r *modelRun) noteAnswer(id, generation, star string, err error) {
	key, f := id+" "+generation, r.followUps[id]
	if !r.isFollowUp(id) {
		delete(r.followUps, id)
		if r.noteRead(key, err); isStarsFailure(err) {
			r.followUps[id] = followUp{at: time.Now(), star: star}
		}
		return
	}
	mayFollow := len(f.answers) == 0 || (len(f.answers) == 1 && f.answers[0] == nil) || (len(f.answers) == 2 && f.showsLastFailsAlone())
	if !mayFollow || star != f.star {
		r.Errorf("a failed read must be followed only by reads that look past its first record, at the same star: %s after %+v", star, f)
	}
	f.at, f.answers = time.Now(), append(f.answers, err)
	r.followUps[id] = f
	switch {
	case s2.HasCode(err, hanging):
		r.hangEnds = time.Now().Add(25 * time.Second)
		r.hold(25 * time.Second)
	case f.hasSucceeded():
		if r.retries[key].failures > 1 { // The first request of this read has counted as one.
			r.progressed = time.Now()
		}
		r.retries[key] = retried{excuses: time.Now()}
	}
	if failed, ok := r.retries[key]; ok && err != nil && !errors.As(err, new(harmless)) {
		failed.excuses = latest(failed.excuses, failed.at)
		r.retries[key] = failed
	}
}

// judgeUnreadable reports whether a worker may go on without having read its last record again.
func (r *modelRun) judgeUnreadable(n client.Notice) bool {
	v := r.live[n.Stream]
	isDamaged := v != nil && v.ID == n.ID && v.isDamaged(n.To-1)
	r.coverage.Event(r.Case, workerPassesDamage, isDamaged && v.damage.isHarmless)
	if v == nil || !v.beginsWith(r.passed[n.ID]) {
		r.passed[n.ID] = make([]uint64, n.To)
	}
	return r.followUps[n.ID].showsLastFailsAlone() && (!isDamaged || !v.damage.mustCompare)
}

// batchRead is an answered read outside a session.
type batchRead struct {
	from       string
	generation int
	err        error
}

func (s *oneStream) refuseDamaged(ask *s2.Read) error {
	if n := max(ask.Start, s.first); n < s.tail().SeqNum && s.damage.affects(n) {
		return errMissing
	}
	return nil
}

// damagePassed damages the last record that the reader has passed, and ends its session.
func (s *restoredReader) damagePassed() {
	if s.passed == nil {
		return
	}
	s.damage = damage{seqNum: s.passed.SeqNum, code: s2.CodeUnavailable, isHarmless: !s.hasDiverged() && s.seenIn == s.generation}
	s.restores++
	s.wake()
	s.produce(steptest.Pick(s.Case, "records", 1, 0, 5))
}

// onlyPassedFails reports whether the reader has just read the next record in its own generation, and then not the last.
func (s *restoredReader) onlyPassedFails() bool {
	if len(s.batchReads) < 2 {
		return false
	}
	next, last := s.batchReads[len(s.batchReads)-2], s.batchReads[len(s.batchReads)-1]
	s.coverage.Event(s.Case, readerPassesDamage, s.damage.isHarmless && s.damage.affects(s.passed.SeqNum))
	return next == batchRead{from: fmt.Sprint(s.passed.SeqNum + 1), generation: s.seenIn} && last.from == fmt.Sprint(s.passed.SeqNum) && isStarsFailure(last.err)
}
