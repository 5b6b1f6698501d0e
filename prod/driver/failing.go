package driver

import (
	"context"
	"errors"
	"slices"
	"time"

	"nova/core"
)

const (
	// mostWaiting is how many failed requests of a store wait for their line. Further ones are only counted.
	mostWaiting = 10
	// At most mostSuspects writes are remembered to have failed once. A full list is emptied when it is
	// suspectLife old, which outlasts the longest pause of a duty.
	mostSuspects = 1024
	suspectLife  = 30 * time.Minute
)

// failingObjects finds the requests that keep failing on one object while the store answers others. No outage
// reports those. It reads no clock.
//
// A read or a delete counts once the driver has used up its tries. A write is sent once, so it counts when it fails
// again. Such a request then waits until other answers show that no outage is beginning, which has a line of its own.
type failingObjects struct {
	waiting map[string]*waitingFailures // by the name under which an outage would be reported

	suspects      map[objectRequest]bool // writes that have failed once
	suspectsSince time.Time
}

// objectRequest is what the repetitions of a request have in common.
type objectRequest struct {
	object core.Obj
	kind   core.Kind
	place  int64 // of a read in its object, or of a part in its upload
}

func requestOf(op *core.Op) objectRequest {
	if op.Kind == core.KUploadPart || op.Kind == core.KCopyPart {
		return objectRequest{op.Obj(), op.Kind, int64(op.Num)}
	}
	return objectRequest{op.Obj(), op.Kind, op.Off}
}

type waitingFailures struct {
	first    time.Time
	answers  int // since then
	requests []failedRequest
	more     int64 // beyond mostWaiting
}

type failedRequest struct {
	objectRequest
	op  string
	err error
}

func (f *failingObjects) fail(now time.Time, what string, op *core.Op, err error) {
	request := requestOf(op)
	if bringsBytes(op) && !f.suspects[request] {
		f.suspect(now, request)
		return
	}
	if f.waiting == nil {
		f.waiting = map[string]*waitingFailures{}
	}
	w := f.waiting[what]
	if w == nil {
		w = &waitingFailures{first: now}
		f.waiting[what] = w
	}
	switch {
	case slices.ContainsFunc(w.requests, func(r failedRequest) bool { return r.objectRequest == request }):
	case len(w.requests) < mostWaiting:
		w.requests = append(w.requests, failedRequest{request, op.String(), err})
	default:
		w.more++
	}
}

// suspect keeps the earlier writes if there are too many, so that some are recognized however many fail in turn.
func (f *failingObjects) suspect(now time.Time, write objectRequest) {
	isFull := len(f.suspects) == mostSuspects
	if f.suspects == nil || (isFull && now.Sub(f.suspectsSince) >= suspectLife) {
		f.suspects, f.suspectsSince = map[objectRequest]bool{}, now
	}
	if len(f.suspects) < mostSuspects {
		f.suspects[write] = true
	}
}

// answer returns the failures that are now to be logged, and how many others there were.
func (f *failingObjects) answer(now time.Time, what string, op *core.Op) (_ []failedRequest, more int64) {
	request := requestOf(op)
	delete(f.suspects, request)
	w := f.waiting[what]
	if w == nil {
		return nil, 0
	}
	w.requests = slices.DeleteFunc(w.requests, func(r failedRequest) bool { return r.objectRequest == request })
	w.answers++
	if len(w.requests) > 0 && w.answers < backRequests && now.Sub(w.first) < backAfter {
		return nil, 0
	}
	delete(f.waiting, what)
	return w.requests, w.more
}

// hearObject takes note of an answer that Hear has seen. It returns the requests that are now known to keep failing.
func (i *Incidents) hearObject(op *core.Op, r core.Reply, err error) (_ []failedRequest, more int64) {
	if op.IsMeta() || op.Store == "" {
		return nil, 0
	}
	store, what := string(op.Store), string(op.Store)
	if bringsBytes(op) {
		what = WritesTo(store)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	isAway := func(what string) bool { return i.all[what] != nil && i.all[what].away }
	switch {
	case isAway(store):
		delete(i.failing.waiting, store)
		delete(i.failing.waiting, WritesTo(store))
	case isAway(what):
		delete(i.failing.waiting, what)
	case r.Outcome == core.Refused: // It is logged at once, and the store may never have seen it.
	case r.Outcome != core.Unknown:
		return i.failing.answer(time.Now(), what, op)
	case err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, ErrNotSent):
		i.failing.fail(time.Now(), what, op, err)
	}
	return nil, 0
}
