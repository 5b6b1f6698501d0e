package daemon

import (
	"math"
	"strconv"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/memstores"
)

// A process that started in format 1 logs its first change after the switch, and deletes nothing
// from then on that the backups do not cover.
func TestAProcessCannotMissTheSwitch(t *testing.T) { synctest.Test(t, testAProcessCannotMissTheSwitch) }
func testAProcessCannotMissTheSwitch(t *testing.T) {
	stores := memstores.Start(t, DefaultDials())
	ctx, config := t.Context(), configOf(t, stores)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	m, err := Init(ctx, config, InitOptions{Name: "switch"})
	must(err)
	setFormat := func(u format.Upgrade) {
		m.Upgrade = u
		stores.Do(core.Txn(core.Put(keys.ClusterKey, m.Encode())))
	}
	setFormat(format.Upgrade{})
	var processes [2]*Session
	for i := range processes {
		c, err := Open(ctx, config)
		must(err)
		defer c.Close()
		processes[i], err = c.NewSession(nil)
		must(err)
		defer func() { must(processes[i].Close(ctx)) }()
	}
	for _, switched := range []bool{false, true} {
		if switched {
			setFormat(format.Upgrade{To: format.Format2, Unfinished: true})
		}
		id, err := processes[0].Create(ctx, serve.Spec{Bucket: "b", Name: strconv.FormatBool(switched)})
		must(err)
		rows, err := processes[0].Get(ctx, keys.Stream(id), keys.StampKey)
		must(err)
		floor := processes[1].host.driver.Do(ctx, core.Take(core.FloorQueue)).Val
		if stamped, limited := rows[0].Rev == rows[1].Rev, floor != strconv.FormatInt(math.MaxInt64, 10); stamped != switched || limited != switched {
			t.Errorf("switched: %v; the create is stamped: %v; the floor is %s", switched, stamped, floor)
		}
	}
}
