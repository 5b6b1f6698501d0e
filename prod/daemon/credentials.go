package daemon

import (
	"context"
	"slices"

	"nova/core"
	"nova/prod/exec"
)

// watchCredentials puts the problems of the store's credentials into the log and the status.
func (c *Cluster) watchCredentials(from *Config) {
	c.credentials = from.S3.Renewed()
	if c.credentials != nil {
		c.WatchFile("credentials", func(ctx context.Context, report func(error)) { c.credentials.Watch(ctx, c.Log, report) })
	}
}

// lockedOut returns an error if the credentials are refused, and no standard store works. Unlike an
// outage of a store, that may be this process's alone, so clients are better sent to another.
func (c *Cluster) lockedOut() error {
	refused := c.credentials.Refused()
	if refused == nil {
		return nil
	}
	away := c.incidents.Away()
	for _, store := range c.Stores.ByClass[core.Standard] {
		if !slices.Contains(away, string(store)) && !slices.Contains(away, exec.WritesTo(string(store))) {
			return nil
		}
	}
	return refused
}
