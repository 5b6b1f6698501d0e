package streams

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/prod/api"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// basin is a basin's row.
type basin struct {
	name    string
	version core.Version
	row     format.Basin
	config  s2.BasinConfig
}

// look reads a basin's row. If there is none, its revision is 0.
func (s *Service) look(ctx context.Context, name string) (*basin, error) {
	marks := s.marks.count.Load()
	rows, err := s.Session.Get(ctx, keys.Basin(name))
	if err != nil {
		return nil, err
	}
	b := &basin{name: name, version: rows[0].Version}
	if b.version.Rev == 0 {
		s.marks.note(b, marks)
		return b, nil
	}
	if b.row, err = format.DecodeBasin(rows[0].Val); err == nil {
		err = json.Unmarshal([]byte(b.row.Config), &b.config)
	}
	if err != nil {
		return nil, fmt.Errorf("row %s: %w", rows[0].Key, err)
	}
	b.config = normalized(b.config)
	s.marks.note(b, marks)
	return b, nil
}

// basin is a basin that stands and is not being deleted.
func (s *Service) basin(ctx context.Context, name string) (*basin, error) {
	b, err := s.look(ctx, name)
	if err == nil {
		err = b.stands()
	}
	return b, err
}

// stands says why a basin cannot be used.
func (b *basin) stands() error {
	switch {
	case b.version.Rev == 0:
		return s2.Errorf(s2.CodeBasinNotFound, "there is no basin %s", b.name)
	case b.row.DeletedAt != 0:
		return s2.Errorf(s2.CodeBasinDeletionPending, "the basin %s is being deleted", b.name)
	}
	return nil
}

func (b *basin) info() s2.BasinInfo {
	info := s2.BasinInfo{Name: b.name, CreatedAt: timeOf(b.row.Birth)}
	if b.row.DeletedAt != 0 {
		info.DeletedAt = new(timeOf(b.row.DeletedAt))
	}
	return info
}

// put writes a basin's row over the one that was read, and reports whether that was still there.
func (s *Service) put(ctx context.Context, b *basin) (written bool, err error) {
	if _, err := b.newSpec(s2.StreamConfig{}); err != nil && b.row.DeletedAt == 0 {
		return false, err // No stream could be created with these defaults.
	}
	config, err := json.Marshal(b.config)
	if err != nil {
		return false, err
	}
	b.row.Config = string(config)
	return s.Session.Commit(ctx, core.If(b.version), core.Put(b.version.Key, b.row.Encode()))
}

// ListBasins lists basins by their names.
func (s *Service) ListBasins(ctx context.Context, l s2.List) (out s2.BasinList, err error) {
	from, end := keys.BasinsRange()
	rows, more, err := s.page(ctx, from, end, l)
	for _, row := range rows {
		name, err := keys.ParseBasin(row.Key)
		of, err2 := format.DecodeBasin(row.Val)
		if err == nil && err2 == nil {
			out.Basins = append(out.Basins, (&basin{name: name, row: of}).info())
			if of.DeletedAt != 0 {
				s.marks.mark(name)
			}
		}
	}
	out.HasMore = more
	return out, tell(err, api.ToRead, "list the basins")
}

var errChanging = errors.New("others change the basin at the same time: try again")

// edit reads a basin and writes what change makes of it, until nobody has come between. Change
// returns false if there is nothing to write.
func (s *Service) edit(ctx context.Context, name string, change func(*basin) (bool, error)) (*basin, error) {
	var undecided *basin
	for range createTries {
		b, err := s.look(ctx, name)
		if err != nil {
			return nil, err
		}
		if undecided != nil && b.row == undecided.row { // Only its reply was lost.
			return undecided, nil
		}
		write, err := change(b)
		if err != nil || !write {
			return b, err
		}
		written, err := s.put(ctx, b)
		if (err != nil && !errors.Is(err, records.ErrUndecided)) || written {
			return b, err
		}
		if err != nil {
			undecided = b
		}
		s.Session.Pause(ctx)
	}
	return nil, errChanging
}

func (b *basin) create(c *s2.BasinConfig, request string) {
	b.row = format.Basin{Birth: cluster.WallClock(), Request: request}
	b.config = s2.BasinConfig{}
	if c != nil {
		b.config = *c
	}
}

// CreateBasin creates a basin.
func (s *Service) CreateBasin(ctx context.Context, r s2.CreateBasin, token string) (s2.BasinInfo, error) {
	return s.createBasin(ctx, r, nameRequest(token, r.Config, normalized(*cmp.Or(r.Config, &s2.BasinConfig{}))))
}

func (s *Service) createBasin(ctx context.Context, r s2.CreateBasin, request createRequest) (s2.BasinInfo, error) {
	b, err := s.edit(ctx, r.Basin, func(b *basin) (bool, error) {
		if b.version.Rev == 0 {
			b.create(r.Config, request.name)
			return true, nil
		}
		err := b.stands()
		if err == nil && !request.is(b.row.Request) {
			err = s2.Errorf(s2.CodeExists, "the basin %s exists already", b.name)
		}
		return false, err
	})
	if err != nil {
		return s2.BasinInfo{}, tell(err, api.ToRead, "create basin %s", r.Basin)
	}
	info := b.info()
	info.Existed = b.version.Rev != 0
	return info, nil
}

// EnsureBasin has a basin stand with a configuration.
func (s *Service) EnsureBasin(ctx context.Context, name string, r s2.EnsureBasin) (s2.BasinInfo, api.Provision, error) {
	made := api.Noop
	b, err := s.edit(ctx, name, func(b *basin) (bool, error) {
		if b.version.Rev == 0 {
			b.create(r.Config, "")
			made = api.Created
			return true, nil
		}
		config := r.Apply(b.config)
		if err := b.stands(); err != nil || reflect.DeepEqual(b.config, normalized(config)) {
			return false, err
		}
		b.config, made = config, api.Updated
		return true, nil
	})
	if err != nil {
		return s2.BasinInfo{}, "", tell(err, api.ToRead, "ensure basin %s", name)
	}
	return b.info(), made, nil
}

// BasinConfig is a basin's configuration.
func (s *Service) BasinConfig(ctx context.Context, name string) (s2.BasinConfig, error) {
	b, err := s.basin(ctx, name)
	if err != nil {
		return s2.BasinConfig{}, tell(err, api.ToRead, "configuration of basin %s", name)
	}
	return b.config, nil
}

// ChangeBasin changes a basin's configuration.
func (s *Service) ChangeBasin(ctx context.Context, name string, change func(s2.BasinConfig) (s2.BasinConfig, error)) (s2.BasinConfig, error) {
	b, err := s.edit(ctx, name, func(b *basin) (bool, error) {
		if err := b.stands(); err != nil {
			return false, err
		}
		var err error
		b.config, err = change(b.config)
		return err == nil, err
	})
	if err != nil {
		return s2.BasinConfig{}, tell(err, api.ToRead, "configure basin %s", name)
	}
	return normalized(b.config), nil
}

// DeleteBasin marks a basin: from now on nothing is created in it. Its streams go one by one, and
// then its row.
func (s *Service) DeleteBasin(ctx context.Context, name string) error {
	tried := false
	_, err := s.edit(ctx, name, func(b *basin) (bool, error) {
		if b.version.Rev == 0 {
			return false, s2.Errorf(s2.CodeBasinNotFound, "there is no basin %s", name)
		}
		tried = true
		fresh := b.row.DeletedAt == 0
		if fresh {
			b.row.DeletedAt = cluster.WallClock()
		}
		return fresh, nil
	})
	if tried {
		var landsWithin time.Duration
		if err != nil { // A write that has failed may have taken effect, or still do so.
			landsWithin = time.Duration(shipped.Dials().RequestLife) * time.Millisecond
		}
		s.marks.markFor(name, landsWithin)
		select {
		case s.marked <- struct{}{}:
		default:
		}
	}
	return tell(err, api.ToRead, "delete basin %s", name)
}

// clearEvery is how often a process looks for basins whose deletion another one did not finish.
const clearEvery = time.Minute

// ClearBasins deletes the streams of basins that are marked, and then the basins, until ctx ends.
// Several processes may do so at the same time.
func (s *Service) ClearBasins(ctx context.Context, log *slog.Logger) {
	look := time.NewTicker(clearEvery)
	defer look.Stop()
	for {
		if err := s.clearBasins(ctx); err != nil && ctx.Err() == nil {
			log.Warn("a basin cannot be deleted yet", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-s.marked:
		case <-look.C:
		}
	}
}

func (s *Service) clearBasins(ctx context.Context) error {
	from, end := keys.BasinsRange()
	var failed error
	for more := true; more && ctx.Err() == nil; {
		var rows []core.Row
		var err error
		if rows, more, err = s.Session.Scan(ctx, from, end, s2.MaxPage); err != nil {
			return err
		}
		for _, row := range rows {
			from = row.Key + "\x00"
			name, err := keys.ParseBasin(row.Key)
			if b, err2 := format.DecodeBasin(row.Val); err == nil && err2 == nil && b.DeletedAt != 0 {
				s.marks.mark(name)
				failed = errors.Join(failed, s.ClearBasin(ctx, name))
			}
		}
	}
	return failed
}

// ClearBasin finishes the deletion of a basin, if one has begun. It runs the core's machine, and then
// drops what this process knew of the basin's streams.
func (s *Service) ClearBasin(ctx context.Context, name string) error {
	doomed := map[api.Address]*known{}
	s.mu.Lock()
	for at, k := range s.known {
		if at.Basin == name {
			doomed[at] = k
		}
	}
	s.mu.Unlock()
	if b, err := s.look(ctx, name); err != nil || b.row.DeletedAt == 0 { // The streams may be those of a new basin.
		return err
	}
	if err := s.Session.ClearBasin(ctx, name); err != nil {
		return err
	}
	for at, k := range doomed {
		s.forgetDeleted(at, k)
	}
	return nil
}
