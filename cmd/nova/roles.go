package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"nova/cmd/internal/initfile"
	"nova/core"
	"nova/prod/daemon"
	"nova/prod/journal"
	"nova/prod/overview"
	"nova/prod/streams"
)

// roles is what one process runs on an open cluster. nova star, auditor, serve and dev differ only in
// how they fill it in.
type roles struct {
	stars    []daemon.StarConfig // at most one of a class; run sets URL and Tally
	auditors []daemon.AuditorConfig
	clients  *clientFlags // if there are stars
	metrics  metricsFlag
	journal  journal.Config // without a directory, none is kept
	declared initfile.File

	console *overview.Config // served with the metrics; nil: none
	// beside returns the pages that clients get beside the API; nil: none.
	beside  func(w *web, console *overview.Console) (map[string]http.Handler, error)
	started func(url string) // nil: nobody asks
	lost    <-chan error     // of a store in this process
}

// run runs the roles until ctx ends, or one of them does.
func (r *roles) run(ctx context.Context, on *daemon.Cluster, log *slog.Logger) (err error) {
	if r.journal.Log = log; r.journal.Dir != "" {
		if on.Journal, err = journal.Open(r.journal); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, on.Journal.Close()) }()
	}
	var console *overview.Console
	if r.console != nil {
		console = overview.NewConsole(*r.console)
		defer console.Close()
	}
	w := newWeb(log)
	go w.watchFormat(on)
	if err = r.start(ctx, on, w, console); err == nil {
		select {
		case <-ctx.Done():
			log.Info("closing")
		case err = <-w.failed:
		case err = <-r.lost:
		}
	}
	return errors.Join(err, w.Run())
}

func (r *roles) start(ctx context.Context, on *daemon.Cluster, w *web, console *overview.Console) (err error) {
	url := ""
	if len(r.stars) > 0 {
		if url, err = r.startStars(ctx, on, w, console); err != nil {
			return err
		}
	}
	for _, cfg := range r.auditors {
		cfg.Tally = w.tally
		auditor, err := on.StartAuditor(cfg)
		if err != nil {
			return err
		}
		w.Auditors = append(w.Auditors, auditor)
		go func() { <-auditor.Done(); w.fail(nil) }() // The shutdown reports its error.
	}
	w.started.Store(true)
	if err := r.metrics.serve(w, on, console); err != nil {
		return err
	}
	for _, cfg := range r.auditors {
		w.log.Info("auditing", "auditor", cfg.ID)
	}
	if r.started != nil {
		r.started(url)
	}
	return nil
}

// startStars returns the URL at which the stars serve clients.
func (r *roles) startStars(ctx context.Context, on *daemon.Cluster, w *web, console *overview.Console) (url string, err error) {
	if w.Session, err = on.NewSession(w.tally); err != nil {
		return "", err
	}
	var beside map[string]http.Handler
	if r.beside != nil {
		if beside, err = r.beside(w, console); err != nil {
			return "", err
		}
	}
	var started [core.Classes]atomic.Pointer[daemon.Star]
	service := streams.New(w.Session, func(c core.Class) *daemon.Star { return started[c].Load() })
	if url, err = r.clients.serve(w, service, on, beside); err != nil {
		return "", err
	}
	for _, cfg := range r.stars {
		cfg.URL, cfg.Tally = url, w.tally
		star, err := on.StartStar(cfg)
		if err != nil {
			return "", err
		}
		w.Stars = append(w.Stars, star)
		started[cfg.Class].Store(star)
		go func() { <-star.Done(); w.fail(errors.Join(fmt.Errorf("star %s has ended", cfg.ID), star.Err())) }()
	}
	if err := r.declared.Apply(ctx, service); err != nil {
		return "", err
	}
	beginBasins(ctx, service, w.log)
	return url, nil
}
