package cluster

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"nova/prod/usage"
)

// ReportUsage publishes etcd's growth and this process's S3 requests for nova status, until the
// cluster is closed. Only the first call starts that. The result is nil if the process does not report.
func (c *Cluster) ReportUsage() *usage.Monitor {
	c.usageOnce.Do(func() {
		if c.readOnly {
			return
		}
		session, err := c.Checked.Session(c.Dials.SessionTTL, slog.New(slog.DiscardHandler))
		if err != nil {
			c.Log.Warn("this process does not report its usage", "err", err)
			return
		}
		c.usage = &usage.Monitor{Meta: c.Meta, Peers: &c.Peers, Files: &c.Files, Basins: c.BasinUsage(), Space: c.Pressure.Observed, Requests: c.Endpoint.Requests, Stores: c.Endpoint, CountsRows: c.Auditing.Any}
		c.usage.Reader, c.usage.BackupOvertaken = c, c.Auditing.BackupOvertaken.Load
		c.usage.Versioned, c.usage.MetastoreDisk = c.versionedStores, c.Pressure.MetastoreDisk
		c.usage.MostWaitingRows = c.Pressure.MostWaitingRows
		c.usage.Waits = c.Memory.Meters
		every := max(3*time.Duration(c.Dials.PollEvery)*time.Millisecond, time.Second)
		c.background.Go(func() {
			c.usage.Run(c.life, session, ProcessName("process"), every, c.Log)
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			_ = session.Close(ctx) // If this fails, the lease runs out.
		})
	})
	return c.usage
}

// BasinUsage returns what counts this process's clients, and knows the usage of every basin: the
// Usage of an api.Config. Other processes learn the counts through ReportUsage.
func (c *Cluster) BasinUsage() *usage.Basins {
	c.basinOnce.Do(func() {
		measure := usage.Measurer(c)
		c.basins = &usage.Basins{Etcd: c.Meta, Storage: usage.Storage{Life: c.life, Measure: measure}}
	})
	return c.basins
}

// WatchFile runs the watcher of the file of a flag until the cluster is closed. nova status and a metric
// show what it reports.
func (c *Cluster) WatchFile(flag string, watch func(ctx context.Context, report func(error))) {
	c.background.Go(func() { watch(c.life, func(err error) { c.Files.Set(flag, err) }) })
}

// CheckPeers has the process's usage reports name a star that it cannot reach by a transport. url
// is its own.
func (c *Cluster) CheckPeers(url string, transport http.RoundTripper) { c.Peers.Enable(url, transport) }
