package initfile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"time"

	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/api"
	"nova/prod/s2"
)

// Service is the part of streams.Service that applies a file.
type Service interface {
	api.Basins
	api.Streams
	ClearBasin(ctx context.Context, name string) error
}

// retryEvery is how often a stream is tried for which the metastore had no room.
const retryEvery = 5 * time.Second

// Apply creates what is missing, gives what exists the file's configuration, and logs each change.
// It begins no deletion, shortens no retention or delete-on-empty, and turns no basin's encryption off.
// Streams for which the metastore has no room are created later, until ctx ends: only a server that runs can make room.
func (f File) Apply(ctx context.Context, service Service, spell remedy.Speller, log *slog.Logger) error {
	var later []func() error
	for _, b := range f.Basins {
		a := applier{service, b, spell, log.With("basin", b.Name)}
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
	spell   remedy.Speller
	log     *slog.Logger
}

// onlyNewStreams is for whoever raises a basin's retention in order to keep the records that it has.
const onlyNewStreams = ": existing streams keep their settings, such as their retention, unless the file lists them"

// neverShortens ends the warning of a difference that Apply leaves.
const neverShortens = ", since a start shortens none: change the file, or apply its value with the command in set"

func (a applier) ensureBasin(ctx context.Context) error {
	name := a.basin.Name
	was, err := a.service.BasinConfig(ctx, name)
	missing := s2.HasCode(err, s2.CodeBasinNotFound)
	if s2.HasCode(err, s2.CodeBasinDeletionPending) {
		a.log.Warn("the init file lists a basin that is being deleted: finishing the deletion, and creating it again")
		err = a.service.ClearBasin(ctx, name)
		missing = err == nil
	}
	if missing {
		config := a.basin.config()
		if _, err = a.service.CreateBasin(ctx, s2.CreateBasin{Basin: name, EnsureBasin: s2.EnsureBasin{Config: &config}}, ""); err == nil {
			a.log.Info("the init file has created a basin", "config", asJSON(config))
			return nil
		}
		if s2.HasCode(err, s2.CodeExists) { // Another server or a client was faster.
			was, err = a.service.BasinConfig(ctx, name)
		}
	}
	if err != nil {
		return err
	}
	return a.changeBasin(ctx, was)
}

func (a applier) changeBasin(ctx context.Context, was s2.BasinConfig) (err error) {
	is := a.basin.over(was)
	if !reflect.DeepEqual(completed(is), completed(was)) {
		is, err = a.service.ChangeBasin(ctx, a.basin.Name, func(old s2.BasinConfig) (s2.BasinConfig, error) { return a.basin.over(old), nil })
		if err != nil {
			return err
		}
		a.log.Info("the init file has changed a basin"+onlyNewStreams, "was", asJSON(was), "config", asJSON(is))
	}
	if keeps, asked := keptLonger(defaultsOf(is), defaultsOf(a.basin.config())); keeps != "" {
		a.log.Warn("a basin keeps a longer default than the init file gives"+neverShortens,
			"keeps", keeps, "set", strings.Join([]string{a.spell.Command("nova basin set"), asked, a.basin.Name}, " "))
	}
	return nil
}

func (a applier) ensureStream(ctx context.Context, name string, declared s2.StreamConfig) error {
	at, log := api.Address{Basin: a.basin.Name, Stream: name}, a.log.With("stream", name)
	was, err := a.service.StreamConfig(ctx, at)
	created := false
	if s2.HasCode(err, s2.CodeStreamNotFound) {
		_, err = a.service.CreateStream(ctx, at.Basin, s2.CreateStream{Stream: name, Config: &declared}, "")
		if created = err == nil; created || s2.HasCode(err, s2.CodeExists) { // Another server or a client may be faster.
			was, err = a.service.StreamConfig(ctx, at)
		}
	}
	if err == nil && created {
		log.Info("the init file has created a stream", "config", asJSON(was))
	} else if err == nil {
		err = cmp.Or(a.changeStream(ctx, at, was, declared, log), a.warnIfPlain(ctx, at, log))
	}
	if err != nil {
		return fmt.Errorf("stream %s in basin %s of the init file: %w", human.Quote(name), at.Basin, err)
	}
	return nil
}

func (a applier) changeStream(ctx context.Context, at api.Address, was, declared s2.StreamConfig, log *slog.Logger) error {
	declared = declared.Over(defaultsOf(a.basin.config()))
	is, err := a.service.ChangeStream(ctx, at, func(old s2.StreamConfig) (s2.StreamConfig, error) { return noShorter(declared, old), nil })
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(is, was) {
		log.Info("the init file has changed a stream", "was", asJSON(was), "config", asJSON(is))
	}
	if keeps, asked := keptLonger(is, declared); keeps != "" {
		log.Warn("a stream keeps a longer time than the init file gives"+neverShortens,
			"keeps", keeps, "set", strings.Join([]string{a.spell.Command("nova stream set"), "-b", at.Basin, asked, remedy.Argument(at.Stream)}, " "))
	}
	return nil
}

func (a applier) warnIfPlain(ctx context.Context, at api.Address, log *slog.Logger) error {
	if a.basin.Config.StreamCipher == nil {
		return nil
	}
	list, err := a.service.ListStreams(ctx, at.Basin, s2.List{Prefix: at.Stream, Limit: 1})
	if slices.ContainsFunc(list.Streams, func(s s2.StreamInfo) bool { return s.Name == at.Stream && s.Cipher == nil }) {
		log.Warn("a stream of the init file is not encrypted: it is older than its basin's stream_cipher")
	}
	return err
}

func asJSON[Config s2.BasinConfig | s2.StreamConfig](c Config) string {
	text, _ := json.Marshal(c) // These types cannot fail.
	return string(text)
}
