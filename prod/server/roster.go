package server

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/roster"
	"nova/prod/star"
)

// NewRoster prepares the part of a process in the roster of its cluster. peers
// carries its requests to other servers. The Metrics of t include the roster's from then on.
func NewRoster(c *cluster.Cluster, t *cluster.Counters, name string, peers http.RoundTripper) (*roster.Roster, error) {
	// Leases are renewed after a third of their time, so this one outlasts those of a killed process's stars.
	session, err := c.Checked.Session(star.Lease(c)*8/5, c.Log)
	if err != nil {
		return nil, err
	}
	r := roster.New(roster.Config{ID: cluster.ProcessName(name), Meta: c.Meta, Session: session, Now: c.Now, Buckets: bucketProbe{c}, Peers: peers})
	t.Include(r.Metrics()...)
	return r, nil
}

// bucketProbe implements roster.Buckets.
type bucketProbe struct{ c *cluster.Cluster }

// A probe may take probeTimeout, or probeLatencies times the usual latency of a slow store.
const probeTimeout, probeLatencies = 3 * time.Second, 10

func (p bucketProbe) Failing(ctx context.Context, write bool) (failing []string) {
	ctx, cancel := context.WithTimeout(ctx, max(probeTimeout, probeLatencies*p.c.Endpoint.UnloadedLatency()))
	defer cancel()
	stores := p.c.InUse(slices.Sorted(maps.Keys(p.c.Routes)))
	works := make([]bool, len(stores))
	var all sync.WaitGroup
	for i, store := range stores {
		all.Go(func() { // The process's own requests log the errors.
			reply, _ := p.c.Routes[store].Do(ctx, core.Stat(core.Obj{Store: store, Key: keys.GenerationKey}), nil)
			_, works[i] = reply.Found()
			if works[i] && write {
				_, reply, _ = p.c.TryToWrite(ctx, store)
				works[i] = reply.Outcome == core.OK
			}
		})
	}
	all.Wait()
	for i, store := range stores {
		if !works[i] {
			failing = append(failing, string(store))
		}
	}
	return failing
}

func (p bucketProbe) Suspect() bool {
	return slices.ContainsFunc(p.c.Incidents.Away(), func(what string) bool { return what != driver.MetastoreAnswers && what != driver.MetastoreSpace })
}

func (p bucketProbe) Unchecked() bool { return p.c.Gate.Err() != nil }
