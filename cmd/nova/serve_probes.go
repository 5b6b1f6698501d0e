package main

import (
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"nova/prod/s2"
)

// probes tells supervisors that a server lives while it does not serve, and what it waits for. They would
// otherwise kill it during a restore.
type probes struct {
	server    *server
	log       *slog.Logger
	closedFor time.Duration // so long the clients' port stays closed
	why       atomic.Pointer[string]
	undo      cleanup // empty while the probes are not served
}

// unready is wiring.Server.Unready.
func (p *probes) unready(why string) {
	if len(p.undo) == 0 {
		p.warn(p.serve())
	}
	p.why.Store(new("not ready: " + why))
}

func (p *probes) warn(err error) {
	if err != nil {
		p.log.Error("the start will fail unless the address becomes free", "err", err)
	}
}

func (p *probes) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("ok\n")) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, *p.why.Load(), http.StatusServiceUnavailable)
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { // Clients may repeat even an append after this code.
		status, body := s2.EncodeError(s2.Errorf(s2.CodeHotServer, "%s", *p.why.Load()))
		w.Header().Set("Content-Type", s2.JSON.ContentType())
		w.WriteHeader(status)
		_, _ = w.Write(body)
	})
	return mux
}

// serve listens until p.undo runs.
func (p *probes) serve() error {
	s, w, mux := p.server, newWeb(slog.New(slog.DiscardHandler)), p.handler()
	p.why.Store(new("not ready: the process is opening its cluster"))
	p.undo.add(func() { _ = w.Run() }) // It has no part that could fail.
	secure, err := s.clients.certificate(p.log, nil)
	listen := func() error {
		_, err := w.serveWith(secure, defaultConnections, s.clients.listen, "clients", mux)
		return err
	}
	if err == nil && p.closedFor == 0 {
		err = listen()
	}
	if err == nil && s.metrics.address != "" {
		_, err = w.serve(s.metrics.address, "metrics", mux)
	}
	if err == nil && p.closedFor > 0 {
		var once sync.Once
		p.undo.add(func() { once.Do(func() {}) })
		time.AfterFunc(p.closedFor, func() { once.Do(func() { p.warn(listen()) }) })
	}
	return err
}
