package streams

import (
	"context"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/pressure"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/ingest"
	"nova/prod/star/records"
)

// admit refuses a request for which etcd has no room, before anything of it is done.
func (s *Service) admit(percent int64) error {
	if err := s.Session.Pressure().Admit(percent); err != nil {
		return s2.Errorf(s2.CodeRateLimited, "%v", err)
	}
	return nil
}

// changeRequests is how many requests to the stores may delay a create or an open. It waits for up to three
// flushes of the change log, each of four requests in a row.
const changeRequests = 12

// openTimeout is openWithin, or longer on slow stores.
func (s *Service) openTimeout() time.Duration {
	return max(openWithin, (changeRequests * s.Session.StoreLatency()).Round(time.Second))
}

// admitBatch lets a trim use the reserve, since it makes room.
func (s *Service) admitBatch(in *s2.AppendInput) error {
	for i := range in.Records {
		if command, ok := in.Records[i].Command(); !ok || command.Name != s2.Trim || in.Skip > 0 {
			return s.admit(core.RefuseAppends)
		}
	}
	return s.admit(core.RefuseTrims)
}

// admitCreate refuses a new stream. A name that is taken gets the answer of Session.Create.
func (s *Service) admitCreate(ctx context.Context, basin, name string) (taken uint64, err error) {
	refused := s.admit(core.RefuseCreates)
	if refused == nil {
		return 0, nil
	}
	if id, err := s.Session.Lookup(ctx, basin, name); err == nil {
		return id, records.ReasonError(serve.NameTaken)
	}
	return 0, refused
}

// await waits for an append. If etcd becomes full meanwhile, the append is undecided.
func (s *Service) await(ctx context.Context, p *ingest.Pending) (ingest.Acked, error) {
	select {
	case <-p.Done(): // Most batches of a session were acknowledged with the one before.
	default:
		select { // This is cheaper than a context of UnlessFull for each append.
		case <-p.Done():
		case <-ctx.Done():
		case <-s.Session.Pressure().Room().Done():
			var cancel context.CancelCauseFunc
			ctx, cancel = context.WithCancelCause(ctx)
			cancel(pressure.ErrFull)
		}
	}
	acked, err := p.Wait(ctx)
	// The star may have learnt of the deletion long after it wrote the slot. While etcd has no room,
	// readers do not ask the star (findTail), and may have got the records in between.
	if records.Reason(err) == serve.Deleted && s.admit(core.RefuseTrims) != nil {
		err = errDeletedWhileFull
	}
	return acked, err
}

var errDeletedWhileFull = s2.Errorf(s2.CodeOther, "the stream was deleted while the metastore had no room, and it is not known whether the records were appended before that")

// readUnabsorbed reads the records that the refs may not have yet.
func (s *stream) readUnabsorbed(ctx context.Context, from, end uint64, give func(*records.Record) error) (uint64, error) {
	where := star.Unabsorbed{Star: s.star, Stream: s.known.id, MaxAge: s.known.stream.MaxAge, Extents: s.tail.unabsorbed, Page: s.page}
	return s.service.Session.ReadUnabsorbed(ctx, where, from, end, give)
}
