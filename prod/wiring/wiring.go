// Package wiring assembles a process from stars, auditors and the API. cmd/nova runs it on sockets,
// and scenarios/host on simulated connections.
package wiring

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/prod/client"
	"nova/prod/daemon"
	"nova/prod/front"
	"nova/prod/s2"
	"nova/prod/streams"
)

// Process is the running parts of one process. Each part joins the Shutdown as it starts, so Run
// also ends a process whose start has failed.
type Process struct {
	*daemon.Shutdown
	Log   *slog.Logger
	Tally *daemon.Tally

	failed  chan error
	started atomic.Bool // Until then the process is not ready.
}

// New returns a process without parts.
func New(log *slog.Logger) *Process {
	return &Process{Shutdown: daemon.NewShutdown(log), Log: log, Tally: &daemon.Tally{}, failed: make(chan error, 1)}
}

// Fail ends Wait with an error, unless another has come first.
func (p *Process) Fail(err error) {
	select {
	case p.failed <- err:
	default:
	}
}

// Wait returns the first failure of a part or of a store in this process, or nil when ctx ends.
func (p *Process) Wait(ctx context.Context, storeLost <-chan error) (err error) {
	select {
	case <-ctx.Done():
	case err = <-p.failed:
	case err = <-storeLost:
	}
	return err
}

// NewMux returns a mux that answers /healthz and /readyz.
func (p *Process) NewMux(c *daemon.Cluster) *http.ServeMux {
	mux, running := http.NewServeMux(), http.NewServeMux()
	p.Probes(running, c)
	mux.Handle("GET /healthz", running)
	mux.HandleFunc("GET /readyz", func(answer http.ResponseWriter, r *http.Request) {
		if !p.started.Load() {
			http.Error(answer, "not ready: the process is starting", http.StatusServiceUnavailable)
			return
		}
		running.ServeHTTP(answer, r)
	})
	return mux
}

// NewServer returns a server for a listener. Both end with the process.
func (p *Process) NewServer(l net.Listener, h http.Handler) *http.Server {
	s := &http.Server{Handler: h, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10}
	s.ErrorLog = slog.NewLogLogger(p.Log.Handler(), slog.LevelWarn)
	front.Speak(s)
	p.Doors, p.Listeners = append(p.Doors, s), append(p.Listeners, l)
	return s
}

// Roles is what a process runs. Without stars, only Auditors is read.
type Roles struct {
	Auditors []daemon.AuditorConfig
	Stars    []daemon.StarConfig // at most one of a class
	API      front.Config        // Start sets all but Domain, Location and Stars.
	Tokens   string              // the file of tokens; "": everything is allowed
	// Listen serves the API, and returns the URL at which other stars reach it.
	Listen func(api *http.ServeMux) (url string, err error)
	// Declare creates basins and streams before the process is ready.
	Declare func(context.Context, *streams.Service) error
}

// Start starts the roles on an open cluster, and returns the URL of the stars.
func (p *Process) Start(ctx context.Context, on *daemon.Cluster, r Roles) (url string, err error) {
	go func() { p.Fail(on.WatchFormat()) }() // It returns nil only once the cluster is closed.
	if len(r.Stars) > 0 {
		if url, err = p.startStars(ctx, on, r); err != nil {
			return "", err
		}
	}
	for _, cfg := range r.Auditors {
		cfg.Tally = p.Tally
		auditor, err := on.StartAuditor(cfg)
		if err != nil {
			return "", err
		}
		p.Auditors = append(p.Auditors, auditor)
		go func() { <-auditor.Done(); p.Fail(auditor.Err()) }()
	}
	on.ReportUsage()
	p.started.Store(true)
	return url, nil
}

// basinsWithin is how long the first requests wait for the default basin and the declared ones. They
// would otherwise get 404, which clients do not retry.
const basinsWithin = 3 * time.Second

func (p *Process) startStars(ctx context.Context, on *daemon.Cluster, r Roles) (url string, err error) {
	p.Session, err = on.NewSession(p.Tally)
	if err != nil {
		return "", err
	}
	var started [core.Classes]atomic.Pointer[daemon.Star]
	service := streams.New(p.Session, func(c core.Class) *daemon.Star { return started[c].Load() })
	service.Limits = r.Stars[0].Batch
	starting, hasBasins := context.WithTimeout(ctx, basinsWithin)
	defer hasBasins()
	if url, err = p.serveAPI(on, service, r, starting.Done()); err != nil {
		return "", err
	}
	on.CheckPeers(url, r.API.Stars)
	for _, cfg := range r.Stars {
		cfg.URL, cfg.Tally = url, p.Tally
		star, err := on.StartStar(cfg)
		if err != nil {
			return "", err
		}
		p.Stars = append(p.Stars, star)
		started[cfg.Class].Store(star)
		go func() { <-star.Done(); p.Fail(errors.Join(fmt.Errorf("star %s has ended", cfg.ID), star.Err())) }()
	}
	if err := r.Declare(ctx, service); err != nil {
		return "", err
	}
	beginBasins(ctx, service, p.Log)
	return url, nil
}

// serveAPI holds requests until open is closed.
func (p *Process) serveAPI(on *daemon.Cluster, service front.Service, r Roles, open <-chan struct{}) (url string, err error) {
	api := r.API
	api.Service, api.Ending, api.Log = service, p.Begun(), p.Log
	api.Usage, api.Headers = on.BasinUsage(), p.Tally
	api.Memory = front.Memory{
		Requests: on.Memory.Requests, Bodies: on.Memory.Bodies, Answers: on.Memory.Answers, Sessions: on.Memory.Sessions,
		ForwardedRequests: on.Memory.ForwardedRequests, ForwardedBodies: on.Memory.ForwardedBodies,
	}
	if r.Tokens != "" {
		api.Tokens, err = front.ReadTokens(r.Tokens, p.Log)
		if err != nil {
			return "", fmt.Errorf("--tokens: %w", err)
		}
		on.WatchFile("tokens", api.Tokens.Watch)
	} else {
		p.Log.Info("authentication is off: without --tokens, everybody who reaches the server may do everything")
	}
	mux := p.NewMux(on)
	handler := p.Tally.Serve(streams.NewHandler(api, p.Session))
	mux.HandleFunc("/", func(answer http.ResponseWriter, request *http.Request) {
		<-open
		handler.ServeHTTP(answer, request)
	})
	return r.Listen(mux)
}

// beginBasins creates the default basin, and finishes deletions of others and of expired
// tokens until ctx ends.
func beginBasins(ctx context.Context, s *streams.Service, log *slog.Logger) {
	if err := makeDefaultBasin(ctx, s); err != nil { // An unavailable store keeps no star from starting.
		log.Warn("the default basin cannot be read or made yet", "err", err)
		go func() {
			for ctx.Err() == nil && makeDefaultBasin(ctx, s) != nil {
				s.Session.Pause(ctx)
			}
		}()
	}
	go s.ClearBasins(ctx, log)
	go s.SweepTokens(ctx, log)
}

func makeDefaultBasin(ctx context.Context, s *streams.Service) error {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	_, err := s.CreateBasin(ctx, s2.CreateBasin{Basin: client.DefaultBasin}, "")
	if s2.HasCode(err, s2.CodeExists) {
		return nil
	}
	return err
}
