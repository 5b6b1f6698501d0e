package restore

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/sim/world"
)

// change commits and logs a transaction, and returns the key of the log object.
func (c *cluster) change(writes ...core.Write) string {
	var calls fanout.Calls
	c.must(true, func(t core.Turn, _ *core.Env) core.Verdict {
		_, v := calls.One(t, func() core.Op { return core.Txn(writes...) })
		return v
	})
	return c.newestLog()
}

func (c *cluster) revoke(id string) string { return c.change(core.Del(keys.Token(id))) }

// missing restores the buckets, and returns the log objects that the restore reports.
func (c *cluster) missing(order Order) (reported []string) {
	c.Helper()
	c.Meta = world.Meta{}
	c.Meta.KeepHistory(16)
	report, v := c.restore(order)
	if (v == core.Done) != (report.Losses == nil) {
		c.Fatalf("the restore ends %s with the losses %q: %s", v, report.Losses, report.Why)
	}
	for _, loss := range report.Losses {
		key, _, _ := strings.Cut(strings.TrimPrefix(loss, "the log object "), " is missing")
		reported = append(reported, key)
	}
	return reported
}

func TestALostLogObjectShows(t *testing.T) {
	for name, test := range map[string]struct {
		follow func(c *cluster, stream uint64)
		shows  bool
	}{
		"by a later change": {func(c *cluster, _ uint64) { c.revoke("other") }, true},
		"by a claim":        {func(c *cluster, id uint64) { c.claim(id, "s", 1) }, true},
		"by a slot":         {func(c *cluster, id uint64) { c.putSlots("s", 1, 1, 1, 1, id) }, true},
		"by a change after a claim": {func(c *cluster, id uint64) {
			c.claim(id, "s", 1)
			key := c.newestLog()
			c.revoke("other")
			c.remove(key)
		}, true},
		"not once a backup covers it": {func(c *cluster, id uint64) { c.backUp(); c.putSlots("s", 1, 1, 1, 1, id); c.revoke("other") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			id := c.create("s")
			c.fill(id, 1)
			lost := c.revoke("t")
			test.follow(c, id)
			c.remove(lost)
			var want []string
			if test.shows {
				want = []string{lost}
			}
			if got := c.missing(Order{}); !slices.Equal(got, want) {
				t.Errorf("the restore reports %q, want %q", got, want)
			}
		})
	}
}

func TestARecoveryMissesOnlyTheLogBeforeItsTime(t *testing.T) {
	for _, isEarlier := range []bool{true, false} {
		c := newCluster(t)
		c.Now += 1000
		earlier := c.revoke("earlier")
		until := c.Now + 1000
		c.Now += 2000
		later := c.revoke("later")
		c.revoke("last")
		lost, want := later, []string(nil)
		if isEarlier {
			lost, want = earlier, []string{earlier}
		}
		c.remove(lost)
		if got := c.missing(Order{Until: until}); !slices.Equal(got, want) {
			t.Errorf("without %s the recovery reports %q, want %q", lost, got, want)
		}
	}
}

func TestALostBucketLosesOnlyTheChangesThatItAloneHad(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 1)
	alone := c.revoke("alone")
	c.claim(id, "s", 1)
	for _, key := range []string{alone, c.newestLog()} {
		c.Bucket("b").Remove(key)
	}
	c.Bucket("a").Remove(c.revoke("in the other"))
	c.revoke("in both")
	buckets := c.World.Clone()
	if got := c.missing(Order{Lost: []core.Store{"a"}}); !slices.Equal(got, []string{alone}) {
		t.Errorf("without a store the restore reports %q, want %q", got, alone)
	}
	*c.World = *buckets
	if got := c.missing(Order{}); got != nil {
		t.Errorf("with both stores the restore reports %q", got)
	}
}

// A listing is not atomic, so it may have an object and lack the one before.
func TestALogObjectThatLandsDuringTheListingIsNoLoss(t *testing.T) {
	c := newCluster(t)
	late := c.revoke("late")
	c.revoke("next")
	object := c.Object(core.Obj{Store: "a", Key: late})
	c.remove(late)
	c.fails = func(op *core.Op) bool {
		if op.Kind == core.KReadTail && strings.HasPrefix(op.Key, keys.LogsPrefix) {
			c.World.PutObject("b", late, world.Literal(object), c.Now)
		}
		return false
	}
	if got := c.missing(Order{}); got != nil {
		t.Errorf("the restore reports %q", got)
	}
}

func TestTheNamesInTheMetastoreDoNotPileUp(t *testing.T) {
	c := newCluster(t)
	for i := range 40 {
		c.Edit(core.Put(keys.ChangePrefix+keys.Log(1, int64(i), 0), format.EncodeNumber(0)))
	}
	for i := range 3 {
		c.revoke(fmt.Sprint(i))
	}
	c.must(false, new(backup.Backup).Step)
	if left := c.Keys(keys.ChangePrefix); len(left) != 1 {
		t.Errorf("%q are left, want the name of the last object with a change", left)
	}
}
