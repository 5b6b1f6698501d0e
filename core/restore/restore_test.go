package restore

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/internal/fanout"
	"nova/core/keys"
	"nova/core/plain"
	"nova/core/serve"
	"nova/sim/world"
)

func TestMachinesArePlain(t *testing.T) {
	for _, machine := range []reflect.Type{reflect.TypeFor[Restore](), reflect.TypeFor[Sweep](), reflect.TypeFor[backup.Keeper](), reflect.TypeFor[backup.Check](), reflect.TypeFor[backup.TakeTerm]()} {
		if err := plain.Check(machine); err != nil {
			t.Error(err)
		}
	}
}

func TestARefusedRestoreChangesNothing(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*cluster)
		why     string
	}{
		"a cluster": {func(*cluster) {}, "in use"},
		"a foreign row": {func(c *cluster) {
			c.Meta = world.Meta{}
			c.Land(core.Txn(core.Put("zzz", "")))
		}, "in use"},
		"no backup": {func(c *cluster) {
			c.Meta = world.Meta{}
			for _, key := range c.keysUnder(keys.ManifestsPrefix) {
				c.remove(key)
			}
		}, "no backup"},
		"no intact backup": {func(c *cluster) {
			c.Meta = world.Meta{}
			for _, key := range c.keysUnder(keys.PartsPrefix) {
				c.remove(key)
			}
		}, "no backup is intact"},
		"other dials": {func(c *cluster) {
			c.Meta = world.Meta{}
			c.Dials.Shards++
		}, "restore with the same"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			test.prepare(c)
			before := c.Append(nil)
			if report, v := c.restore(Order{}); v != core.Broken || !strings.Contains(report.Why, test.why) {
				t.Errorf("the restore ends %s: %q, want %q", v, report.Why, test.why)
			}
			if !bytes.Equal(before, c.Append(nil)) {
				t.Error("the restore has changed something")
			}
		})
	}
}

func TestOneCopyOfEverythingIsEnough(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 70)
	for i, key := range c.keysUnder("") {
		c.Buckets()[i%2].Remove(key)
	}
	c.Meta = world.Meta{}
	if report, v := c.restore(Order{}); v != core.Done || c.end(id) != 70 || report.Slots != 70 || report.Records != 70 {
		t.Errorf("the restore ends %s with %d of 70 records: %+v", v, c.end(id), report)
	}
	c.verify()
}

func TestARestoreWaitsForAStoreThatIsNotNamedAsLost(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 3)
	c.Meta, c.Bucket("b").Down = world.Meta{}, true
	if _, v := c.restore(Order{}); v != core.Working {
		t.Fatalf("the restore ends %s, want it to wait", v)
	}
	if report, v := c.restore(Order{Lost: []core.Store{"b"}, AcceptLoss: true}); v != core.Done || c.end(id) != 3 {
		t.Errorf("the restore ends %s with %d of 3 records: %+v", v, c.end(id), report)
	}
}

func TestAnOpenChainWithoutAStoreIsCut(t *testing.T) {
	for _, order := range []Order{{Lost: []core.Store{"b"}}, {Retired: []core.Store{"b"}}} {
		c := newCluster(t)
		id := c.create("s")
		c.fill(id, 3)
		var mint serve.Mint
		c.must(true, func(t core.Turn, e *core.Env) core.Verdict {
			return mint.Step(t, e, "other", core.Express, core.Version{Key: keys.Star("other")}, []core.Store{"b"})
		})
		c.Meta = world.Meta{}
		if report, v := c.restore(order); v != core.Broken || !strings.Contains(strings.Join(report.Losses, "\n"), `every bucket of the write-ahead log "other"`) {
			t.Fatalf("the restore ends %s with the losses %q, want it to stop and name the chain", v, report.Losses)
		}
		order.AcceptLoss = true
		if report, v := c.restore(order); v != core.Done || report.Chains != 2 || c.end(id) != 3 {
			t.Errorf("accepted, the restore ends %s with %d of 3 records: %+v", v, c.end(id), report)
		}
	}
}

// Spec L14, TD13.
func TestALossNeedsAPerson(t *testing.T) {
	for name, test := range map[string]struct {
		lose func(c *cluster, id uint64)
		says string
		end  uint64
	}{
		"a slot": {func(c *cluster, id uint64) {
			c.fill(id, 8)
			c.remove(keys.Slot("s", 1, 2))
			c.remove(keys.Slot("s", 1, 3))
		}, `records 2 to 3 of stream "s"`, 8},
		"a mint": {func(c *cluster, id uint64) {
			c.fill(id, 8)
			c.remove(c.newestLog())
		}, `lacks the write-ahead log "s"/1`, 8},
		"a create": {func(c *cluster, id uint64) {
			c.remove(c.newestLog())
			c.fill(id, 8)
		}, "lacks the creation of stream 1", 0},
		"a delete": {func(c *cluster, id uint64) {
			var verb serve.Delete
			c.must(true, func(t core.Turn, e *core.Env) core.Verdict { return verb.Step(t, e, id) })
			c.remove(c.newestLog())
			c.create("s")
		}, `lacks the deletion of stream "s" of basin "b" (id 1)`, 0},
		"a damaged log": {func(c *cluster, id uint64) {
			c.fill(id, 8)
			c.create("other")
			for _, bucket := range c.Buckets() {
				bucket.Damage(c.newestLog(), world.Literal("damaged"))
			}
		}, "is damaged", 8},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			id := c.create("s")
			test.lose(c, id)
			c.Meta = world.Meta{}
			report, v := c.restore(Order{})
			if v != core.Broken || c.HasRow(keys.ClusterKey) || !strings.Contains(strings.Join(report.Losses, "\n"), test.says) {
				t.Fatalf("the restore ends %s with the losses %q, want it to stop and say %q", v, report.Losses, test.says)
			}
			if report, v = c.restore(Order{AcceptLoss: true}); v != core.Done || !c.HasRow(keys.ClusterKey) || c.end(id) != test.end {
				t.Fatalf("accepted, the restore ends %s at record %d, want %d: %+v", v, c.end(id), test.end, report)
			}
			c.verify()
			if next := c.create("next"); next == id {
				t.Errorf("the id %d is given out again", id)
			}
		})
	}
}

// An earlier attempt may have seen a log object that landed too late, and fenced the chain that it names. The next attempt
// may begin with a backup of a third, which has not seen that object.
func TestAFenceAloneIsNoSignOfALostLogObject(t *testing.T) {
	fence := func(c *cluster, star string) {
		c.World.PutObject("b", keys.Slot(star, 1, 0), world.Literal(format.EncodeFence(star, 1, 0)), c.Now)
	}
	for name, test := range map[string]struct {
		put  func(c *cluster, id uint64)
		lost bool
	}{
		"a fence": {func(c *cluster, _ uint64) { fence(c, "s") }, false},
		"a slot above a fence": {func(c *cluster, id uint64) {
			fence(c, "s")
			c.putSlots("s", 1, 1, 1, 1, id)
			c.Bucket("a").Remove(keys.Slot("s", 1, 1))
		}, true},
		"a slot of a fence's size": {func(c *cluster, id uint64) {
			c.putSlots("s", 1, 0, 0, 1, id)
			size := int(c.Land(core.List("a", keys.SlotsPrefix, "", 1)).Items[0].Size)
			c.remove(keys.Slot("s", 1, 0))
			c.putSlots(strings.Repeat("s", size-len(format.EncodeFence("", 1, 0))), 1, 0, 0, 1, id)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			test.put(c, c.create("s"))
			c.Meta = world.Meta{}
			report, v := c.restore(Order{AcceptLoss: test.lost})
			if v != core.Done || report.Chains != 1 || strings.Contains(strings.Join(report.Losses, "\n"), "lacks the write-ahead log") != test.lost {
				t.Fatalf("the restore ends %s with %d chains and the losses %q", v, report.Chains, report.Losses)
			}
			c.verify()
		})
	}
}

// A stream's birth comes from the clock of its star, and a create may land long after it was sent.
func TestALostDeletionLeavesTheNameToTheStreamThatWasLoggedLater(t *testing.T) {
	c := newCluster(t)
	behind := c.Now
	c.Now += c.Dials.Skew
	deleted := c.create("s")
	var verb serve.Delete
	c.must(true, func(t core.Turn, e *core.Env) core.Verdict { return verb.Step(t, e, deleted) })
	c.remove(c.newestLog())
	c.Now = behind
	live := c.create("s")
	c.fill(live, 3)
	c.Meta = world.Meta{}
	report, v := c.restore(Order{AcceptLoss: true})
	if want := streamName(deleted, "b", "s"); v != core.Done || len(report.Losses) != 2 || !strings.Contains(report.Losses[0], want) {
		t.Errorf("the restore ends %s with the losses %q, want only the deletion of %s and its log object", v, report.Losses, want)
	}
	c.wantEnd(live, 3)
}

func TestAnUnreadableBackupIsPassedOver(t *testing.T) {
	c := newCluster(t)
	id := c.create("s")
	c.fill(id, 3)
	newest := c.keysUnder(keys.PartsPrefix)[1]
	c.fails = func(op *core.Op) bool { return op.Key == newest }
	c.restoreWith()
	c.wantEnd(id, 3)
}

func TestAnUnreadableBackupIsTriedAgainIfTheOtherIsDamaged(t *testing.T) {
	c := newCluster(t)
	parts, until := c.keysUnder(keys.PartsPrefix), c.Now+20*c.Dials.BackoffFirst
	c.remove(parts[0])
	c.fails = func(op *core.Op) bool { return op.Key == parts[1] && c.Now < until }
	c.restoreWith()
}

func TestAClockStepDoesNotShortenTheWait(t *testing.T) {
	c := newCluster(t)
	life, waited, stepped := c.Dials.RequestLife, core.Ms(0), false
	c.fails = func(op *core.Op) bool {
		if op.Kind == core.KWait {
			if !stepped {
				c.Now, stepped = c.Now+life, true
			}
			waited += max(op.Until-c.Now, 0)
		}
		return false
	}
	if c.restoreWith(); waited < life {
		t.Errorf("the restore waits %d ms, want %d", waited, life)
	}
}

func TestEarlierRetriesLeaveTriesForTheGeneration(t *testing.T) {
	c := newCluster(t)
	until, failed := c.Now+2*generationTries*c.Dials.BackoffFirst, false
	c.fails = func(op *core.Op) bool {
		first := !failed && op.Kind == core.KCreate
		failed = failed || first
		return first || op.Kind == core.KList && c.Now < until
	}
	c.restoreWith()
}

// nova init has changed the graces, and the backup that is restored has the old ones.
func TestARestoreOutlivesAChangeOfGraces(t *testing.T) {
	for name, inNewerBackup := range map[string]bool{"in the log alone": false, "in a damaged backup": true} {
		for _, givenNew := range []bool{false, true} {
			c := newCluster(t)
			row, _ := c.Meta.Lookup(keys.ClusterKey)
			m, _ := format.DecodeMembership(row.Val)
			m.ReadGrace, m.RequestLife = 3*m.ReadGrace, 3*m.RequestLife
			var calls fanout.Calls
			c.must(true, func(t core.Turn, _ *core.Env) core.Verdict {
				_, v := calls.One(t, func() core.Op { return core.Txn(core.Put(keys.ClusterKey, m.Encode())) })
				return v
			})
			if inNewerBackup {
				var b backup.Backup
				c.must(false, b.Step)
				c.remove(b.Name.Part(0))
			}
			id := c.create("s")
			c.fill(id, 3)
			if givenNew {
				m.Adopt(&c.Dials)
			}
			began, lastLoad := c.Now, core.Ms(0)
			c.fails = func(op *core.Op) bool {
				if op.Kind == core.KTxn && slices.Contains(op.Txn, core.DelRange(keys.RestoringKey+"\x00", backup.EndKey)) {
					lastLoad = c.Now
				}
				return false
			}
			c.restoreWith()
			c.wantEnd(id, 3)
			if row, _ = c.Meta.Lookup(keys.ClusterKey); row.Val != m.Encode() || lastLoad-began < m.RequestLife {
				t.Errorf("%s, given the new graces: %v: the row is %q, and loaded after %d ms of %d", name, givenNew, row.Val, lastLoad-began, m.RequestLife)
			}
		}
	}
}

// An old auditor raises the floor just before its generation ends, and may then delete what only
// the earlier backups need.
func TestABackupIsChosenAfterTheWait(t *testing.T) {
	c := newCluster(t)
	old, newest := c.Meta, backup.Backup{}
	c.Meta = world.Meta{}
	c.Meta.KeepHistory(16)
	c.fails = func(op *core.Op) bool {
		if op.Kind == core.KCreate {
			c.fails, c.Meta, old = nil, old, c.Meta
			c.backUp()
			c.must(false, newest.Step)
			c.Meta = old
		}
		return false
	}
	if report, v := c.restore(Order{}); v != core.Done || report.Backup != newest.Name {
		t.Errorf("the restore ends %s from %+v, want %+v", v, report.Backup, newest.Name)
	}
}

func TestARestoreKeepsTheFormat(t *testing.T) {
	for v := format.Format2; v <= format.Newest(); v++ {
		c := newCluster(t)
		row, _ := c.Meta.Lookup(keys.ClusterKey)
		m, _ := format.DecodeMembership(row.Val)
		m.Upgrade.To = v
		c.Land(core.Txn(core.Put(keys.ClusterKey, m.Encode())))
		c.backUp()
		c.restoreWith()
		if row, _ = c.Meta.Lookup(keys.GenerationKey); row.Val != format.EncodeGeneration(2, v) {
			t.Errorf("in format %s the generation's row is %q", v, row.Val)
		}
	}
}
