package streams

import (
	"context"

	"nova/prod/api"
	"nova/prod/api/resolve"
	"nova/prod/api/unfinished"
	"nova/prod/s2"
)

// ForRecovery implements api.Recoveries.
func (s *Service) ForRecovery(key string) api.Service {
	return recoveryService{s, unfinished.MarkOf(key)}
}

// recoveryService creates closed streams and basins, and opens them.
type recoveryService struct {
	*Service
	mark unfinished.Mark
}

func (s recoveryService) CreateStream(ctx context.Context, basin string, r s2.CreateStream, _ string) (s2.StreamInfo, error) {
	info, err := s.createStream(ctx, basin, r, createRequest{name: string(s.mark)})
	return info, tell(err, api.ToRead, "create stream %s/%s", basin, r.Stream)
}

func (s recoveryService) CreateBasin(ctx context.Context, r s2.CreateBasin, _ string) (s2.BasinInfo, error) {
	return s.createBasin(ctx, r, createRequest{name: string(s.mark)})
}

// streamChange makes a stream's new configuration of its old one.
type streamChange = func(s2.StreamConfig) (s2.StreamConfig, error)

func (s recoveryService) ChangeStream(ctx context.Context, at api.Address, change streamChange) (s2.StreamConfig, error) {
	return s.changeStream(ctx, at, s.mark, change)
}

// ChangeBasin opens a basin that the recovery has created. A recovery changes no setting of a basin.
func (s recoveryService) ChangeBasin(
	ctx context.Context, name string, _ func(s2.BasinConfig) (s2.BasinConfig, error),
) (s2.BasinConfig, error) {
	b, err := s.edit(ctx, name, func(b *basin) (bool, error) {
		if err := b.stands(); err != nil || unfinished.In(b.row.Request) == "" {
			return false, err
		}
		err := b.admit(s.mark)
		b.row.Request = ""
		return err == nil, err
	})
	if err != nil {
		return s2.BasinConfig{}, tell(err, api.ToRead, "open basin %s", name)
	}
	return b.config, nil
}

func (b *basin) admit(sender unfinished.Mark) error {
	return unfinished.In(b.row.Request).Admit(sender, b.name)
}

func senderOf(q *resolve.Request) unfinished.Mark {
	return unfinished.MarkOf(q.Header.Get(s2.RecoveryHeader))
}

// unlessClosed refuses a request for a closed stream. It reads the rows first: the stream may be whole by now.
func (s *Service) unlessClosed(ctx context.Context, q *resolve.Request, k *known) (*known, error) {
	if mark := unfinished.Stream(&k.stream); mark == "" || mark == senderOf(q) {
		return k, nil
	}
	k, err := s.read(ctx, q.At, k.id)
	if err != nil {
		return nil, unopened(err, q.Purpose)
	}
	return k, unfinished.Stream(&k.stream).Admit(senderOf(q), q.At.Stream)
}
