package host

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/core/keys"
	"nova/prod/s2"
)

// excuse is something that would fail a run, unless the record of a fault explains it. None covers a wrong answer.
type excuse string

const (
	failedRequest   excuse = "a request fails"
	refusedRequest  excuse = "a request gets 429"
	sentElsewhere   excuse = "a request ends because a star stops"
	cutLines        excuse = "lines end undecided because their star stops"
	changedStream   excuse = "a request ends because a stream was deleted or has changed its class"
	notCreated      excuse = "the first use of a deleted stream's name creates none"
	lateRecords     excuse = "a follower gets records or its end at the wrong time"
	lateWrite       excuse = "a setting is written after its request was answered"
	oldSettings     excuse = "an append follows outdated settings"
	oldRows         excuse = "an answer may be from the rows of a lost metastore"
	lateLapse       excuse = "a request outlives its token for a while"
	failedCommand   excuse = "a recovery, a declaration or the Go client's writer fails"
	disorderlyEnd   excuse = "a process does not end in good order"
	refusedStore    excuse = "a process refuses its metastore"
	bypassedCache   excuse = "the object cache is not judged"
	brokenInvariant excuse = "an invariant is violated by lost objects"
)

// of picks the records of some kinds of fault.
func of(kinds ...fault) func(*injection) bool {
	return func(i *injection) bool { return slices.Contains(kinds, i.fault) }
}

// isFailure reports whether something has broken. The other records are of things that operators and clients may do.
func (i *injection) isFailure() bool {
	return !of(starRestarted, auditorRestarted, streamDeleted, classChanged, strayAdded, clientLeft, landedLate)(i)
}

// hindersStars reports whether a star has seen a failure that can keep it from serving a request.
func (i *injection) hindersStars() bool {
	return i.isFailure() && !of(keyRefused, pageCut, logSlow)(i) && (i.seenByAll || slices.ContainsFunc(i.seenBy, (*process).isStar))
}

// delaysStars is hindersStars, or a stop of one.
func (i *injection) delaysStars() bool { return i.hindersStars() || i.fault == starRestarted }

// excused reports whether a fitting fault, or its aftermath, has met the request.
func (x *exchange) excused(e excuse, fits func(*injection) bool) bool {
	return x.user.r.net.excuses(e, since(x.began), fits)
}

// isUnavailable reports whether a fault has kept a star from deciding.
func (x *exchange) isUnavailable() bool {
	undecided := x.status == 0 || x.status == http.StatusTooManyRequests || x.status >= http.StatusInternalServerError
	return undecided && x.mayFail(x.err)
}

// mayFail reports whether a fault explains a transient error. Without faults a star may send a client
// elsewhere, but it knows what became of each request.
func (x *exchange) mayFail(err error) bool {
	reading := strings.HasPrefix(x.what, http.MethodGet)
	_, answered := errors.AsType[*s2.Error](err)
	moved := s2.HasCode(err, s2.CodeHotServer) || reading && !answered // Lines have no other way to end with an error.
	// A forwarded read gets unavailable when its leader closes.
	closed := moved || !answered || s2.HasCode(err, s2.CodeServerDraining) || reading && s2.HasCode(err, s2.CodeUnavailable)
	switch {
	case s2.HasCode(err, s2.CodeRateLimited):
		waited := x.user.r.shape.batch.Overload > 0 || time.Since(x.began) > time.Second
		return x.excused(refusedRequest, func(i *injection) bool {
			return of(metastoreFull, metastoreNearlyFull, diskFull)(i) || waited && i.hindersStars()
		})
	case closed && x.excused(sentElsewhere, x.isEndedBy), moved && x.excused(changedStream, x.isDisturbedBy):
		return true
	case x.cutShort && s2.Undecided(err) && x.excused(cutLines, x.meetsStop):
		return true
	}
	return x.excused(failedRequest, func(i *injection) bool { return i.hindersStars() || i == x.left && !answered })
}

// meetsStop reports whether the request's own star has been stopping during it.
func (x *exchange) meetsStop(i *injection) bool {
	return i.fault == starRestarted && i.touched == x.to.name && i.lasts(x.began)
}

// isEndedBy reports whether a stop may end the request. Where one server stops at a time, the others hide
// that, except from slow lines. The server itself goes on for its shutdown delay.
func (x *exchange) isEndedBy(i *injection) bool {
	if shape := &x.user.r.shape; shape.weather == calm && !x.slowLines {
		return x.meetsStop(i) && time.Since(i.from) >= shape.shutdownDelay
	}
	return i.fault == starRestarted
}

// isDisturbedBy reports whether the request's name has lost a stream, of which a star learns only at its next
// use. A star that hands one stream over to another class interrupts all of its streams.
func (x *exchange) isDisturbedBy(i *injection) bool {
	return i.fault == streamDeleted && i.touched == keys.Name(x.basin, x.name) || i.fault == classChanged
}
