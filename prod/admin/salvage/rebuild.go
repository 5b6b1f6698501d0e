package salvage

import (
	"context"
	"errors"

	"nova/core"
	"nova/core/admin"
)

// Settled adds to a loss the records whose settled objects are in none of some stores, and in no slot.
func (c *Cluster) Settled(ctx context.Context, stores []core.Store, loss *Loss) error {
	_, err := c.planRebuild(ctx, stores, loss)
	return err
}

// Rebuild replaces each catalog entry whose object the home lacks. The records that are still in slots
// get new objects, and the others are marked as lost.
// Without acceptLoss it changes nothing if a live record would be lost.
func (c *Cluster) Rebuild(ctx context.Context, acceptLoss bool, loss *Loss) error {
	before := loss.Records
	streams, err := c.planRebuild(ctx, []core.Store{c.Env.Stores.Home(core.Standard)}, loss)
	if err != nil {
		return err
	} else if loss.Records > before && !acceptLoss {
		return errors.New("some records are neither in the new primary bucket nor intact in a shared object: put their objects into that bucket, or give --accept-loss, which gives them up")
	}
	return concurrently(streams, func(_ int, all []replacement) error { return c.replaceAll(ctx, all) })
}

// planRebuild returns, stream by stream, what replaces the objects that are in none of some stores.
func (c *Cluster) planRebuild(ctx context.Context, stores []core.Store, loss *Loss) (streams [][]replacement, err error) {
	exists, err := c.locate(ctx, stores, admin.SettledPrefix)
	if err != nil {
		return nil, err
	}
	targets, err := c.findTargets(ctx, func(object string) bool { return exists[object] == nil })
	if err != nil {
		return nil, err
	}
	for i, t := range targets {
		chunks, err := c.intactCopies(ctx, &t, t.inSlots)
		if err != nil {
			return nil, err
		}
		r := layOut(&t, chunks)
		for _, p := range r.parts {
			if p.Lost {
				loss.add(t.of, p.LiveFrom, p.End())
			} else {
				loss.Rebuilt += p.End() - max(p.First, t.of.watermark)
			}
		}
		if i == 0 || t.of != targets[i-1].of {
			streams = append(streams, nil)
		}
		streams[len(streams)-1] = append(streams[len(streams)-1], r)
	}
	return streams, nil
}
