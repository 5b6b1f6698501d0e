package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"nova/core"
	"nova/internal/wait"
	"nova/prod/daemon"
	"nova/prod/dirstore"
	"nova/prod/s2"
	"nova/prod/s3store"
)

// serveProbes tells supervisors that the process lives and is not ready, until undo runs. They
// would otherwise kill it during a restore. The clients' port stays closed for some time.
func (s *server) serveProbes(log *slog.Logger, closedFor time.Duration, undo *cleanup) error {
	w := newWeb(slog.New(slog.DiscardHandler))
	undo.add(func() { _ = w.Run() }) // It has no part that could fail.
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok\n")) })
	const why = "not ready: the process is opening or restoring its cluster"
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { http.Error(w, why, http.StatusServiceUnavailable) })
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { // Clients may repeat even an append after this code.
		status, body := s2.EncodeError(s2.Errorf(s2.CodeHotServer, why))
		w.Header().Set("Content-Type", s2.JSON.ContentType())
		w.WriteHeader(status)
		_, _ = w.Write(body)
	})
	secure, err := s.clients.certificate(log, nil)
	listen := func() error {
		_, err := w.serveWith(secure, defaultConnections, s.clients.listen, "clients", mux)
		return err
	}
	if err == nil && closedFor == 0 {
		err = listen()
	}
	if err == nil && s.metrics.address != "" {
		_, err = w.serve(s.metrics.address, "metrics", mux)
	}
	if err == nil && closedFor > 0 {
		var once sync.Once
		undo.add(func() { once.Do(func() {}) })
		time.AfterFunc(closedFor, func() {
			once.Do(func() {
				if err := listen(); err != nil {
					log.Error("the start will fail unless the address becomes free", "err", err)
				}
			})
		})
	}
	return err
}

// open makes, restores or just opens the cluster. It waits for a bucket that does not answer.
func (s *server) open(ctx context.Context, c *cobra.Command, log *slog.Logger) (*cluster, error) {
	cfg, done, err := s.cluster.config(ctx, s.dials, log)
	if err != nil {
		return nil, err
	}
	for pause := time.Second; ctx.Err() == nil; pause = min(2*pause, 15*time.Second) {
		if err = s.cluster.served.inTurn(ctx, log, func() error { return s.prepare(ctx, c, cfg) }); !isUnanswered(err) {
			break
		}
		log.Warn("the bucket does not answer: waiting for it", "err", err)
		_ = wait.Sleep(ctx, pause)
	}
	if err != nil {
		_ = done() // It reports its own cancellation.
		return nil, err
	}
	return openConfig(ctx, cfg, done)
}

func isUnanswered(err error) bool {
	fault, ok := errors.AsType[*s3store.Fault](err)
	return ok && (fault.Status == 0 || fault.Status >= http.StatusInternalServerError || fault.Throttled())
}

// prepare does what nova init or nova restore would do, as far as that is needed.
func (s *server) prepare(ctx context.Context, c *cobra.Command, cfg daemon.Config) error {
	m, err := storedMembership(ctx, cfg.Meta)
	if err != nil {
		return err
	}
	home, made := s.cluster.standard[0], len(m.Stores) > 0    // Init withdraws an unfinished cluster if the bucket has another.
	if made && !slices.Contains(m.Stores, core.Store(home)) { // A mistyped one must not join the cluster.
		if m.Home() == dirstore.Name {
			return fmt.Errorf("%s knows its bucket by the name local: give --bucket local=s3://NAME", m.Cluster)
		}
		return fmt.Errorf("bucket %s is none of %s: give --bucket %s, or that as the first --standard-bucket", home, m.Cluster, m.Home())
	}
	if s.recovering != "" && m.ID != s.recovering {
		return s.restoreEmptied(ctx, c, cfg, m)
	}
	err = s.cluster.served.refuseCopy(ctx, cfg)
	if err == nil {
		_, err = daemon.Init(ctx, cfg, daemon.InitOptions{Name: cmp.Or(m.Name, home), Within: initWithin})
	}
	if s.recovers() && errors.Is(err, daemon.ErrSetBack) && !errors.Is(err, daemon.ErrForked) {
		return s.restoreSetBack(ctx, c, cfg, m)
	}
	if lost := !made && errors.Is(err, daemon.ErrOnlyInBucket) || errors.Is(err, daemon.ErrRestoring); !lost || !s.restore {
		return err
	}
	o := daemon.RestoreOptions{Cluster: s.which, RefuseAlive: true}
	o.AcceptLoss = s.acceptLoss
	for _, bucket := range s.lost {
		o.Lost = append(o.Lost, core.Store(bucket))
	}
	return runRestore(ctx, c, cfg, o, false)
}
