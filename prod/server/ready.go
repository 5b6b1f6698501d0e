package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"nova/prod/cluster"
)

var (
	errStarting = errors.New("the process is starting")
	errStopping = errors.New("the process is about to end")
)

// NewMux returns a mux that answers /healthz and /readyz, for operators.
func (p *Process) NewMux(c *cluster.Cluster) *http.ServeMux { return p.newMux(c, error.Error) }

// forClients leaves out the causes, which may name internal addresses.
func forClients(err error) string {
	if errors.Is(err, errStarting) || errors.Is(err, errStopping) {
		return err.Error()
	}
	return "the process cannot use the metastore, a bucket or its peers: nova status says more, and so does /readyz at --metrics-listen"
}

func (p *Process) newMux(c *cluster.Cluster, explain func(error) string) *http.ServeMux {
	mux, probes := http.NewServeMux(), http.NewServeMux()
	p.Probes(probes, c)
	var healthz http.Handler = probes
	if p.roster != nil {
		healthz = p.roster.AnswerPings(probes, p.canWork)
	}
	mux.Handle("GET /healthz", healthz)
	mux.HandleFunc("GET /readyz", func(answer http.ResponseWriter, r *http.Request) {
		if err := p.ready(r.Context()); err != nil {
			http.Error(answer, "not ready: "+explain(err), http.StatusServiceUnavailable)
			return
		}
		_, _ = answer.Write([]byte("ready\n"))
	})
	return mux
}

// ready says why clients should go to another server. If the others cannot work either, there is no
// better place: Nova's errors, unlike a balancer's, tell clients whether they may repeat an append.
func (p *Process) ready(ctx context.Context) error {
	if !p.started.Load() {
		return errStarting
	}
	switch self := p.roster.View().Self; {
	case self.Stopping:
		return errStopping
	case self.Aside != "":
		return fmt.Errorf("the process has stepped aside, because %s", self.Aside)
	}
	err := p.canWork(ctx)
	if err == nil {
		p.wasReady.Store(true)
	} else if p.wasReady.Load() {
		if others := p.roster.CountReady(ctx); others.Ready == 0 && others.Unready > 0 {
			return nil
		}
	}
	return err
}

// canWork says why the stars and auditors cannot work.
func (p *Process) canWork(ctx context.Context) error {
	if !p.started.Load() {
		return errStarting
	}
	p.parts.Lock()
	parts := *p.Shutdown
	p.parts.Unlock()
	return parts.Ready(ctx, p.cluster)
}
