package restore

import (
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/sim/world"
)

// fork has the metastore create the stream "original", and a copy of it the stream "copy" under the
// same id and at a lower revision. Then both are lost.
func (c *cluster) fork(start func()) {
	start()
	c.backUp()
	original := c.World.Clone().Meta
	start()
	id := c.create("copy")
	descriptor, _ := c.Meta.Lookup(keys.Stream(id))
	c.Meta = original
	c.Raise(descriptor.Rev + 10)
	for _, name := range []string{"a", "b", "c", "d"} { // The log takes several pages.
		c.create(name)
	}
	other, _ := c.Meta.Lookup(keys.Stream(c.create("original")))
	var call core.Call
	c.must(true, func(t core.Turn, _ *core.Env) core.Verdict {
		if _, answered := call.Await(t, core.Txn(core.Put(descriptor.Key, other.Val))); !answered {
			return core.Working
		}
		return core.Done
	})
	c.Meta = world.Meta{}
}

func TestARestoreLeavesOutWhatAReplacedMetastoreLogged(t *testing.T) {
	c := newCluster(t)
	c.Dials.ScanPage = 1
	c.fork(func() { c.must(false, new(backup.TakeTerm).Step) })
	report, v := c.restore(Order{})
	_, hasCopy := c.Meta.Lookup(keys.Name("b", "copy"))
	_, hasOriginal := c.Meta.Lookup(keys.Name("b", "original"))
	if v != core.Done || report.Void != 6 || !hasCopy || hasOriginal {
		t.Errorf("%s with %+v; the copy's stream: %v, the original's: %v", v, report, hasCopy, hasOriginal)
	}
	c.verify()
}

// Older releases take no terms.
func TestARestoreReportsTwoHistories(t *testing.T) {
	c := newCluster(t)
	c.fork(func() {})
	report, v := c.restore(Order{})
	names := func(loss string) bool { return strings.Contains(loss, "both have the id") }
	if v != core.Broken || !slices.ContainsFunc(report.Losses, names) {
		t.Errorf("%s with %q", v, report.Losses)
	}
}
