package server

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/journal"
	"nova/prod/roster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/streams"
	"nova/prod/usage"
)

// Process is the running parts of one process. Each part joins the Shutdown as it starts, so Stop
// also ends a process whose start has failed.
type Process struct {
	*Shutdown
	Log      *slog.Logger
	Counters *cluster.Counters

	failed   chan error
	broken   atomic.Bool // A part has failed.
	started  atomic.Bool // Until then the process is not ready.
	wasReady atomic.Bool

	journal *journal.Journal // if Serve has opened one

	// start sets these.
	cluster *cluster.Cluster
	roles   Roles
	roster  *roster.Roster
	service *streams.Service // nil without stars
	tokens  *api.Tokens
	url     string

	// start, then the supervisor, and then Stop change Stars and Auditors. They hold parts for that.
	parts                sync.Mutex
	serving              [core.Classes]atomic.Pointer[star.Star]
	supervisor, reporter task
	requests             requests // of the API
	idle                 idleConnections
}

// New returns a process without parts.
func New(log *slog.Logger) *Process {
	return &Process{Shutdown: NewShutdown(log), Log: log, Counters: &cluster.Counters{}, failed: make(chan error, 1)}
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
	p.broken.Store(err != nil)
	return err
}

// idleFor is how long a connection may be silent between requests. It also applies before the first one,
// because clients pool connections that they have not used yet. A request that meets the close gets no
// answer, and its client cannot repeat it. At the limit on connections, silent ones go sooner.
// Google's Application Load Balancer keeps idle connections for a fixed 600 seconds, and must close them first.
const idleFor = 620 * time.Second

// NewServer returns a server for a listener. Both end with the process.
func (p *Process) NewServer(l net.Listener, h http.Handler) *http.Server {
	s := &http.Server{Handler: h, ReadHeaderTimeout: idleFor, IdleTimeout: idleFor, MaxHeaderBytes: 16 << 10}
	s.ErrorLog = log.New(errorLog{p.Log}, "", 0)
	api.Speak(s)
	unused := &unusedConnections{all: map[net.Conn]struct{}{}}
	s.RegisterOnShutdown(unused.close)
	s.ConnState = func(c net.Conn, state http.ConnState) {
		unused.track(c, state)
		p.idle.track(c, state)
	}
	p.parts.Lock()
	defer p.parts.Unlock()
	p.Doors, p.Listeners = append(p.Doors, door{s, &p.requests}), append(p.Listeners, l)
	return s
}

// start starts the roles on an open cluster, and returns the URL of the stars.
func (p *Process) start(ctx context.Context, on *cluster.Cluster, r Roles) (url string, err error) {
	go func() { p.Fail(on.WatchFormat()) }() // It returns nil only once the cluster is closed.
	if r.API.Stars == nil {
		r.API.Stars = api.StarTransport(nil)
	}
	p.cluster, p.roles = on, r
	p.roster, err = NewRoster(on, p.Counters, r.name(), r.API.Stars)
	if err != nil {
		return "", err
	}
	if len(r.Stars) == 0 {
		p.join(ctx)
	} else if err := p.startServer(ctx, on, r); err != nil {
		return "", err
	}
	if err := p.startAuditors(); err != nil {
		return "", err
	}
	on.ReportUsage()
	p.supervisor.start(p.supervise)
	p.started.Store(true)
	return p.url, nil
}

func (p *Process) join(ctx context.Context) {
	p.roster.Join(ctx, p.describe)
	p.reporter.start(p.roster.Run)
}

// basinsWithin is how long the first requests wait for the default basin and the declared ones. They
// would otherwise get 404, which clients do not retry.
const basinsWithin = 3 * time.Second

func (p *Process) startServer(ctx context.Context, on *cluster.Cluster, r Roles) (err error) {
	p.Session, err = star.NewSession(on, p.Counters)
	if err != nil {
		return err
	}
	p.service = streams.New(p.Session, func(c core.Class) *star.Star { return p.serving[c].Load() })
	p.service.Limits, p.service.Roster, p.service.Together = r.Stars[0].Batch, p.roster, r.Together
	p.service.RequiresTokens = r.Tokens != ""
	r.API.Tenants = &on.BasinUsage().Tenants
	measure := func(ctx context.Context, id tenant.ID) (int64, error) { return usage.MeasureTenant(ctx, on, id) }
	r.API.Tenants.Limit(ctx, r.TenantLimits, measure, p.Log)
	starting, hasBasins := context.WithTimeout(ctx, basinsWithin)
	defer hasBasins()
	if p.url, err = p.serveAPI(on, p.service, r, starting.Done()); err != nil {
		return err
	}
	on.CheckPeers(p.url, r.API.Stars)
	p.join(ctx) // Before the stars register: no server accepts requests from one without a row.
	if err := p.startStars(); err != nil {
		return err
	}
	if r.Declare != nil {
		if err := r.Declare(ctx, p.service); err != nil {
			return err
		}
	}
	beginBasins(ctx, p.service, p.Log)
	return nil
}

// serveAPI holds requests until open is closed.
func (p *Process) serveAPI(on *cluster.Cluster, service api.Service, r Roles, open <-chan struct{}) (url string, err error) {
	config := r.API
	config.Service, config.Ending, config.Log = service, p.Begun(), p.Log
	config.Usage, config.Storage, config.Headers = on.BasinUsage(), storage{on}, p.Counters
	config.Memory = api.Memory{
		Requests: on.Memory.Requests, Bodies: on.Memory.Bodies, Answers: on.Memory.Answers, Sessions: on.Memory.Sessions,
		ForwardedRequests: on.Memory.ForwardedRequests, ForwardedBodies: on.Memory.ForwardedBodies,
	}
	if r.Tokens != "" {
		config.Tokens, err = api.ReadTokens(r.Tokens, p.Log)
		if err != nil {
			return "", fmt.Errorf("--tokens: %w", err)
		}
		on.WatchFile("tokens", config.Tokens.Watch)
	} else {
		p.Log.Info("authentication is off: without --tokens, everybody who reaches the server may do everything")
	}
	config.Roster, p.tokens = p.roster, config.Tokens
	mux := p.newMux(on, forClients)
	handler := p.Counters.Serve(api.New(config))
	left := newQuotas(r.TenantLimits.StoredBytes)
	mux.HandleFunc("/", func(answer http.ResponseWriter, request *http.Request) {
		p.requests.begun.Add(1)
		defer p.requests.ended.Add(1)
		if <-open; !on.MayAnswer(request.Context()) {
			refuseUnconfirmed(answer, request)
			return
		}
		tellUndo(on, answer, request)
		if checkCluster(on, &config, left, answer, request) {
			handler.ServeHTTP(answer, request)
		}
	})
	return r.Listen(mux)
}

// refuseUnconfirmed answers with a code after which clients may repeat even an append.
func refuseUnconfirmed(answer http.ResponseWriter, request *http.Request) {
	s2.Refuse(answer, request, s2.Errorf(s2.CodeHotServer, "the server cannot confirm with its bucket that no other has taken over: try again"))
}

// beginBasins creates the default basin, and finishes deletions of others and of dead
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
