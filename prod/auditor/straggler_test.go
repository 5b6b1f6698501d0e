package auditor

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
)

// An auditor removes what has landed after the duties had finished with its key.
//
// Spec C1, C14, G17, OR7, ND5.
func TestStragglersAreRemoved(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, testStragglersAreRemoved)
}
func testStragglersAreRemoved(t *testing.T) {
	stores := memstores.Start(t, cluster.Brisk()) // Production sweeps once in six hours.
	config, log := clustertest.Config(t, stores), make(clustertest.Log, 1000)
	config.Log = slog.New(slog.NewTextHandler(log, nil))
	c := clustertest.Open(t, config)
	stores.AllowDamage()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	h, err := c.HelperHost("writer", c.Log, c.Routes)
	if err != nil {
		t.Fatal(err)
	}
	defer h.EndAsCrash()
	await := func(op core.Op, done func(core.Reply) bool) {
		t.Helper()
		for ; !done(h.Driver.Do(ctx, op)); time.Sleep(200 * time.Millisecond) {
			if ctx.Err() != nil {
				t.Fatalf("%s never gets the expected answer", &op)
			}
		}
	}
	present := func(r core.Reply) bool { return r.Outcome == core.OK || r.Outcome == core.Exists }
	store := c.Stores.Home(core.Standard)
	output := keys.Settled{Bucket: "b", Stream: 1}.WithIncarnation(keys.Incarnation{Generation: c.Generation, CreatedRev: 1})
	await(core.Txn(
		core.Put(keys.ChainHead("s", 1), format.ChainHead{State: format.ChainSettled, Checkpoint: 9, Cut: 9}.Encode()),
		core.Put(keys.ChainTrim("s", 1), format.ChainTrim{Trimmed: 5, Rewritten: 5}.Encode()),
		core.Put(keys.Late(output), format.Intent{Store: store, Condemned: true, Generation: c.Generation, CreatedRev: 1}.Encode()),
	), present)
	live, late := keys.Slot("s", 1, 5), []string{keys.Slot("s", 1, 4), keys.Slot("s", 1, 9), output.Key()}
	for _, key := range append(late, live) {
		await(core.Create(core.Obj{Store: store, Key: key}, core.LiteralBody("bytes"), cluster.WallClock()+300_000), present)
	}

	auditor, err := Start(c, Config{ID: "a"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = auditor.Close(ctx) }()
	for _, key := range late {
		await(core.Stat(core.Obj{Store: store, Key: key}), func(r core.Reply) bool { return r.Outcome == core.Absent })
	}
	await(core.Stat(core.Obj{Store: store, Key: live}), present)
	log.AwaitLine(t, "reclaim: orphan reclaimed")
}
