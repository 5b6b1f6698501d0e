package cluster

import (
	"context"
	"slices"
	"time"

	"nova/core"
	"nova/internal/reload"
	"nova/internal/retry"
	"nova/prod/driver"
	"nova/prod/usage"
)

// watchCredentials puts the problems of the store's credentials into the log and the status.
func (c *Cluster) watchCredentials(from *Config) {
	c.credentials = from.S3.Renewed()
	if c.credentials != nil {
		c.WatchFile("credentials", func(ctx context.Context, report func(error)) { c.credentials.Watch(ctx, c.Log, report) })
	}
}

// SelfChecking is a metastore that finds problems which no request shows; see postgres.Database.
type SelfChecking interface {
	StartProblem() error
	VacuumNote() string
}

// watchDatabase puts them into the status and the metrics. It sends nothing, so the metrics have them
// also while the metastore takes no report.
func (c *Cluster) watchDatabase(db SelfChecking) {
	if db == nil {
		return
	}
	c.WatchFile("postgres", func(ctx context.Context, report func(error)) {
		for retry.Sleep(ctx, time.Second) == nil {
			problem := db.StartProblem()
			if problem != nil {
				problem = reload.Problem(problem.Error())
			}
			report(problem)
			c.Files.SetNote(usage.Vacuum, db.VacuumNote())
		}
	})
}

// LockedOut returns an error if the credentials are refused, and no standard store works. Unlike an
// outage of a store, that may be this process's alone, so clients are better sent to another.
func (c *Cluster) LockedOut() error {
	refused := c.credentials.Refused()
	if refused == nil {
		return nil
	}
	away := c.Incidents.Away()
	for _, store := range c.Stores.ByClass[core.Standard] {
		if !slices.Contains(away, string(store)) && !slices.Contains(away, driver.WritesTo(string(store))) {
			return nil
		}
	}
	return refused
}
