package streams

import (
	"context"
	"errors"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/api"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
)

// OfPast returns the service that reads a cluster's past. Its streams show no retention and no
// delete-on-empty, so that a copy of them stays.
func OfPast(p *restore.Past) api.Service {
	s := New(p.Session, func(core.Class) *star.Star { return nil })
	return pastService{Basins: s, Streams: s, rows: s, past: p}
}

// pastService takes from a Service only what needs no star.
type pastService struct {
	api.Basins
	api.Streams
	api.Standalone
	rows *Service
	past *restore.Past
}

func (p pastService) ForRecovery(string) api.Service { return p }

func (p pastService) StreamConfig(ctx context.Context, at api.Address) (s2.StreamConfig, error) {
	c, err := p.rows.StreamConfig(ctx, at)
	c.RetentionPolicy, c.DeleteOnEmpty = &s2.RetentionPolicy{}, &s2.DeleteOnEmpty{}
	return c, err
}

func (p pastService) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	k, err := p.rows.standing(ctx, q.At)
	var rows []core.Row
	if err == nil {
		rows, err = p.rows.Session.Get(ctx, keys.Writer(k.id))
	}
	var end format.Writer
	if err == nil && rows[0].Rev != 0 {
		end, err = format.DecodeWriter(rows[0].Val)
	}
	if err != nil {
		return nil, nil, tell(err, api.ToRead, "open stream %s/%s", q.At.Basin, q.At.Stream)
	}
	return &pastStream{&stream{service: p.rows, at: q.At, known: k}, end, p.past}, nil, nil
}

// pastStream is a stream whose records all have refs, and that never grows.
type pastStream struct {
	open *stream
	end  format.Writer
	past *restore.Past
}

func (s *pastStream) ID() string                            { return s.open.ID() }
func (s *pastStream) Cipher() string                        { return s.open.Cipher() }
func (s *pastStream) Config() s2.StreamConfig               { return s2.StreamConfig{} }
func (s *pastStream) LastBatch() func() bool                { return func() bool { return false } }
func (s *pastStream) Expect(_, _ uint64)                    {}
func (s *pastStream) Keep()                                 {}
func (s *pastStream) Close()                                {}
func (s *pastStream) Appender(context.Context) api.Appender { return s }

// Epoch is 0, because the stream takes no appends.
func (s *pastStream) Epoch(context.Context) (uint64, error) { return 0, nil }

// Add refuses, with the fencing token: that is how a copy asks for it.
func (s *pastStream) Add(context.Context, *s2.AppendInput) (api.Promise, error) {
	return nil, &s2.FencingTokenMismatch{Token: s.end.Token}
}

func (s *pastStream) Tail(context.Context) (s2.Position, error) {
	return s2.Position{SeqNum: s.end.End, Timestamp: s.end.Timestamp}, nil
}

func (s *pastStream) Seek(context.Context, uint64) (uint64, error) {
	return 0, s2.Errorf(s2.CodeNotImplemented, "the past is read by sequence numbers")
}

func (s *pastStream) Await(ctx context.Context, _ uint64) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *pastStream) Read(ctx context.Context, next uint64, take func(s2.RawRecord) bool) (_ uint64, _ *s2.Position, err error) {
	tail, _ := s.Tail(ctx) // It never fails.
	for next < tail.SeqNum {
		before := next
		next, err = s.past.Read(ctx, s.open.known.id, next, tail.SeqNum, func(r *records.Record) error {
			if !take(*r) {
				return errEnough
			}
			return nil
		})
		switch trimmed, isTrimmed := errors.AsType[*star.Trimmed](err); {
		case errors.Is(err, errEnough):
			return next, nil, nil
		case isTrimmed:
			next = min(trimmed.First, tail.SeqNum)
		case err != nil:
			return next, nil, tell(err, api.ToRead, "read stream %s/%s", s.open.at.Basin, s.open.at.Stream)
		case next == before:
			return next, nil, s2.Errorf(s2.CodeStorage, "the index has no entry for record %d, although the stream ends at %d", next, tail.SeqNum)
		}
	}
	return next, &tail, nil
}
