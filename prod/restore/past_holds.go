package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// Recovery says what a hold is for. Its names are whole, whatever the token's prefix.
type Recovery struct {
	At       core.Ms `json:"at_ms"`
	Basin    string  `json:"basin"`
	Stream   string  `json:"stream,omitempty"` // "": all that have the prefix
	Prefix   string  `json:"prefix,omitempty"`
	ToBasin  string  `json:"to_basin"`
	ToStream string  `json:"to_stream,omitempty"`
	// Provisional says that the names are as typed, since no server has yet told the token's prefix.
	Provisional bool `json:"provisional,omitempty"`
}

// Held is the holds of one recovery, as the buckets have them.
type Held struct {
	Recovery         // zero if release 0.8 has written the hold, or it cannot be read
	Since    core.Ms `json:"since_ms"` // nothing that has died since then is deleted
	Until    core.Ms `json:"until_ms"`

	owner uint32
}

// ReadHolds describes the holds of a listing that have not ended, the longest first. Run drives a machine over the stores.
func ReadHolds(list *backup.List, stores []core.Store, run func(driver.StepFunc)) (all []Held) {
	for _, h := range slices.SortedFunc(slices.Values(list.Holds), func(a, b keys.Hold) int { return cmp.Compare(b.Until, a.Until) }) {
		ended := len(list.Backups) == 0 || h.Until <= list.Backups[0].Began
		if ended || slices.ContainsFunc(all, func(x Held) bool { return x.owner == h.Owner }) {
			continue
		}
		held := Held{Since: h.Backup.Began, Until: h.Until, owner: h.Owner}
		var read backup.Read
		run(func(t core.Turn) bool {
			about, v := read.Nonce(t, stores, h.Key())
			_ = json.Unmarshal([]byte(about), &held.Recovery) // Without a description it still holds.
			return v != core.Working
		})
		all = append(all, held)
	}
	return all
}

// Holds lists the holds of recoveries.
func Holds(ctx context.Context, c *cluster.Buckets) ([]Held, error) {
	list, err := c.ListBackups(ctx)
	if err != nil {
		return nil, err
	}
	h, err := c.BucketHost()
	if err != nil {
		return nil, err
	}
	defer h.EndAsCrash() // It holds no lease.
	all := ReadHolds(&list, c.Stores.ByClass[core.Standard], func(step driver.StepFunc) { err = cmp.Or(err, h.Run(ctx, step)) })
	return all, err
}

// EndHold deletes the holds of a recovery. One that still runs writes another with its next renewal.
func EndHold(ctx context.Context, c *cluster.Buckets, h Held) error {
	return deleteHolds(ctx, c, h.owner, math.MaxInt64)
}

// deleteHolds deletes the holds of an owner that end before a time.
func deleteHolds(ctx context.Context, c *cluster.Buckets, owner uint32, until core.Ms) error {
	host, err := c.BucketHost()
	if err != nil {
		return err
	}
	defer host.EndAsCrash() // It holds no lease.
	for _, store := range c.Stores.ByClass[core.Standard] {
		listed, failures := host.ListAll(ctx, []core.Store{store}, keys.HoldsPrefix, "")
		for _, key := range listed {
			if old, bad := keys.ParseHold(key); bad != nil || old.Owner != owner || old.Until >= until {
				continue
			}
			if reply := host.Driver.Do(ctx, core.Delete(core.Obj{Store: store, Key: key})); reply.Outcome != core.OK {
				failures++
			}
		}
		if failures > 0 {
			err = errors.Join(err, c.Incidents.Explain(fmt.Errorf("%s fails to list or to delete the hold", c.NameStore(store))))
		}
	}
	return err
}

// OpenBuckets opens all buckets of a cluster without its metastore. Like OpenPast it needs only one standard bucket.
func OpenBuckets(ctx context.Context, c cluster.Config, which string) (*cluster.Buckets, error) {
	p, err := openPast(ctx, c, &Options{Cluster: which})
	if err != nil {
		return nil, err
	}
	return p.cluster.Buckets, nil
}
