package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
)

// ErrOtherHome is wrapped by the error of a process whose first standard bucket is not the
// cluster's home. A catalog entry names no store, so nobody would find what that process writes.
var ErrOtherHome = errors.New("give the primary bucket as the first --standard-bucket, even while it is down. " +
	"If a process has run with another first bucket, run nova bucket repair. If the primary bucket is lost for good, see nova bucket retire --help")

// CheckHome refuses a cluster that was opened with another home than its own. No star, auditor or
// session starts on it. Backups may be taken all the same.
func (c *Buckets) CheckHome() error {
	return CheckHome(c.identity, c.Stores.Home(core.Standard))
}

// TakeStoresAsGiven makes the first standard bucket the home, for rows that are not the cluster's own. Nothing may
// read the identity meanwhile.
func (c *Buckets) TakeStoresAsGiven() { c.identity.Stores = c.Stores.ByClass[core.Standard] }

func CheckHome(m format.Membership, first core.Store) error {
	if first != m.Home() {
		return fmt.Errorf("%s keeps its compacted objects in bucket %s, and this process would look for them in %s: %w", m.Cluster, m.Home(), first, ErrOtherHome)
	}
	return nil
}

func WithoutRetired(m format.Membership, buckets []string) []string {
	return slices.DeleteFunc(slices.Clone(buckets), func(b string) bool { return m.IsRetired(core.Store(b)) })
}

// DropRetired takes the retired buckets out of a configuration, which may go on naming them.
func DropRetired(m format.Membership, from *Config) error {
	for class, given := range from.Buckets {
		from.Buckets[class] = WithoutRetired(m, given)
		if len(given) > 0 && len(from.Buckets[class]) == 0 {
			return fmt.Errorf("every bucket of class %s is retired (%s): give --%[1]s-bucket one that is in use; %s lists them",
				core.Class(class), strings.Join(given, ", "), from.Spell.Command("nova bucket ls"))
		}
	}
	return nil
}

// IsRetired reports whether a store is retired, as far as the process knows.
func (c *Base) IsRetired(s core.Store) bool {
	if m := c.latest.Load(); m != nil {
		return m.IsRetired(s)
	}
	return c.identity.IsRetired(s)
}

// watchRetirements reads the cluster's row now and then, until the cluster is closed. Until a process
// knows that a store is retired, it treats the store as before.
func (c *Cluster) watchRetirements(every time.Duration) {
	for retry.Sleep(c.life, every) == nil {
		ctx, cancel := context.WithTimeout(c.life, AnswerWithin)
		r, err := c.Checked.Rows(ctx, 0, keys.ClusterKey, keys.ClusterKey+"\x00", 1)
		cancel()
		if err != nil || len(r.Rows) == 0 {
			continue
		}
		if m, err := format.DecodeMembership(r.Rows[0].Val); err == nil && m.ID == c.identity.ID {
			c.noteRetired(m)
		}
	}
}

func (c *Cluster) noteRetired(m format.Membership) {
	for _, store := range m.Retired {
		if !c.IsRetired(store) {
			c.Log.Info("a bucket is retired, and gets no more requests", "store", string(store))
		}
		c.Incidents.Forget(store)
	}
	c.latest.Store(&m)
}

// checkSlotsStay is a driver.DeleteCheck: no slot is deleted from another store while the home does not answer. If the
// home is lost, those slots are the last copies of their records.
func (c *Buckets) checkSlotsStay(ctx context.Context, from core.Store, objects []string) error {
	home := c.Stores.Home(core.Standard)
	if from == home || !slices.ContainsFunc(objects, func(key string) bool { return strings.HasPrefix(key, keys.SlotsPrefix) }) {
		return nil
	}
	asking, cancel := context.WithTimeout(ctx, AnswerWithin)
	defer cancel()
	r, _ := c.Routes[home].Do(asking, core.Stat(core.Obj{Store: home, Key: keys.GenerationKey}), nil) // It need not be there.
	if _, definite := r.Found(); definite {
		return nil
	}
	return fmt.Errorf("%d deletes were not sent: shared objects are kept while the primary bucket, %s, does not answer", len(objects), home)
}

func (c *Base) InUse(stores []core.Store) []core.Store {
	return slices.DeleteFunc(slices.Clone(stores), c.IsRetired)
}

// StoresOf returns the stores of some replicas, but for those that are retired.
func (c *Base) StoresOf(replicas []core.Obj) (stores []core.Store) {
	for _, r := range replicas {
		if !c.IsRetired(r.Store) {
			stores = append(stores, r.Store)
		}
	}
	return stores
}
