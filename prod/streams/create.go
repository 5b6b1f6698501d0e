package streams

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/prod/api"
	"nova/prod/api/unfinished"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// creating lets creates that overlap share one read of their basin. Each transaction compares the
// basin's row, so a stale copy creates nothing.
type creating struct {
	active atomic.Int64
	basin  atomic.Pointer[basin] // read for one of them; or nil
}

// CreateStream creates a stream.
func (s *Service) CreateStream(ctx context.Context, basin string, r s2.CreateStream, token string) (s2.StreamInfo, error) {
	request := nameRequest(token, r.Config, normalizedStream(*cmp.Or(r.Config, &s2.StreamConfig{})))
	info, err := s.createStream(ctx, basin, r, request)
	return info, tell(err, api.ToRead, "create stream %s/%s", basin, r.Stream)
}

func (s *Service) createStream(ctx context.Context, basin string, r s2.CreateStream, request createRequest) (s2.StreamInfo, error) {
	config := *cmp.Or(r.Config, &s2.StreamConfig{})
	id, err := s.createIn(ctx, basin, r.Stream, s.specIn(ctx, config, r.Cipher, request.name))
	if err != nil && records.Reason(err) != serve.NameTaken {
		return s2.StreamInfo{}, err
	}
	if k := s.cached(api.Address{Basin: basin, Stream: r.Stream}); err == nil && k != nil && k.id == id {
		return infoOf(&k.stream), nil
	}
	in, gone := s.Session.Info(ctx, id)
	switch {
	case gone != nil:
		return s2.StreamInfo{}, gone
	case err != nil && !request.is(in.Stream.Request): // Else this request has created it before.
		return s2.StreamInfo{}, s2.Errorf(s2.CodeExists, "the stream %s/%s exists already", basin, r.Stream)
	}
	info := infoOf(&in.Stream)
	info.Existed = err != nil
	return info, nil
}

func infoOf(s *format.Stream) s2.StreamInfo {
	return s2.StreamInfo{Name: s.Name, CreatedAt: timeOf(s.Birth), Cipher: cipherName(s.Cipher)}
}

// createIn is createAs in a basin that is yet to be read.
func (s *Service) createIn(ctx context.Context, in, name string, specIn func(*basin) (serve.Spec, error)) (id uint64, err error) {
	shared := &s.creating
	if shared.active.Add(1) == 1 {
		shared.basin.Store(nil)
	}
	defer shared.active.Add(-1)
	copied := shared.basin.Load()
	if copied != nil && copied.name == in {
		if id, err = s.createAs(ctx, copied, name, specIn); err == nil {
			return id, nil
		}
	}
	b, unusable := s.basin(ctx, in)
	if err != nil && (b == nil || b.version == copied.version) { // The failure stands unless the copy was stale.
		return id, err
	}
	if unusable != nil {
		shared.basin.CompareAndSwap(copied, nil)
		return 0, unusable
	}
	shared.basin.Store(b)
	return s.createAs(ctx, b, name, specIn)
}

// createTries bounds how often a stream is created anew because its basin has changed meanwhile.
const createTries = 5

// specIn makes the spec of a new stream in a basin. The cipher is that of s2.CreateStream.
func (s *Service) specIn(ctx context.Context, c s2.StreamConfig, cipher, request string) func(*basin) (serve.Spec, error) {
	return func(b *basin) (serve.Spec, error) {
		if cipher != "" {
			b = &basin{config: b.config} // Others share the basin.
			b.config.StreamCipher = nil
		}
		if cipher == s2.AES256GCM {
			b.config.StreamCipher = &cipher
		}
		spec, err := b.newSpec(c)
		spec.Request = request
		return spec, err
	}
}

// createAs creates a stream in a basin, with a spec that is made anew whenever the basin has changed. If the
// name is taken, the id is whose it is.
func (s *Service) createAs(ctx context.Context, b *basin, name string, specIn func(*basin) (serve.Spec, error)) (id uint64, err error) {
	if id, err = s.admitCreate(ctx, b.name, name); err != nil {
		return id, err
	}
	for range createTries {
		var spec serve.Spec
		if spec, err = specIn(b); err != nil {
			return 0, err
		}
		if err := b.admit(unfinished.In(spec.Request)); err != nil {
			return 0, err
		}
		spec.Bucket, spec.Name, spec.Basin = b.name, name, b.version
		notices, now := s.recentNotices(ctx), time.Now()
		var birth core.Ms
		if id, birth, err = s.Session.CreateStream(ctx, spec); birth != 0 {
			s.remember(api.Address{Basin: b.name, Stream: name}, &known{id: id, stream: spec.Descriptor(birth), read: now, version: notices.Version(id)})
		}
		if records.Reason(err) != serve.Undecided {
			return id, err
		}
		stale := b
		if b, err = s.basin(ctx, b.name); err != nil {
			return 0, err
		}
		s.creating.basin.CompareAndSwap(stale, b)
	}
	return 0, records.ReasonError(serve.Undecided)
}
