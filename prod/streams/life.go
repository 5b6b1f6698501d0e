package streams

import (
	"context"
	"strconv"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/prod/api"
	"nova/prod/api/unfinished"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
)

func timeOf(at core.Ms) time.Time { return time.UnixMilli(int64(at)).UTC() }

// ListStreams lists streams by their names.
func (s *Service) ListStreams(ctx context.Context, basin string, l s2.List) (out s2.StreamList, err error) {
	if _, err = s.basin(ctx, basin); err != nil {
		return out, tell(err, api.ToRead, "list the streams of basin %s", basin)
	}
	_, end := keys.BucketNamesRange(basin)
	rows, more, err := s.page(ctx, keys.Name(basin, ""), end, l)
	for _, row := range rows {
		_, name, err := keys.ParseName(row.Key)
		of, err2 := format.DecodeName(row.Val)
		if err == nil && err2 == nil {
			out.Streams = append(out.Streams, s2.StreamInfo{Name: name, CreatedAt: timeOf(of.Birth), Cipher: cipherName(of.Cipher)})
		}
	}
	out.HasMore = more
	return out, tell(err, api.ToRead, "list the streams of basin %s", basin)
}

// page reads the rows that a list asks for. The rows' keys are a prefix and a name.
func (s *Service) page(ctx context.Context, prefix, end string, l s2.List) (rows []core.Row, more bool, err error) {
	from := prefix + l.Prefix
	if l.Prefix != "" {
		end = keys.PrefixEnd(from)
	}
	if l.StartAfter != "" {
		from = max(from, prefix+l.StartAfter+"\x00")
	}
	if from >= end {
		return nil, false, nil
	}
	rows, _, err = s.Session.Scan(ctx, from, end, l.Limit+1)
	return rows[:min(len(rows), l.Limit)], len(rows) > l.Limit, err
}

// EnsureStream has a stream stand with a configuration.
func (s *Service) EnsureStream(ctx context.Context, at api.Address, c s2.StreamConfig) (info s2.StreamInfo, made api.Provision, err error) {
	b, err := s.basin(ctx, at.Basin)
	if err == nil {
		var id uint64
		switch id, err = s.createAs(ctx, b, at.Stream, s.specIn(ctx, c, "", "")); {
		case err == nil:
			made = api.Created
		case records.Reason(err) == serve.NameTaken:
			made, err = s.configure(ctx, at, id, "", func(s2.StreamConfig) (s2.StreamConfig, error) { return b.complete(c), nil })
		}
		if err == nil {
			var in star.Info
			in, err = s.Session.Info(ctx, id)
			info = infoOf(&in.Stream)
		}
	}
	return info, made, tell(err, api.ToRead, "ensure stream %s/%s", at.Basin, at.Stream)
}

// configure puts in place what change makes of a stream's configuration.
func (s *Service) configure(
	ctx context.Context, at api.Address, id uint64, by unfinished.Mark, change streamChange,
) (api.Provision, error) {
	in, err := s.Session.Info(ctx, id)
	if err != nil {
		return "", err
	}
	if err := unfinished.Stream(&in.Stream).Admit(by, at.Stream); err != nil {
		return "", err
	}
	changed, err := change(configOf(&in.Stream))
	if err != nil {
		return "", err
	}
	spec, err := specOf(changed)
	if spec.Change = changedSettings(in.Stream, spec); err != nil || spec.Change == 0 {
		return api.Noop, err
	}
	if unfinished.Stream(&in.Stream) == "" && unfinished.Stream(new(spec.Apply(in.Stream))) != "" {
		return "", s2.Errorf(s2.CodeInvalid, "a delete_on_empty of %d seconds marks an unfinished recovery: give another", s2.UnfinishedSecs)
	}
	spec.Change |= overwrittenSettings(in.Stream, change)
	defer s.forget(at)
	return api.Updated, s.Session.Configure(ctx, id, spec)
}

// StreamConfig is a stream's configuration.
func (s *Service) StreamConfig(ctx context.Context, at api.Address) (s2.StreamConfig, error) {
	k, err := s.standing(ctx, at)
	if err != nil {
		return s2.StreamConfig{}, tell(err, api.ToRead, "stream %s/%s", at.Basin, at.Stream)
	}
	return configOf(&k.stream), nil
}

// standing finds a stream, or says whether its basin is there.
func (s *Service) standing(ctx context.Context, at api.Address) (*known, error) {
	k, err := s.find(ctx, at)
	if records.Reason(err) == serve.NoStream {
		if _, gone := s.basin(ctx, at.Basin); gone != nil {
			return nil, gone
		}
	}
	return k, err
}

// ChangeStream changes a stream's configuration.
func (s *Service) ChangeStream(ctx context.Context, at api.Address, change func(s2.StreamConfig) (s2.StreamConfig, error)) (s2.StreamConfig, error) {
	return s.changeStream(ctx, at, "", change)
}

func (s *Service) changeStream(ctx context.Context, at api.Address, by unfinished.Mark, change streamChange) (s2.StreamConfig, error) {
	k, err := s.standing(ctx, at)
	if err == nil {
		var b *basin
		if b, err = s.basin(ctx, at.Basin); err == nil {
			_, err = s.configure(ctx, at, k.id, by, func(old s2.StreamConfig) (s2.StreamConfig, error) {
				c, err := change(old)
				return b.complete(c), err
			})
		}
	}
	if err != nil {
		return s2.StreamConfig{}, tell(err, api.ToRead, "configure stream %s/%s", at.Basin, at.Stream)
	}
	return s.StreamConfig(ctx, at)
}

// DeleteStream deletes a stream.
func (s *Service) DeleteStream(ctx context.Context, at api.Address, id string) error {
	k, err := s.standing(ctx, at)
	if err == nil && id != "" && id != strconv.FormatUint(k.id, 10) {
		return s2.Errorf(s2.CodeStreamNotFound, "the stream %s/%s with the id %.20s is deleted: another has its name", at.Basin, at.Stream, strings.ToValidUTF8(id, "?"))
	}
	if err == nil {
		err = s.delete(ctx, at, k)
	}
	return tell(err, api.ToRead, "delete stream %s/%s", at.Basin, at.Stream)
}

func (s *Service) delete(ctx context.Context, at api.Address, k *known) error {
	if err := s.Session.Delete(ctx, k.id); err != nil {
		return err
	}
	s.forgetDeleted(at, k)
	return nil
}

// forgetDeleted drops what is known of a stream, and wakes its followers.
func (s *Service) forgetDeleted(at api.Address, k *known) {
	s.forget(at)
	for class := range core.Class(core.Classes) {
		if star := s.Star(class); star != nil {
			star.Forget(k.id)
		}
	}
}
