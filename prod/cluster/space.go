package cluster

import "nova/core"

// Space is how full etcd was a second ago, and whether it refuses puts. It is zero for a cluster
// that was opened only to look.
func (c *Cluster) Space() (_ core.Space, full bool) { return c.Pressure.Space(), c.Pressure.Full() }

// watchSpace samples etcd's size, and the memory of an embedded one, until the cluster is closed.
func (c *Cluster) watchSpace(quota int64, heap func() int64) {
	c.background.Go(func() { c.Pressure.Run(c.life, c.Meta.Space, quota, c.Log) })
	if c.EmbedsMetastore && heap != nil {
		c.background.Go(func() { c.Pressure.WatchHeap(c.life, heap, c.Log) })
	}
	if disk := c.Endpoint.Backend(); disk != nil {
		c.background.Go(func() { c.followRewrites(disk) })
	}
}
