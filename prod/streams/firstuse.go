package streams

import (
	"context"
	"errors"
	"sync"
	"time"

	"nova/core/serve"
	"nova/internal/sizes"
	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/star/records"
)

// growingAtMost bounds firstUses.growing and firstUses.mixed.
const growingAtMost = 1024

// mixedFor is how long a basin's names are looked up first after one was wrongly taken for new.
const mixedFor = time.Minute

// firstUses is the streams that are being created because they are appended to or read.
type firstUses struct {
	mu      sync.Mutex
	running map[api.Address]*firstUse
	// growing is the basins whose last unknown name was a new stream. Their next one is created
	// without a lookup. The create compares the basin's row, so a stale copy creates nothing.
	growing map[string]*basin
	// mixed is when a stream of a basin last waited for a create although it existed.
	mixed map[string]time.Time
}

// firstUse is one create, which all requests for the stream share.
type firstUse struct {
	done    chan struct{}
	created *known // once done is closed; nil: it has failed, or the name was taken
}

// join returns the running create of a stream, or begins one, which the caller must end.
func (u *firstUses) join(at api.Address) (use *firstUse, begun bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if use = u.running[at]; use != nil {
		return use, false
	}
	if u.running == nil {
		u.running = map[api.Address]*firstUse{}
	}
	use = &firstUse{done: make(chan struct{})}
	u.running[at] = use
	return use, true
}

func (u *firstUses) end(at api.Address, b *basin, created *known) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running[at].created = created
	close(u.running[at].done)
	delete(u.running, at)
	delete(u.growing, at.Basin)
	if u.growing == nil || len(u.growing) >= sizes.Limit(growingAtMost, 1) {
		u.growing = map[string]*basin{}
	}
	if created != nil {
		u.growing[at.Basin] = b
	}
}

func (u *firstUses) growingBasin(name string) *basin {
	u.mu.Lock()
	defer u.mu.Unlock()
	if time.Since(u.mixed[name]) < mixedFor {
		return nil
	}
	return u.growing[name]
}

func (u *firstUses) noteMixed(name string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.mixed == nil || len(u.mixed) >= sizes.Limit(growingAtMost, 1) {
		u.mixed = map[string]time.Time{}
	}
	u.mixed[name] = time.Now()
}

// checkFirstUse returns why a request does not create a missing stream, or nil if it does.
func (b *basin) checkFirstUse(q *resolve.Request) error {
	if senderOf(q) != "" { // An aborted recovery must not go on in an open stream.
		return records.ReasonError(serve.NoStream)
	}
	if err := b.admit(""); err != nil { // The stream may be yet to come back.
		return err
	}
	if (q.Purpose == api.ToAppend && b.config.CreateStreamOnAppend) || (q.Purpose == api.ToRead && b.config.CreateStreamOnRead) {
		return q.CheckNew(b.config)
	}
	return records.ReasonError(serve.NoStream)
}

// openNew is the shortcut for a stream that probably does not exist: it creates the stream without a lookup.
func (s *Service) openNew(ctx context.Context, q *resolve.Request) (*stream, error) {
	b := s.firstUses.growingBasin(q.At.Basin)
	if b == nil || q.AdmitNew != nil || b.checkFirstUse(q) != nil {
		return nil, errReadRows
	}
	// A name that is probably new goes to its preferred star without a lookup. If another server leads a stream
	// of that name, that star refuses the request, and the next try reads the rows.
	if s.places(ctx, q.Try) {
		spec, err := b.newSpec(q.NewConfig)
		if err != nil || q.Repeated {
			return nil, errReadRows
		}
		if err := s.place(ctx, q.Try, q.At, spec.Class, ""); errors.As(err, new(elsewhere)) {
			return nil, err
		}
	}
	k, err := s.unlessOverloaded(q, func() (*known, error) { return s.createShared(ctx, b, q) })
	if records.Reason(err) == serve.NameTaken {
		s.firstUses.noteMixed(q.At.Basin)
	}
	if err != nil { // The basin may be stale, or the stream exist. The lookup reports an overload.
		return nil, errReadRows
	}
	q.Assigned = true // It is claimed for this server.
	open, err := s.open(ctx, q, k)
	return open, s.shortcutError(q, k, err)
}

// createOn creates a stream that was not found, if its basin wants that.
func (s *Service) createOn(ctx context.Context, q *resolve.Request) (*known, error) {
	b, err := s.basin(ctx, q.At.Basin)
	if err != nil {
		return nil, err
	}
	if err := b.checkFirstUse(q); err != nil {
		return nil, err
	}
	k, err := s.createShared(ctx, b, q)
	if records.Reason(err) == serve.NameTaken {
		return s.find(ctx, q.At)
	}
	if err == nil { // It is claimed for this server.
		q.Assigned = true
	}
	return k, err
}

// createShared creates a stream for a star of this process, or waits for the request that does.
func (s *Service) createShared(ctx context.Context, b *basin, q *resolve.Request) (created *known, err error) {
	at := q.At
	if use, begun := s.firstUses.join(at); begun {
		defer func() { s.firstUses.end(at, b, created) }()
	} else {
		select {
		case <-use.done:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if use.created != nil {
			return use.created, nil
		}
	}
	id, err := s.createAs(ctx, b, at.Stream, func(current *basin) (serve.Spec, error) {
		b = current
		return s.ledSpec(ctx, b, q)
	})
	if err != nil {
		return nil, err
	}
	if k := s.cached(at); k != nil && k.id == id {
		return k, nil
	}
	return s.find(ctx, at)
}

// ledSpec is the spec of a stream that a star of this process is about to open. If another server
// should lead it, that one creates it too, which spares a claim.
func (s *Service) ledSpec(ctx context.Context, b *basin, q *resolve.Request) (serve.Spec, error) {
	if err := b.checkFirstUse(q); err != nil {
		return serve.Spec{}, err
	}
	spec, err := b.newSpec(q.NewConfig)
	if err == nil {
		err = s.place(ctx, q.Try, q.At, spec.Class, "")
	}
	if err == nil && q.AdmitNew != nil {
		err = q.AdmitNew()
	}
	if own := s.Star(spec.Class); own != nil && s.recentNotices(ctx).Rev != 0 {
		spec.Leader = own.Leader()
	}
	return spec, err
}
