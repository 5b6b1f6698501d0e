package memory

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// Service is a api.Service. Its fields may be set before its first use.
type Service struct {
	api.Standalone
	// Latency is how long an acknowledgement takes.
	Latency time.Duration
	// TrimAfter is how long a trimmed record can still be read, and DeleteAfter how long a
	// deleted basin is still listed.
	TrimAfter, DeleteAfter time.Duration
	// Elsewhere says which star serves a stream; nil or "": this one.
	Elsewhere func(api.Address) string

	mu     sync.Mutex
	basins map[string]*basin
	lastID int
}

var _ api.Service = (*Service)(nil)

// New returns a Service with some basins.
func New(basins ...string) *Service {
	s := &Service{TrimAfter: time.Second, DeleteAfter: 200 * time.Millisecond, basins: map[string]*basin{}}
	for _, name := range basins {
		s.basins[name] = newBasin(name, s2.BasinConfig{}, "")
	}
	return s
}

type basin struct {
	info    s2.BasinInfo
	config  s2.BasinConfig
	created string // the request that created it
	streams map[string]*stream
}

func newBasin(name string, c s2.BasinConfig, created string) *basin {
	return &basin{info: s2.BasinInfo{Name: name, CreatedAt: time.Now()}, config: c, created: created, streams: map[string]*stream{}}
}

// standing returns the basin with a name, if it is there and not about to be deleted.
func (s *Service) standing(name string) (*basin, error) {
	b := s.basins[name]
	switch {
	case b == nil || s.isGone(b):
		return nil, s2.Errorf(s2.CodeBasinNotFound, "there is no basin %s", name)
	case b.info.DeletedAt != nil:
		return nil, s2.Errorf(s2.CodeBasinDeletionPending, "the basin %s is being deleted", name)
	}
	return b, nil
}

func (s *Service) isGone(b *basin) bool {
	return b.info.DeletedAt != nil && time.Since(*b.info.DeletedAt) >= s.DeleteAfter
}

// page returns the names that a list asks for, and whether there are more.
func page[T any](all map[string]T, l s2.List) (names []string, more bool) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if strings.HasPrefix(name, l.Prefix) && name > l.StartAfter {
			names = append(names, name)
		}
	}
	if len(names) > l.Limit {
		return names[:l.Limit], true
	}
	return names, false
}

func (s *Service) ListBasins(_ context.Context, l s2.List) (s2.BasinList, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.basins, func(_ string, b *basin) bool { return s.isGone(b) })
	var out s2.BasinList
	names, more := page(s.basins, l)
	for _, name := range names {
		out.Basins = append(out.Basins, s.basins[name].info)
	}
	out.HasMore = more
	return out, nil
}

func valueOf[T any](v *T) T {
	if v == nil {
		return *new(T)
	}
	return *v
}

// request is what tells a request to create something from all others; "": it has no token.
func request(token string, config any) string {
	if token == "" {
		return ""
	}
	return token + "\n" + describe(config)
}

func (s *Service) CreateBasin(_ context.Context, r s2.CreateBasin, token string) (s2.BasinInfo, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	created := request(token, valueOf(r.Config))
	if b := s.basins[r.Basin]; b != nil && !s.isGone(b) {
		if created != "" && b.created == created && b.info.DeletedAt == nil {
			info := b.info
			info.Existed = true
			return info, nil
		}
		if _, err := s.standing(r.Basin); err != nil {
			return s2.BasinInfo{}, err
		}
		return s2.BasinInfo{}, s2.Errorf(s2.CodeExists, "the basin %s exists already", r.Basin)
	}
	s.basins[r.Basin] = newBasin(r.Basin, valueOf(r.Config), created)
	return s.basins[r.Basin].info, nil
}

func (s *Service) EnsureBasin(_ context.Context, name string, r s2.EnsureBasin) (s2.BasinInfo, api.Provision, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b := s.basins[name]; b == nil || s.isGone(b) {
		s.basins[name] = newBasin(name, valueOf(r.Config), "")
		return s.basins[name].info, api.Created, nil
	}
	b, err := s.standing(name)
	if err != nil {
		return s2.BasinInfo{}, "", err
	}
	config := r.Apply(b.config)
	if describe(b.config) == describe(config) {
		return b.info, api.Noop, nil
	}
	b.config = config
	return b.info, api.Updated, nil
}

func (s *Service) BasinConfig(_ context.Context, name string) (s2.BasinConfig, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.standing(name)
	if err != nil {
		return s2.BasinConfig{}, err
	}
	return b.config, nil
}

func (s *Service) ChangeBasin(_ context.Context, name string, change func(s2.BasinConfig) (s2.BasinConfig, error)) (s2.BasinConfig, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.standing(name)
	if err != nil {
		return s2.BasinConfig{}, err
	}
	changed, err := change(b.config)
	if err != nil {
		return s2.BasinConfig{}, err
	}
	b.config = changed
	return changed, nil
}

func (s *Service) DeleteBasin(_ context.Context, name string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.basins[name]
	if b == nil || s.isGone(b) {
		return s2.Errorf(s2.CodeBasinNotFound, "there is no basin %s", name)
	}
	if b.info.DeletedAt == nil {
		b.info.DeletedAt = new(time.Now())
		for _, st := range b.streams {
			st.delete()
		}
	}
	return nil
}

func (s *Service) ListStreams(_ context.Context, name string, l s2.List) (s2.StreamList, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.standing(name)
	if err != nil {
		return s2.StreamList{}, err
	}
	var out s2.StreamList
	names, more := page(b.streams, l)
	for _, name := range names {
		out.Streams = append(out.Streams, b.streams[name].info)
	}
	out.HasMore = more
	return out, nil
}

// complete is a stream's configuration with what it does not say taken from the basin's.
func (b *basin) complete(c s2.StreamConfig) s2.StreamConfig {
	return c.Over(valueOf(b.config.DefaultStreamConfig)).Over(s2.DefaultStreamConfig())
}

func (s *Service) newStream(b *basin, name string, c s2.StreamConfig, created string) *stream {
	s.lastID++
	b.streams[name] = &stream{
		id: strconv.Itoa(s.lastID), info: s2.StreamInfo{Name: name, CreatedAt: time.Now(), Cipher: b.config.StreamCipher},
		config: b.complete(c), created: created, changed: make(chan struct{}), trimAfter: s.TrimAfter,
	}
	return b.streams[name]
}

func (s *Service) CreateStream(_ context.Context, name string, r s2.CreateStream, token string) (s2.StreamInfo, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.standing(name)
	if err != nil {
		return s2.StreamInfo{}, err
	}
	created := request(token, valueOf(r.Config))
	if st := b.streams[r.Stream]; st != nil {
		if created != "" && st.created == created {
			info := st.info
			info.Existed = true
			return info, nil
		}
		return s2.StreamInfo{}, s2.Errorf(s2.CodeExists, "the stream %s/%s exists already", name, r.Stream)
	}
	return s.newStream(b, r.Stream, valueOf(r.Config), created).info, nil
}

func (s *Service) EnsureStream(_ context.Context, at api.Address, c s2.StreamConfig) (s2.StreamInfo, api.Provision, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, err := s.standing(at.Basin)
	if err != nil {
		return s2.StreamInfo{}, "", err
	}
	st := b.streams[at.Stream]
	if st == nil {
		return s.newStream(b, at.Stream, c, "").info, api.Created, nil
	}
	if st.configure(b.complete(c)) {
		return st.info, api.Updated, nil
	}
	return st.info, api.Noop, nil
}

// find returns a stream. s.mu is held.
func (s *Service) find(at api.Address) (*basin, *stream, error) {
	b, err := s.standing(at.Basin)
	if err != nil {
		return nil, nil, err
	}
	if st := b.streams[at.Stream]; st != nil {
		return b, st, nil
	}
	return b, nil, s2.Errorf(s2.CodeStreamNotFound, "there is no stream %s/%s", at.Basin, at.Stream)
}

func (s *Service) StreamConfig(_ context.Context, at api.Address) (s2.StreamConfig, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, st, err := s.find(at)
	if err != nil {
		return s2.StreamConfig{}, err
	}
	return st.configuration(), nil
}

func (s *Service) ChangeStream(_ context.Context, at api.Address, change func(s2.StreamConfig) (s2.StreamConfig, error)) (s2.StreamConfig, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, st, err := s.find(at)
	if err != nil {
		return s2.StreamConfig{}, err
	}
	changed, err := change(st.configuration())
	if err == nil {
		st.configure(b.complete(changed))
	}
	return st.configuration(), err
}

func (s *Service) DeleteStream(_ context.Context, at api.Address, id string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	b, st, err := s.find(at)
	if err != nil {
		return err
	}
	if id != "" && id != st.id {
		return s2.Errorf(s2.CodeStreamNotFound, "the stream %s/%s with the id %s is deleted: another has its name", at.Basin, at.Stream, id)
	}
	st.delete()
	delete(b.streams, at.Stream)
	return nil
}

func (s *Service) Resolve(_ context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	if s.Elsewhere != nil {
		if url := s.Elsewhere(q.At); url != "" {
			return nil, &api.Destination{URL: url}, nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	b, st, err := s.find(q.At)
	if b != nil && st == nil && ((q.Purpose == api.ToAppend && b.config.CreateStreamOnAppend) || (q.Purpose == api.ToRead && b.config.CreateStreamOnRead)) {
		if err := q.CheckNew(b.config); err != nil {
			return nil, nil, err
		}
		st, err = s.newStream(b, q.At.Stream, q.NewConfig, ""), nil
	}
	if err != nil {
		return nil, nil, err
	}
	return &open{stream: st, latency: s.Latency}, nil, nil
}

// Open is Resolve for a test that uses a stream of this service itself.
func (s *Service) Open(ctx context.Context, at api.Address, purpose api.Purpose) (api.Stream, error) {
	stream, _, err := s.Resolve(ctx, api.Request{At: at, Purpose: purpose})
	return stream, err
}

// ForRecovery returns the service itself, which keeps no result closed.
func (s *Service) ForRecovery(string) api.Service { return s }
