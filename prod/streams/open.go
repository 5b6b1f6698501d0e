package streams

import (
	"context"
	"errors"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/star"
	"nova/prod/star/records"
)

// Resolve finds a stream, and has a star of this process lead it unless another one does.
func (s *Service) Resolve(ctx context.Context, q resolve.Request) (api.Stream, *resolve.Destination, error) {
	arrived := time.Now()
	open, err := s.findAndOpen(ctx, &q)
	if to, ok := errors.AsType[elsewhere](err); ok {
		return nil, new(resolve.Destination(to)), nil
	}
	if err != nil {
		return nil, nil, err
	}
	if q.OnlyBatch {
		open.arrived = arrived
	}
	return open, nil, nil
}

// elsewhere ends the opening of a stream that another server has to serve. It does not leave the package.
type elsewhere resolve.Destination

func (e elsewhere) Error() string { return "the stream is served by " + e.URL }

// errReadRows says that a shortcut to a stream does not apply.
var errReadRows = errors.New("the stream's rows must be read")

// findAndOpen tries a shortcut, and otherwise reads the stream's rows.
func (s *Service) findAndOpen(ctx context.Context, q *resolve.Request) (open *stream, err error) {
	if q.Purpose == api.ToAppend && len(s.Roster.View().Self.Failing) > 0 {
		var cancel context.CancelFunc // The lookup may wait for a bucket that another server reaches.
		ctx, cancel = context.WithTimeout(ctx, s.openTimeout())
		defer cancel()
	}
	if k := s.cached(q.At); k != nil {
		open, err = s.openKnown(ctx, q, k)
	} else {
		open, err = s.openNew(ctx, q)
	}
	if !errors.Is(err, errReadRows) {
		return open, err
	}
	k, err := s.unlessOverloaded(q, func() (*known, error) { return s.find(ctx, q.At) })
	if records.Reason(err) == serve.NoStream {
		k, err = s.createOn(ctx, q)
	}
	if err == nil {
		if open, err = s.open(ctx, q, k); err == nil {
			return open, nil
		}
	}
	err = tell(err, q.Purpose, "open stream %s/%s", q.At.Basin, q.At.Stream)
	if q.Purpose == api.ToAppend {
		err = s.orRetry(ctx, q.At, k, err)
	}
	return nil, err
}

// openKnown is the shortcut for an append, a tail, or a read of a stream that was just written. The
// star checks for all three that the stream is not deleted.
func (s *Service) openKnown(ctx context.Context, q *resolve.Request, k *known) (*stream, error) {
	if q.Purpose == api.ToAppend {
		return s.openKnownToAppend(ctx, q, k)
	}
	forTail := q.Purpose == api.ToRead && q.OnlyTail && s.unchanged(ctx, k)
	forRead := q.Read != nil && knowsTrims(s.Star(k.stream.Class), k)
	if (!forTail && !forRead) || s.admit(core.RefuseAppends) != nil {
		return nil, errReadRows
	}
	open, err := s.open(ctx, q, k)
	if err != nil {
		return nil, s.shortcutError(q, k, err)
	}
	tail, err := open.findTail(ctx)
	if err != nil {
		return nil, s.shortcutError(q, k, err)
	}
	if forRead && (!open.tail.ofLeader || !knowsTrims(open.star, k) || open.star.Acknowledged(k.id).Next < tail.SeqNum) {
		return nil, errReadRows
	}
	open.tail.opened = &tail
	return open, nil
}

func (s *Service) openKnownToAppend(ctx context.Context, q *resolve.Request, k *known) (*stream, error) {
	// A key that does not fit what is known may be for a newer stream of the name. Its plaintext must
	// not get into a slot as a record of the old one.
	if q.HasKey != (k.stream.Cipher != format.Plain) {
		return nil, errReadRows
	}
	if s.refusesAtOnce(q, k) {
		return nil, s.overloaded()
	}
	arrived := time.Now()
	isCurrent, renewal := s.current(k, arrived)
	if renewal != nil {
		end, err := s.beginLookup(q.Sender())
		if err != nil {
			return nil, err
		}
		isCurrent = s.currentAfter(ctx, renewal, k, arrived)
		end()
	}
	if !isCurrent {
		return nil, errReadRows
	}
	open, err := s.open(ctx, q, k)
	if err != nil {
		return nil, s.shortcutError(q, k, err)
	}
	return open, nil
}

// knowsTrims reports whether a read may take the records that a star keeps, without reading the stream's
// rows. If the star has acknowledged the last record, it has seen every trim command that concerns
// them. Any other trim, and a new policy, put a notice. Older records get a plan, which has the watermark.
func knowsTrims(star *star.Star, k *known) bool {
	return star != nil && star.Unchanged(k.id, k.version) && star.Leads(k.id) &&
		star.Acknowledged(k.id).Next > 0 && !star.MayHaveExpired(k.id, k.stream.MaxAge)
}

// shortcutError is errReadRows if a stream is deleted, since another may have the name by now.
func (s *Service) shortcutError(q *resolve.Request, k *known, err error) error {
	if reason := records.Reason(err); reason == serve.Deleted || reason == serve.NoStream {
		s.forgetDeleted(q.At, k)
		return errReadRows
	}
	return tell(err, q.Purpose, "open stream %s/%s", q.At.Basin, q.At.Stream)
}

func (s *Service) open(ctx context.Context, q *resolve.Request, k *known) (*stream, error) {
	k, err := s.unlessClosed(ctx, q, k)
	if err != nil {
		return nil, err
	}
	if leavesIdle(q) {
		if idle := s.readIdle(ctx, q, k); idle != nil {
			return idle, nil
		}
	}
	moves := s.moves.count.Load()
	star, err := s.lead(ctx, k, q.Try)
	if err != nil && s.admit(core.RefuseTrims) != nil {
		own := s.Star(k.stream.Class)
		if own == nil && !errors.As(err, new(elsewhere)) { // No server has a star of the class.
			own = s.Star((k.stream.Class + 1) % core.Classes)
		}
		if own != nil {
			star, err = own, nil // Reads need no leader now, and appends are refused.
		}
	}
	if err != nil {
		return nil, unopened(err, q.Purpose)
	}
	if q.Pins {
		s.moves.pinned.Add(k.id, 1)
	}
	return &stream{service: s, star: star, at: q.At, known: k, purpose: q.Purpose, moves: moves, try: q.Try, sender: q.Sender()}, nil
}
