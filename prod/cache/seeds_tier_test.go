package cache

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/testkit/steptest"
	"nova/prod/driver"
)

// Keys are deleted through up to three caches. Each goes through its owner unless that fails, only a failure of
// the store itself fails it, and no answer is another key's.
//
// Spec R79.
func TestSeedsOfATier(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		deletedBy := map[string][]string{}
		var through []Instance
		var addresses []string // in another order
		for i := range c.Below("caches", 4) {
			name := fmt.Sprint("cache", i)
			through, addresses = append(through, Instance{name, deleter{nil, c, name, deletedBy}}), slices.Insert(addresses, 0, name)
		}
		tier := NewTier(deleter{nil, c, "store", deletedBy}, "std", through, slog.New(slog.DiscardHandler))
		failing := steptest.Pick(c, "failing", "cache", "cache0", "")
		c.Step("delete", 2, func() {
			var keys []string
			folder, began := steptest.Pick(c, "folder", "data/", "data/", "nova/"), time.Now()
			for range 1 + c.Below("keys", 5) {
				key := fmt.Sprint(folder, len(deletedBy))
				keys, deletedBy[key] = append(keys, key), nil
			}
			ctx, cancel := c.Context(), func() {}
			patience := steptest.Pick(c, "patience", time.Second, 0, -1)
			if patience != 0 {
				ctx, cancel = context.WithTimeout(ctx, patience)
			}
			c.Go(func() {
				defer cancel()
				replies, err := tier.Delete(ctx, keys)
				c.Lock()
				defer c.Unlock()
				for i, key := range keys {
					owner, by, isDone := "store", deletedBy[key], i < len(replies) && replies[i].Outcome == core.OK
					if through != nil && folder == "data/" {
						owner = addresses[OwnerOf(addresses, "std", key)]
					}
					mayFail := err != nil && (patience < 0 || failing == "" && c.DisturbedSince(began))
					if isDone && (by == nil || !c.DisturbedSince(began) && !slices.Equal(by, []string{owner})) || !isDone && !mayFail {
						c.Errorf("%s of %s is deleted by %q; answered as done: %t, %v", key, owner, by, isDone, err)
					}
				}
			})
		})
		c.Pauses(3, time.Millisecond, time.Minute)
		c.Faults(1, failing)
		c.Run(func() {})
	}))
}

// deleter is a cache or the store. It answers no key from the first that fails.
type deleter struct {
	driver.ObjectStore
	c         *steptest.Case
	name      string
	deletedBy map[string][]string
}

func (d deleter) Delete(ctx context.Context, keys []string) (replies []core.Reply, _ error) {
	for _, key := range keys {
		reply, err := steptest.Call(ctx, d.c, d.name, func() core.Reply {
			d.deletedBy[key] = append(d.deletedBy[key], d.name)
			return core.Reply{}
		})
		if err != nil {
			return replies, err
		}
		replies = append(replies, reply)
	}
	return replies, nil
}
