package cluster

import (
	"context"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/prod/meta"
)

// open opens the cluster as if its row said m instead of old. Open, which follows an Init, probes the stores.
func (i *initialization) open(ctx context.Context, old, m format.Membership) (*Cluster, error) {
	config := i.Config
	c, err := newCluster(&config)
	if err != nil {
		return nil, err
	}
	c.identity, c.unprobed = m, true
	c.move.expect(old, &config, c.readProgress)
	if err = c.connect(ctx, &config); err == nil {
		err = c.AwaitFirstCheck(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// commit replaces the cluster's row. A cluster that has stores may have a past, so its etcd is
// checked first, and the change is logged.
func (i *initialization) commit(ctx context.Context, meta meta.Session, old, next format.Membership, writes []core.Write) (core.Reply, error) {
	if len(old.Stores) == 0 {
		return meta.Txn(ctx, writes)
	}
	refused := core.Reply{Outcome: core.Refused}
	c, err := i.open(ctx, old, next)
	if err != nil {
		return refused, err
	}
	defer c.Close()
	h, err := c.HelperHost("init", c.Log, c.Routes)
	if err != nil {
		return refused, err
	}
	defer h.EndAsCrash() // It holds no lease.
	if err := WriteGeneration(ctx, h, c.Now(), LackingGeneration(ctx, h, next.Stores[len(old.Stores):])); err != nil {
		return refused, err
	}
	return h.Driver.Do(ctx, core.Txn(writes...)), nil
}

// backUp checks etcd, and takes backups unless the retained ones exist and have the cluster's row
// as it is now: a restore takes its stores and dials from them. The backups may outlast within.
func (i *initialization) backUp(ctx, within context.Context, m format.Membership) error {
	c, err := i.open(within, m, m)
	if err != nil {
		return err
	}
	defer c.Close()
	if !m.IsCurrent() { // The upgrade takes them.
		return nil
	}
	list, err := c.ListBackups(within)
	if err != nil {
		return err
	}
	if len(list.Backups) == 0 {
		if err := c.markBegunInBucket(within); err != nil {
			return err
		}
	}
	if own := list.Newest(c.Generation); len(own) == backup.Retained {
		if older, err := c.ReadManifest(within, own[len(own)-1]); err == nil && older.Cluster == m.Encode() {
			return nil
		}
	}
	return c.BeginBackups(ctx)
}
