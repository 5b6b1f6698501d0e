package initfile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"nova/internal/human"
	"nova/prod/front"
	"nova/prod/s2"
)

// Service is the part of streams.Service that applies a file.
type Service interface {
	front.Basins
	front.Streams
	ClearBasin(ctx context.Context, name string) error
}

// retryEvery is how often a stream is tried for which the metastore had no room.
const retryEvery = 5 * time.Second

// Apply creates what is missing, gives what exists the file's configuration, and logs each change.
// It begins no deletion, and turns no basin's encryption off. Streams for which the metastore has
// no room are created later, until ctx ends: only a server that runs can make room.
func (f File) Apply(ctx context.Context, service Service, log *slog.Logger) error {
	var later []func() error
	for _, b := range f.Basins {
		a := applier{service, b, log.With("basin", b.Name)}
		if err := a.ensureBasin(ctx); err != nil {
			return fmt.Errorf("basin %s of the init file: %w", b.Name, err)
		}
		for _, s := range b.Streams {
			ensure := func() error { return a.ensureStream(ctx, s.Name, s.Config.forAPI()) }
			if err := ensure(); s2.HasCode(err, s2.CodeRateLimited) {
				log.Warn("a stream of the init file will be created once there is room", "err", err)
				later = append(later, ensure)
			} else if err != nil {
				return err
			}
		}
	}
	go retry(ctx, later, log)
	return nil
}

func retry(ctx context.Context, steps []func() error, log *slog.Logger) {
	for _, step := range steps {
		err := step()
		for ; s2.HasCode(err, s2.CodeRateLimited) || s2.HasCode(err, s2.CodeUnavailable); err = step() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(retryEvery):
			}
		}
		if err != nil && ctx.Err() == nil {
			log.Warn("a stream of the init file is left for the next start", "err", err)
		}
	}
}

// applier applies one basin of a file.
type applier struct {
	service Service
	basin   basin
	log     *slog.Logger
}

// onlyNewStreams is for whoever raises a basin's retention in order to keep the records that it has.
const onlyNewStreams = ": existing streams keep their settings, such as their retention, unless the file lists them"

func (a applier) ensureBasin(ctx context.Context) error {
	name, declared := a.basin.Name, a.basin.Config
	was, err := a.service.BasinConfig(ctx, name)
	if s2.HasCode(err, s2.CodeBasinDeletionPending) {
		a.log.Warn("the init file lists a basin that is being deleted: finishing the deletion, and creating it again")
		err = a.service.ClearBasin(ctx, name)
	}
	if err != nil && !s2.HasCode(err, s2.CodeBasinNotFound) {
		return err
	}
	config := s2.BasinConfig{
		StreamCipher:         cmp.Or(declared.StreamCipher, was.StreamCipher),
		CreateStreamOnAppend: declared.CreateStreamOnAppend,
		CreateStreamOnRead:   declared.CreateStreamOnRead,
	}
	defaults := declared.DefaultStreamConfig.forAPI()
	if declared.DefaultStreamConfig != nil {
		config.DefaultStreamConfig = &defaults
	}
	_, result, err := a.service.EnsureBasin(ctx, name, s2.EnsureBasin{Config: &config})
	switch {
	case err != nil || result == front.Noop:
	case result == front.Created:
		a.log.Info("the init file has created a basin", "config", asJSON(config))
	case keepsLess(*cmp.Or(was.DefaultStreamConfig, &s2.StreamConfig{}), defaults):
		a.log.Warn("the init file has changed a basin, so that new streams keep less"+onlyNewStreams, "was", asJSON(was), "config", asJSON(config))
	default:
		a.log.Info("the init file has changed a basin"+onlyNewStreams, "was", asJSON(was), "config", asJSON(config))
	}
	return err
}

func (a applier) ensureStream(ctx context.Context, name string, declared s2.StreamConfig) error {
	at, log := front.Address{Basin: a.basin.Name, Stream: name}, a.log.With("stream", name)
	failed := func(err error) error {
		return fmt.Errorf("stream %s in basin %s of the init file: %w", human.Quote(name), at.Basin, err)
	}
	was, err := a.service.StreamConfig(ctx, at)
	if err != nil && !s2.HasCode(err, s2.CodeStreamNotFound) {
		return failed(err)
	}
	info, result, err := a.service.EnsureStream(ctx, at, declared)
	if err != nil {
		return failed(err)
	}
	config := declared.Over(a.basin.Config.DefaultStreamConfig.forAPI()).Over(s2.DefaultStreamConfig())
	switch {
	case result == front.Noop:
	case result == front.Created:
		log.Info("the init file has created a stream", "config", asJSON(config))
	case keepsLess(was, config):
		log.Warn("the init file has changed a stream, so that it drops records or is deleted sooner: "+
			"to keep a setting made through the API, put it into the file too", "was", asJSON(was), "config", asJSON(config))
	default:
		log.Info("the init file has changed a stream", "was", asJSON(was), "config", asJSON(config))
	}
	if a.basin.Config.StreamCipher != nil && info.Cipher == nil {
		log.Warn("a stream of the init file is not encrypted: it is older than its basin's stream_cipher")
	}
	return nil
}

// keepsLess reports whether a change shortens the life of records, or of an empty stream.
func keepsLess(was, now s2.StreamConfig) bool {
	was, now = was.Over(s2.DefaultStreamConfig()), now.Over(s2.DefaultStreamConfig())
	shorter := func(was, now uint64) bool { return now != 0 && (was == 0 || now < was) } // 0 is for ever.
	return shorter(was.RetentionPolicy.AgeSecs, now.RetentionPolicy.AgeSecs) ||
		shorter(was.DeleteOnEmpty.MinAgeSecs, now.DeleteOnEmpty.MinAgeSecs)
}

func asJSON[Config s2.BasinConfig | s2.StreamConfig](c Config) string {
	text, _ := json.Marshal(c) // These types cannot fail.
	return string(text)
}
