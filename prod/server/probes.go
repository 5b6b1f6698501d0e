package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/cluster"
)

// readyWithin bounds the question whether a process is ready.
const readyWithin = 2 * time.Second

// Ready says why the process cannot do its work now, or nil: each of its stars and auditors runs,
// and is registered under its name. It asks etcd.
func (s *Shutdown) Ready(ctx context.Context, c *cluster.Cluster) error {
	if s.begun.Err() != nil {
		return errors.New("the process is about to end")
	}
	if err := c.LockedOut(); err != nil {
		return err
	}
	if err := c.Gate.Err(); err != nil {
		return err
	}
	if !c.Gate.ExpectsToAnswer(ctx) {
		return errors.New("the bucket is not listed in time, so the server cannot confirm that no other has taken over")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, readyWithin, fmt.Errorf("the metastore has not answered for %v", readyWithin))
	defer cancel()
	for _, star := range s.Stars {
		if err := checkRegistered(ctx, c, "server "+star.Name(), star.Done(), keys.Star(star.Name()), star.Process()); err != nil {
			return err
		}
	}
	if len(s.Stars) > 0 && c.Pressure.Full() { // Nor can its auditor register.
		return nil
	}
	if len(s.Stars) > 0 && c.Endpoint.Backend() != nil && cluster.NewClockCheck(c.Buckets).CheckClock(ctx, "transactions", 1) != nil { // A directory has no other server.
		return nil
	}
	for _, a := range s.Auditors {
		if err := checkRegistered(ctx, c, "auditor "+a.Name(), a.Done(), keys.Auditor(a.Process()), ""); err != nil {
			return err
		}
	}
	return nil
}

// checkRegistered says why a part of the process is not at work. process is whose the registration of a
// star must be; "": it is an auditor's.
func checkRegistered(ctx context.Context, c *cluster.Cluster, what string, done <-chan struct{}, key, process string) error {
	select {
	case <-done:
		return fmt.Errorf("%s has ended", what)
	default:
	}
	r, err := c.Meta.Rows(ctx, 0, key, key+"\x00", 1)
	switch {
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("%s: %w", what, context.Cause(ctx))
	case err != nil || r.Outcome != core.OK:
		return fmt.Errorf("%s: read its registration: %w", what, err)
	case process != "" && c.Pressure.Full(): // A star cannot register now, and serves reads all the same.
		return nil
	case len(r.Rows) == 0:
		return fmt.Errorf("%s is not registered: its lease is lost, or it has just started", what)
	}
	if process == "" {
		return nil
	}
	switch star, err := format.DecodeStar(r.Rows[0].Val); {
	case err != nil:
		return fmt.Errorf("%s: its registration: %w", what, err)
	case star.Process != process:
		return fmt.Errorf("%s is another process: the name is taken", what)
	}
	return nil
}

// Probes answers whether the process lives, at /healthz, and whether it is ready for work, at
// /readyz. Whoever restarts processes asks the first, and whoever sends clients asks the second:
// a process that waits for etcd is not healed by a restart.
func (s *Shutdown) Probes(mux *http.ServeMux, c *cluster.Cluster) {
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, r *http.Request) {
		if star := r.URL.Query().Get("star"); star != "" && !c.Peers.IsOwn(star) { // Another star checks its route.
			http.Error(w, "that server does not run here", http.StatusMisdirectedRequest)
			return
		}
		_, _ = w.Write([]byte("ok\n"))
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if err := s.Ready(r.Context(), c); err != nil {
			http.Error(w, "not ready: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte("ready\n"))
	})
}
