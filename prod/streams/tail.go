package streams

import (
	"context"
	"errors"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
)

// requestTail is what one request knows of its stream's tail.
// Invariant: every tail that the request gets was confirmed after the request began. A confirmation
// takes a request to the metastore, and each of the first three fields spares one.
type requestTail struct {
	opened    *s2.Position // found with the stream, until the first Tail
	confirmed *s2.Position // the last result of Tail, until the next Read
	awaited   *uint64      // the record of the last Await, until the next Tail or Read

	leavesIdle bool           // no star is asked to lead the stream; see readIdle
	reached    bool           // a Read has come to the tail, so the request gets all that follows, trimmed or not
	ofLeader   bool           // the leader has given the last tail
	unabsorbed []serve.Extent // otherwise: where the last records are
}

// Tail is where the stream ends.
func (s *stream) Tail(ctx context.Context) (s2.Position, error) {
	s.tail.awaited, s.tail.confirmed = nil, nil
	tail, err := s.askTail(ctx)
	if err == nil {
		s.tail.confirmed = &tail
	} else if s.purpose == api.ToAppend { // An append of no lines is answered with the tail.
		err = s.service.orRetry(ctx, s.at, s.known, err)
	}
	return tail, err
}

// tailToRead is where a Read ends. A request's first page goes by the result of Tail.
func (s *stream) tailToRead(ctx context.Context) (s2.Position, error) {
	confirmed := s.tail.confirmed
	s.tail.confirmed = nil
	if confirmed != nil && s.page != (star.Page{}) {
		return *confirmed, nil
	}
	return s.askTail(ctx)
}

// lookAgain is how long a request that goes on may not see that its stream was deleted.
const lookAgain = 2 * time.Second

func (s *stream) askTail(ctx context.Context) (s2.Position, error) {
	if opened := s.tail.opened; opened != nil {
		s.tail.opened = nil
		return *opened, nil
	}
	if time.Since(s.known.read) > lookAgain && (!s.tail.reached || !s.service.unchanged(ctx, s.known)) {
		k, err := s.service.read(ctx, s.at, s.known.id)
		if err != nil {
			return s2.Position{}, s.tell(err, api.ToRead, "look at")
		}
		s.known = k
	}
	// An awaited record is newer than the request, and its acknowledgement has proved that the star leads.
	awaited := s.tail.awaited
	s.tail.awaited = nil
	if awaited != nil && s.tail.reached && s.star.Leads(s.known.id) {
		if end := s.star.Acknowledged(s.known.id); end.Next > *awaited {
			return s2.Position{SeqNum: end.Next, Timestamp: end.Timestamp}, nil
		}
	}
	tail, err := s.findTail(ctx)
	if err != nil {
		return s2.Position{}, s.tell(err, api.ToRead, "ask for the tail of")
	}
	return tail, nil
}

// findTail asks the stream's leader for the tail. While etcd is full no star can become the
// leader, and one that is may be stalled: then the stream's chain is read instead.
func (s *stream) findTail(ctx context.Context) (s2.Position, error) {
	gauge := s.service.Session.Pressure()
	s.tail.ofLeader, s.tail.unabsorbed = false, nil
	if !gauge.Full() && !s.tail.leavesIdle {
		waiting := s.service.tailContext()
		tail, err := s.askLeader(waiting)
		if err == nil {
			s.tail.ofLeader = true
			return positionOf(tail), nil
		}
		if gauge.Admit(core.RefuseTrims) == nil {
			if errors.Is(waiting.Err(), context.DeadlineExceeded) {
				err = s2.Errorf(s2.CodeUnavailable, "the server that leads stream %s/%s has not reported its tail within %v, and may be unable to write to its buckets or to the metastore: try again", s.at.Basin, s.at.Stream, s.service.openTimeout())
			}
			return s2.Position{}, err
		}
	}
	tail, unabsorbed, err := s.service.Session.TailWithoutLeader(ctx, s.known.id)
	s.tail.unabsorbed = unabsorbed
	return positionOf(tail), err
}

func positionOf(t serve.Tail) s2.Position { return s2.Position{SeqNum: t.Next, Timestamp: t.Timestamp} }

func (s *stream) askLeader(ctx context.Context) (serve.Tail, error) {
	var fresh resolve.Try // A tail that finds no leader lets the stream be placed anew.
	if err := s.checkLeader(ctx, s.known, fresh); err != nil {
		return serve.Tail{}, err
	}
	tail, err := s.star.Tail(ctx, s.known.id)
	if errors.Is(err, records.ErrUndecided) && s.hasMissedAMove() { // The star has closed.
		return tail, errMoved
	}
	if records.Reason(err) == serve.NotOpen { // It may have lost its session, and can lead the stream again.
		s.star.Leave(s.known.id)
		var star *star.Star
		if star, err = s.service.lead(ctx, s.known, fresh); err == nil {
			s.star = star
			tail, err = star.Tail(ctx, s.known.id)
		}
	}
	return tail, err
}

// sharedFor is how long new tails join the same tailWait.
const sharedFor = 250 * time.Millisecond

// tailWait is a context that many tails share, so that none needs a timer of its own.
type tailWait struct {
	ctx   context.Context
	begun time.Time
}

// tailContext returns a context that ends after about openTimeout, or when etcd becomes full. It
// does not end with the request: a tail whose client has gone waits as long as the others.
func (s *Service) tailContext() context.Context {
	if w := s.tails.Load(); w != nil && time.Since(w.begun) < sharedFor && w.ctx.Err() == nil {
		return w.ctx
	}
	limited, cancel := context.WithTimeout(context.Background(), s.openTimeout()+sharedFor)
	ctx, done := s.Session.Pressure().UnlessFull(limited)
	context.AfterFunc(ctx, func() { done(); cancel() })
	s.tails.Store(&tailWait{ctx, time.Now()})
	return ctx
}
