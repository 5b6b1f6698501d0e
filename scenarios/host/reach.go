package host

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"nova/core/format"
	"nova/core/keys"
)

// This file says which faults can have failed a client's request. A star forwards only requests for records, and only
// to the stream's leader. It also repeats nearly every request to a store, so one fault is rarely enough.

const (
	// briefAftermath is how long the fault of one request outlasts it, while no stream changes its leader.
	// The pauses between four tries add up to 350 ms.
	briefAftermath = 500 * time.Millisecond
	// outageAftermath is the same for an outage. A process looks at a silent store every second.
	outageAftermath = 2 * time.Second
	// backlogAftermath is how long delayed appends may overload a star.
	backlogAftermath = 3 * time.Second
	// fatalDelay can cost a try. That has Dials.Service, at least 500 ms, of which other waits take a part.
	fatalDelay = 400 * time.Millisecond
)

// hop is the kind of single request that a fault has hit.
type hop int

const (
	noHop hop = iota // the fault is not that of one request
	toStar
	toObject
	toReadRows
	toWriteRows
	toLease
)

// leadership is a stream's place on an open chain of a registered star of its class. Of any other stream it
// has only the star that has led it last, if any.
type leadership struct {
	star          string
	stream, epoch uint64
	registered    int64 // the revision of the star's row
}

func (l *ledger) leadershipOf(t target) leadership {
	meta, id := &l.s.world.Meta, l.idOf(&topic{basin: t.basin, name: t.name})
	row, _ := meta.Lookup(keys.Writer(id))
	writer, err := format.DecodeWriter(row.Val)
	if err != nil || writer.Star == "" {
		return leadership{}
	}
	row, _ = meta.Lookup(keys.ChainHead(writer.Star, writer.Epoch))
	head, err := format.DecodeChainHead(row.Val)
	star, registered := meta.Lookup(keys.Star(writer.Star))
	if err != nil || head.State != format.ChainOpen || !registered || !strings.HasSuffix(writer.Star, l.descriptor(id).Class.String()) {
		return leadership{star: writer.Star}
	}
	return leadership{writer.Star, id, writer.Epoch, star.Rev}
}

// nodeOf returns the name of a star's node, which precedes the class in its id.
func nodeOf(star string) string {
	parts := strings.Split(star, "-")
	return parts[max(len(parts)-2, 0)]
}

// failure is a request that has failed with a transient error.
type failure struct {
	span
	route         string
	node          string     // to which it was sent
	before, after leadership // of its stream
	moved         bool       // the error may say that the stream has left its leader
	broken        bool       // its connection has ended without an answer, before the client's patience
}

// failure describes a request that has just ended. The lock of the stores is held.
func (x *exchange) failure() failure {
	return failure{span: since(x.began), route: x.route, node: x.to.name, before: x.led, after: x.user.r.told.leadershipOf(x.target)}
}

// needsLeader reports whether the request may go on to another star.
func (f *failure) needsLeader() bool {
	return f.route == appendRoute || f.route == readRoute || f.route == tailRoute
}

// lacksLeader reports whether the request may have met a change of leader. Any star may then settle the old chain
// or take the stream, and a fault that has cost a lease or a chain has its whole aftermath.
func (f *failure) lacksLeader() bool {
	return f.needsLeader() && (f.moved || f.before.epoch == 0 || f.before != f.after)
}

// involves reports whether a star that may have worked on the request has seen a fault.
func (f *failure) involves(i *injection) bool {
	if i.blocks != "" {
		waits := func(star string) bool { return star == "" || star == i.blocks }
		return f.lacksLeader() && (waits(f.before.star) || waits(f.after.star))
	}
	return i.seenByAll || slices.ContainsFunc(i.seenBy, func(p *process) bool {
		return p.isStar() && (p.node.name == f.node || f.lacksLeader() || f.needsLeader() && p.node.name == nodeOf(f.before.star))
	})
}

// share returns what a fault contributes to the failure. The shares of all faults must add up to 1.
func (f *failure) share(i *injection) float64 {
	switch {
	case !i.hindersStars() || !f.involves(i):
		return 0
	case i.hop == noHop:
		return oneIf(f.meets(i))
	case !f.lacksLeader() && !i.lasts(f.from.Add(-briefAftermath)):
		return 0
	case i.fault == slowRequest || i.fault == slowAnswer:
		return f.shareOfTry(i) * min(1, float64(i.over.Sub(i.from))/float64(fatalDelay))
	}
	return f.shareOfTry(i)
}

// meets reports whether a fault that lasts can have failed the request.
func (f *failure) meets(i *injection) bool {
	outage := of(metastoreAway, metastoreReconnected, starCut, storeAway, storeHung, storeEmpty)(i)
	switch {
	case f.lacksLeader():
		return true
	case f.broken && !f.needsLeader() && (outage || of(bucketAway, metastoreFull, metastoreNearlyFull)(i)):
		return false // A star answers, whatever its stores do.
	case outage, i.fault == processFroze, !f.needsLeader() && of(starKilled, bucketAway)(i): // A chain outlasts the last two.
		return i.lasts(f.from.Add(-outageAftermath))
	}
	return true
}

// shareOfTry is one over the number of tries that the request has for what a fault has hit, or 0 if it does not need that.
func (f *failure) shareOfTry(i *injection) float64 {
	_, object, _ := strings.Cut(i.touched, "/")
	_, object, _ = strings.Cut(object, "/") // after the bucket and the cluster
	switch {
	case f.lacksLeader():
		return 1
	case i.hop == toStar:
		return oneIf(f.broken || f.needsLeader())
	case f.broken && !f.needsLeader(), i.hop == toLease: // A lease that is lost shows as a change of leader.
		return 0
	case i.hop == toReadRows:
		return 1.0 / 4 // driver.Options.Tries
	case i.hop == toWriteRows && !strings.HasPrefix(f.route, http.MethodGet) && f.route != appendRoute:
		return 1 // A transaction is sent once.
	case i.hop == toObject && strings.HasPrefix(object, keys.SlotsPrefix):
		return oneIf(f.needsLeader())
	case i.hop == toObject && strings.HasPrefix(object, "data/"):
		name, err := keys.ParseSettled(object)
		return oneIf(f.needsLeader() && f.route != appendRoute && (err != nil || name.Stream == f.before.stream))
	}
	return 1.0 / 2 // Any answer may wait for the change log, which the gate tries to write twice.
}

func oneIf(holds bool) float64 {
	if holds {
		return 1
	}
	return 0
}

// explains reports whether the faults suffice for a failure.
func (l *faultLog) explains(f failure) bool {
	sum := 0.0
	return l.excuses(failedRequest, f.span, func(i *injection) bool {
		sum += f.share(i)
		return sum >= 1
	})
}

// isQueuedBy reports whether a fault may have overloaded a star of the request. Requests that wait for another star hold memory too.
func (f *failure) isQueuedBy(i *injection) bool {
	return i.hindersStars() && (i.hop == noHop || f.involves(i) && (f.lacksLeader() || i.lasts(f.from.Add(-backlogAftermath))))
}

// meetsHandOver reports whether an append has reached a star that hands a stream over to another class. Such a
// star lets all of its appends wait until its chain is settled.
func (f *failure) meetsHandOver(i *injection) bool {
	if f.route != appendRoute || i.handedBy == "" || !i.lasts(f.from.Add(-outageAftermath)) {
		return false
	}
	return i.handedBy == f.before.star || i.handedBy == f.after.star || nodeOf(i.handedBy) == f.node
}
