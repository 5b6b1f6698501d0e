package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync/atomic"
	"time"

	"github.com/spf13/pflag"

	"nova/cmd/internal/connlimit"
	"nova/prod/daemon"
	"nova/prod/front"
	"nova/prod/overview"
)

const (
	// defaultConnections is the connection limit of a server that is not a star's.
	defaultConnections = 2048
	// connectionsPerMiB gives a star's limit by its memory. A follower takes about 40 KiB.
	connectionsPerMiB = 12
)

// web is the HTTP servers of a process, and how the process ends.
type web struct {
	*daemon.Shutdown
	log    *slog.Logger
	failed chan error
	tally  *daemon.Tally
	// started is set once the process has started all of its parts. Until then it is not ready.
	started atomic.Bool
}

func newWeb(log *slog.Logger) *web {
	return &web{Shutdown: daemon.NewShutdown(log), log: log, failed: make(chan error, 1), tally: &daemon.Tally{}}
}

// fail ends the process with an error, unless another has come first.
func (w *web) fail(err error) {
	select {
	case w.failed <- err:
	default:
	}
}

// watchFormat ends the process if the cluster is switched to a format that it does not know.
func (w *web) watchFormat(c *daemon.Cluster) {
	if err := c.WatchFormat(); err != nil {
		w.fail(err)
	}
}

// probes answers /healthz and /readyz.
func (w *web) probes(mux *http.ServeMux, c *daemon.Cluster) {
	running := http.NewServeMux()
	w.Probes(running, c)
	mux.Handle("GET /healthz", running)
	mux.HandleFunc("GET /readyz", func(answer http.ResponseWriter, r *http.Request) {
		if !w.started.Load() {
			http.Error(answer, "not ready: the process is starting", http.StatusServiceUnavailable)
			return
		}
		running.ServeHTTP(answer, r)
	})
}

// serve serves a handler at an address, and returns the address with its port.
func (w *web) serve(address, what string, h http.Handler) (string, error) {
	return w.serveWith(nil, defaultConnections, address, what, h)
}

// serveWith is serve with TLS, unless secure is nil. All servers of a process are opened here, so
// that each has a guard before it.
func (w *web) serveWith(secure *tls.Config, connections int, address, what string, h http.Handler) (string, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return "", fmt.Errorf("listen for %s at %s: %w", what, address, err)
	}
	s := &http.Server{Handler: guard(h, address, l.Addr()), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 16 << 10, ErrorLog: slog.NewLogLogger(w.log.Handler(), slog.LevelWarn)}
	s.TLSConfig = secure
	front.Speak(s)
	if limit := connlimit.Apply(s, connections, w.log); limit < connections {
		w.log.Info("the limit on open files lowers the connection limit", "limit", limit, "wanted", connections)
	}
	if api, ok := h.(crossOrigin); ok { // Pages must also see the 503 at the limit.
		s.Handler = api.expose(s.Handler)
	}
	w.Doors, w.Listeners = append(w.Doors, s), append(w.Listeners, l)
	go func() {
		serve := s.Serve
		if secure != nil {
			serve = func(l net.Listener) error { return s.ServeTLS(l, "", "") }
		}
		if err := serve(l); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			w.fail(fmt.Errorf("serve %s at %s: %w", what, address, err))
		}
	}()
	w.log.Info("listening", "for", what, "address", l.Addr().String())
	return l.Addr().String(), nil
}

// metricsFlag is the address at which a process serves its metrics.
type metricsFlag struct {
	address string
	pprof   bool
}

func (m *metricsFlag) register(f *pflag.FlagSet) {
	f.StringVar(&m.address, "metrics-listen", "", "address for operators, without authentication: /metrics, /healthz, /readyz, and with an auditor /console/ (none: they are not served)")
	f.BoolVar(&m.pprof, "pprof", false, "serve Go's CPU, heap and goroutine profiles below /debug/pprof/ at --metrics-listen")
}

// serve serves the metrics, and the console unless that is nil, if they are wanted.
func (m *metricsFlag) serve(w *web, c *daemon.Cluster, console *overview.Console) error {
	c.ReportUsage() // nova status needs it also where nobody scrapes.
	if m.address == "" {
		return nil
	}
	h, err := daemon.Metrics(w.tally, c)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", h)
	w.probes(mux, c)
	if m.pprof {
		mux.HandleFunc("GET /debug/pprof/", pprof.Index)
		mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	}
	if console != nil {
		mux.Handle("GET "+overview.ConsolePath, console)
	}
	_, err = w.serve(m.address, "metrics", mux)
	return err
}

// leaveWithin bounds the end of a command's session with the cluster.
const leaveWithin = 5 * time.Second

// afterSignal is a context for the end of a command, which outlives its signal.
func afterSignal(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), leaveWithin)
}
