package host

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/core/keys"
	"nova/prod/gate"
	"nova/prod/mirror"
	"nova/prod/s2"
)

// exemption is something that a judge lets pass. A run counts the uses of each, and make host the seeds that use it.
type exemption struct {
	What       string
	SkipsCheck bool
}

func (e exemption) String() string { return e.What }

// exemptions lists all that follow.
var exemptions []exemption

func enlist(e exemption) exemption {
	exemptions = append(exemptions, e)
	return e
}

func accepting(what string) exemption { return enlist(exemption{What: what}) }
func skipping(check string) exemption { return enlist(exemption{What: check, SkipsCheck: true}) }

// Excuses: these fail a run, unless the record of a fault explains them. See faultLog.excuses.
var (
	failedRequest   = accepting("a request fails")
	refusedRequest  = accepting("a request gets 429")
	sentElsewhere   = accepting("a request ends because a star stops")
	cutLines        = accepting("lines end undecided because their star stops")
	changedStream   = accepting("a request ends because a stream was deleted or has changed its class")
	notCreated      = accepting("a first use creates no stream, because it meets the deletion of one")
	lateRecords     = accepting("a follower gets records or its end at the wrong time")
	lateWrite       = accepting("a setting is written after its request has ended")
	oldSettings     = accepting("an append follows outdated settings")
	oldRows         = accepting("an answer may be from the rows of a lost metastore")
	lateLapse       = accepting("a request outlives its token while a star is frozen, or an append awaits its leader")
	failedCommand   = accepting("a command, a declaration or the Go client fails")
	disorderlyEnd   = accepting("a process does not end in good order")
	refusedStore    = accepting("a process refuses its metastore, or ends for its disk")
	bypassedCache   = accepting("the object cache fails, or has an object whose delete has bypassed it")
	brokenInvariant = accepting("a lost or stray object or row violates an invariant")
)

// Allowances: the judge itself knows their cause. See faultLog.allows.
var (
	hinderedCopy     = accepting("a backup copy fails beside a rival, or is interrupted, damaged or without room")
	unnamedLeftOut   = accepting("a backup copy leaves out a damaged object that no ref names")
	hinderedCommand  = accepting("a command fails that was interrupted, or was shown damaged or missing objects")
	earlyCommand     = accepting("a command asks to be run again later")
	occupiedTarget   = accepting("a recovery into an earlier result fails")
	blurredInstant   = accepting("a recovery may have any state within two clock skews of its time")
	undecidedPast    = accepting("a recovery has a batch that was never acknowledged")
	tenantWaits      = accepting("a tenant's recovery waits during faults, or while the metastore is lost")
	refusedInDeleted = accepting("a deleted stream has a refused batch, which a 412 may count")
	blurredExpiry    = accepting("a read may show or hide records that are about as old as their policy")
	shortRead        = accepting("a read of one batch ends before the tail")
	expiredOnItsWay  = accepting("a token is not issued, because it has expired on its way")
	strangerExits    = accepting("a server exits on a database that has never served the cluster")
	distantMarker    = accepting("a retention marker of a later date stays at rest")
	sparedCopy       = accepting("a server that starts on a copy of the metastore is spared faults of the change log")
)

// Checks that a run leaves out. A search fails if most of its seeds skip one.
var (
	suspendedInvariants = skipping("the invariants, while the run itself removes objects or cuts the power")
	otherMetastore      = skipping("the invariants, in a metastore that is not the cluster's")
	unrestoredCopy      = skipping("the invariants, in a backup copy until it is restored")
	noRest              = skipping("the state at rest, which takes hours with production's dials")
	noLossToVerify      = skipping("nova verify of a new loss, on a directory or after an accepted one")
	slowReader          = skipping("the delay of a slow reader's single records")
	noBasinRemoval      = skipping("the time until a deleted basin is gone, unless the run is calm")
	noDeleteOnEmpty     = skipping("the times of delete-on-empty, unless the run is calm")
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
	seen := i.seenByAll || i.blocks != "" || slices.ContainsFunc(i.seenBy, (*process).isStar)
	return seen && i.isFailure() && !of(keyRefused, pageCut, logSlow)(i)
}

// delaysStars is hindersStars, or a stop of one.
func (i *injection) delaysStars() bool { return i.hindersStars() || i.fault == starRestarted }

// movesStreams is delaysStars, or a change of class.
func (i *injection) movesStreams() bool { return i.delaysStars() || i.fault == classChanged }

// excused reports whether a fitting fault, or its aftermath, has met the request.
func (x *exchange) excused(e exemption, fits func(*injection) bool) bool {
	return x.user.r.net.excuses(e, since(x.began), fits)
}

// isUnavailable reports whether a fault has kept a star from deciding.
func (x *exchange) isUnavailable() (excused bool) {
	if x.status == 0 || x.status == http.StatusTooManyRequests || x.status >= http.StatusInternalServerError {
		x.user.r.s.locked(func() { excused = x.mayFail(x.err) })
	}
	return excused
}

// mayFail reports whether a fault explains a transient error. Without faults a star may send a client
// elsewhere, but it knows what became of each request. The lock of the stores is held.
func (x *exchange) mayFail(err error) bool {
	reading := strings.HasPrefix(x.what, http.MethodGet)
	_, answered := errors.AsType[*s2.Error](err)
	moved := s2.HasCode(err, s2.CodeHotServer) || reading && !answered // Lines have no other way to end with an error.
	// A forwarded read gets unavailable when its leader closes.
	closed := moved || !answered || s2.HasCode(err, s2.CodeServerDraining) || reading && s2.HasCode(err, s2.CodeUnavailable)
	f := x.failure()
	f.moved, f.broken = moved && x.status != 0, !answered && time.Since(x.began) < patience
	stops := func(i *injection) bool { return x.isEndedBy(i) && (f.needsLeader() || f.involves(i)) }
	disturbs := func(i *injection) bool {
		return x.isDisturbedBy(i) && (f.needsLeader() || answered && i.fault == streamDeleted)
	}
	switch {
	case s2.HasCode(err, s2.CodeRateLimited):
		refusesSoon := x.user.r.shape.batch.Overload > 0 // One append that has waited for half a second suffices.
		waited := refusesSoon || time.Since(x.began) > time.Second
		return x.excused(refusedRequest, func(i *injection) bool {
			handsOver := refusesSoon && f.meetsHandOver(i)
			queues := waited && f.isQueuedBy(i)
			return of(metastoreFull, metastoreNearlyFull, diskFull)(i) || queues || handsOver
		})
	case closed && x.excused(sentElsewhere, stops), moved && x.excused(changedStream, disturbs):
		return true
	case x.cutShort && s2.Undecided(err) && x.excused(cutLines, x.meetsStop):
		return true
	}
	hasLeft := !answered || !time.Now().Before(x.givesUp) // The answer to a cancellation can arrive in the same instant.
	return (hasLeft && x.excused(failedRequest, func(i *injection) bool { return i == x.left })) || x.user.r.net.explains(f)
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

// isDisturbedBy reports whether a star may still have taken the request's name for that of a deleted stream. A star
// that hands one stream over to another class interrupts all of its streams.
func (x *exchange) isDisturbedBy(i *injection) bool {
	if i.fault == classChanged {
		return i.lasts(x.began.Add(-outageAftermath))
	}
	return i.fault == streamDeleted && i.touched == keys.Name(x.basin, x.name) && i.lasts(x.began)
}

// mayFailCommand reports whether a fault explains the error of a command's run, which has just ended. Some run of
// that name must have seen the fault, unless it is one that fits the servers which the command uses.
func (l *faultLog) mayFailCommand(name string, began time.Time, err error, ofServers func(*injection) bool) bool {
	return l.excuses(failedCommand, since(began), func(i *injection) bool {
		if isFinding(err) {
			return i.misleads(name)
		}
		hinders := (i.isFailure() || i.fault == landedLate) && i.fault != pageCut
		seen := i.seenByAll || (i.isSeenBy(name) && i.lasts(began.Add(-outageAftermath)))
		return (hinders && seen) || ofServers(i)
	})
}

// usesNoServer is for a command that needs only the stores.
func usesNoServer(*injection) bool { return false }

func (i *injection) isSeenBy(name string) bool {
	return slices.ContainsFunc(i.seenBy, func(p *process) bool { return p != nil && p.name == name })
}

// misleads reports whether a fault can show a command something that is missing or damaged.
func (i *injection) misleads(name string) bool {
	return of(objectsLost, metastoreLost, storeEmpty, powerCut)(i) || (i.fault == bodyDamaged && i.isSeenBy(name))
}

// isFinding reports whether an error says something about the cluster's data. A request that has merely failed is
// no reason to say that.
func isFinding(err error) bool {
	if refusal, ok := errors.AsType[*s2.Error](err); ok {
		return !refusal.Retryable()
	}
	lost := errors.Is(err, mirror.ErrLoss) && !errors.Is(err, mirror.ErrRecentGap)
	return lost || errors.Is(err, mirror.ErrTargetRefused) || errors.Is(err, mirror.ErrCopyVanished) || errors.Is(err, gate.ErrSetBack)
}
