package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/core/law"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// contradictions compares the change log with etcd, to find what another copy of etcd has written
// without being stopped. The scrub reports the objects that cannot be read.
func contradictions(ctx context.Context, c *cluster.Cluster) ([]law.Breach, error) {
	h, err := c.BackupHost(c.Log)
	if err != nil {
		return nil, err
	}
	defer h.EndAsCrash() // It holds no lease.
	var all []law.Breach
	stores := c.Stores.ByClass[core.Standard]
	log, _ := h.ListAll(ctx, stores, keys.LogsPrefix, keys.Log(c.Generation, 0, 0))
	for objects := range slices.Chunk(slices.DeleteFunc(log, new(backup.History).Void), scrubPage()) {
		found, err := contradictionsIn(ctx, h, stores, objects)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

func contradictionsIn(ctx context.Context, h *cluster.Host, stores []core.Store, objects []string) ([]law.Breach, error) {
	logged := map[string][]string{} // the values of each row
	var reads core.Group[backup.Read]
	err := h.Driver.Run(ctx, driver.StepFunc(func(t core.Turn) bool {
		return reads.Run(t, len(objects), scrubWidth, func(i int, read *backup.Read, t core.Turn) bool {
			rows, v := read.Rows(t, stores, objects[i])
			for _, row := range rows {
				if change, ok := backup.ChangeOf(row); ok && !slices.Contains(logged[change.Key], change.Val) {
					logged[change.Key] = append(logged[change.Key], change.Val)
				}
			}
			return v != core.Working
		})
	}))
	var found []law.Breach
	for page := range slices.Chunk(slices.Sorted(maps.Keys(logged)), core.TxnOps) {
		rows, err := h.Session.Get(ctx, page)
		if err != nil {
			return nil, fmt.Errorf("compare the change log with the metastore: %w", err)
		}
		for i, key := range page {
			for _, val := range logged[key] {
				if what := backup.Contradiction(rows[i].Row(key), val); what != "" {
					found = append(found, law.Breach{Law: law.Acked, Key: key, What: what + ": stop one copy, and restore the cluster"})
					break
				}
			}
		}
	}
	return found, err
}
