package restore

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/machinetest"
	"nova/internal/testkit/tier"
	"nova/sim/world"
)

func (c *cluster) emptyMetastore() {
	c.Meta = world.Meta{}
	c.Meta.KeepHistory(16)
}

// A restore is overtaken before each of its operations in turn. Its successor's server has deleted an old slot
// by then, and written one to a new chain.
func TestAnOvertakenRestoreFencesNoNewChainAndReportsNoLoss(t *testing.T) {
	tier.Long(t)
	const theirs = 3 // a generation
	for at := 1; ; at++ {
		c := withTerm(t)
		c.fillChain(replaceable, 1, 0, 3, c.create("s"))
		c.emptyMetastore()
		left, manifests := at, 0
		c.fails = func(op *core.Op) bool {
			if len(c.keysUnder(keys.GenerationObject(2))) == 0 {
				return false
			}
			if op.Kind == core.KCreate && strings.HasPrefix(op.Key, keys.ManifestsPrefix) {
				manifests++
			}
			if left--; left == 0 && manifests == 0 {
				for _, store := range stores {
					c.World.PutObject(store, keys.GenerationObject(theirs), world.Literal("another"), c.Now)
					c.World.PutObject(store, keys.Slot(replaceable, 2, 0), world.Literal("a slot"), c.Now)
				}
				c.remove(keys.Slot(replaceable, 1, 0))
			}
			return false
		}
		report, v := c.restore(Order{Quick: true})
		if len(c.keysUnder(keys.GenerationObject(theirs))) == 0 {
			if v != core.Done || at < 20 {
				t.Errorf("undisturbed, the restore ends %s after %d operations", v, at)
			}
			return
		}
		if v != core.Broken || report.Why != TakenOver || len(report.Losses) > 0 {
			t.Fatalf("overtaken at operation %d, the restore ends %s: %+v", at, v, report)
		}
		if len(c.keysUnder(keys.Slot(replaceable, 2, 1))) > 0 {
			t.Fatalf("overtaken at operation %d, the restore fences the new chain", at)
		}
	}
}

// A restore stalls before each of its operations in turn, while another restores the same metastore.
func TestAStalledRestoreLeavesItsSuccessorsClusterRunning(t *testing.T) {
	tier.Long(t)
	for name, lostCreates := range map[string]int{"no fault": 0, "one store lacks its generation": 1, "all stores lack it": len(stores)} {
		t.Run(name, func(t *testing.T) {
			for at := 0; ; at++ {
				c, left := withTerm(t), lostCreates
				c.emptyMetastore()
				c.fails = func(op *core.Op) bool {
					if op.Kind != core.KCreate || !strings.HasPrefix(op.Key, keys.GenerationsPrefix) {
						return false
					}
					left--
					return left >= 0
				}
				var stalled Restore
				p, v := c.StartJob("stalled", func(t core.Turn, e *core.Env) core.Verdict { return stalled.Step(t, e, &Order{Quick: true}) })
				for !p.Done && p.Replies < at {
					p.Answer(0)
				}
				if p.Done {
					if *v != core.Done || at < 20 {
						t.Errorf("undisturbed, the restore ends %s after %d operations", *v, at)
					}
					return
				}
				c.fails = nil
				successor, ended := c.restore(Order{Quick: true})
				if ended != core.Done {
					t.Fatalf("at operation %d, the successor ends %s: %s", at, ended, successor.Why)
				}
				c.Until("the stalled restore ends", p.Over)
				if why := stalled.Report.Why; *v != core.Broken || why != TakenOver && why != InUse {
					t.Errorf("stalled at operation %d, the restore ends %s: %q", at, *v, why)
				}
				if got := stalled.Report.Generation; lostCreates == 0 && got >= successor.Generation {
					t.Errorf("stalled at operation %d, the restore reports generation %d, which it has not begun", at, got)
				}
				if later := c.Objects(keys.GenerationObject(successor.Generation + 1)); len(later) > 0 {
					t.Errorf("stalled at operation %d, the restore ends its successor's cluster with %v", at, later)
				}
			}
		})
	}
}

func TestARestoreSkipsAGenerationUnderADeleteMarker(t *testing.T) {
	for _, outcome := range []core.Outcome{core.Exists, core.Refused} {
		c := withTerm(t)
		c.emptyMetastore()
		c.Deny = func(_ *machinetest.Process, op *core.Op) (core.Outcome, bool) {
			return outcome, op.Kind == core.KCreate && op.Key == keys.GenerationObject(2)
		}
		if report, v := c.restore(Order{Quick: true}); v != core.Done || report.Generation != 3 {
			t.Errorf("after %s, the restore ends %s: %+v", outcome, v, report)
		}
	}
}

func TestANewClusterIsPublishedOnlyWithoutABackup(t *testing.T) {
	for name, lateBackup := range map[string]bool{"none": false, "one lands before the generation": true} {
		t.Run(name, func(t *testing.T) {
			c := withTerm(t)
			row, _ := c.Meta.Lookup(keys.ClusterKey)
			id := c.create("s")
			land := c.beginBackup()
			for _, key := range c.keysUnder(keys.ManifestsPrefix) {
				c.remove(key)
			}
			c.fails = func(op *core.Op) bool {
				if lateBackup && op.Kind == core.KCreate && op.Key == keys.GenerationObject(2) {
					land()
				}
				return false
			}
			c.restoreQuickly(Order{NewCluster: row.Val})
			published, _ := c.Meta.Lookup(keys.ClusterKey)
			generation, _ := c.Meta.Lookup(keys.GenerationKey)
			number, _ := format.DecodeNumber(generation.Val) // 0 is wrong too.
			if _, has := c.Meta.Lookup(keys.Stream(id)); has != lateBackup || published.Val != row.Val || number != 2 {
				t.Errorf("generation %d has the stream: %t, and the cluster's row is %q", number, has, published.Val)
			}
		})
	}
}

func TestKnownChainsAreSearchedConcurrently(t *testing.T) {
	c := withTerm(t)
	id := c.create("s")
	const chains = 40
	for epoch := range uint64(chains) {
		c.fillChain(replaceable, 1+epoch, epoch, 1, id)
	}
	c.emptyMetastore()
	var r Restore
	p, _ := c.StartJob(c.Process, func(t core.Turn, e *core.Env) core.Verdict { return r.Step(t, e, &Order{Quick: true}) })
	defer p.Exit()
	listsChain := func(e core.Effect) bool { return e.Op.Kind == core.KList && e.Op.Key == keys.SlotsPrefix }
	for !slices.ContainsFunc(p.Pending, listsChain) {
		p.Answer(0)
	}
	if len(p.Pending) != chains+1 {
		t.Errorf("%d listings are in flight for %d chains", len(p.Pending), chains)
	}
}
