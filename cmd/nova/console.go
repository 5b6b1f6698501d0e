package main

import (
	"context"
	"net/http"

	"nova/prod/overview"
)

// console begins the console of a cluster, if there is an address for operators. The console has a
// connection to etcd of its own: what it asks for does not hold up the process beside it.
func (m *metricsFlag) console(ctx context.Context, on *clusterFlags) (beside map[string]http.Handler, end func(), err error) {
	if m.address == "" {
		return nil, func() {}, nil
	}
	cfg, done, err := on.overview(ctx, true)
	if err != nil {
		return nil, nil, err
	}
	console := overview.NewConsole(cfg)
	return map[string]http.Handler{"GET " + overview.ConsolePath: console}, func() { console.Close(); done() }, nil
}
