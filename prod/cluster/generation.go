package cluster

import (
	"context"
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/meta"
)

// readGeneration reads the cluster's generation, or begins with 1.
func (c *Cluster) readGeneration(ctx context.Context, m meta.Session) (uint32, error) {
	for {
		rows, err := m.Get(ctx, []string{keys.GenerationKey})
		switch {
		case err != nil:
			return 0, fmt.Errorf("read the cluster's generation from the metastore: %w", FailedRead{Err: err})
		case rows[0].Outcome == core.OK:
			n, err := format.DecodeNumber(rows[0].Val)
			if err != nil || n == 0 || n > 1<<32-1 {
				return 0, fmt.Errorf("read the cluster's generation: row %s holds %q: is this the metastore of a cluster?", keys.GenerationKey, rows[0].Val)
			}
			return uint32(n), nil
		case c.readOnly:
			return 1, nil
		}
		r, err := m.Txn(ctx, []core.Write{core.IfMissing(keys.GenerationKey), core.Put(keys.GenerationKey, format.EncodeGeneration(1, c.identity.Format()))})
		if err != nil && r.Outcome != core.Unknown {
			return 0, fmt.Errorf("begin the cluster's generation: %w", err)
		}
		if err := ctx.Err(); err != nil {
			return 0, fmt.Errorf("begin the cluster's generation: %w", err)
		}
	}
}

// LackingGeneration returns those of some stores that lack the object with which the last restore has
// ended the older etcd. Only its key counts, so it cannot be damaged.
func LackingGeneration(ctx context.Context, h *Host, stores []core.Store) (lacking []core.Store) {
	for _, store := range stores {
		object := core.Obj{Store: store, Key: keys.GenerationObject(h.Env.Generation)}
		if h.Env.Generation > 1 && h.Driver.Do(ctx, core.Stat(object)).Outcome == core.Absent {
			lacking = append(lacking, store)
		}
	}
	return lacking
}

func WriteGeneration(ctx context.Context, h *Host, now core.Ms, stores []core.Store) error {
	for _, store := range stores {
		object := core.Obj{Store: store, Key: keys.GenerationObject(h.Env.Generation)}
		r := h.Driver.Ensure(ctx, core.Create(object, core.LiteralBody(h.Env.Process), h.Env.Dials.NotAfter(now)))
		if r.Outcome != core.OK && r.Outcome != core.Exists {
			return h.Driver.Explain(fmt.Errorf("write %s to the store %s: %s: try again", object.Key, store, r.Outcome))
		}
	}
	return nil
}
