package auditor

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/star/ingest"
)

// A backlog of ten times the fetch cache is rewritten with requests by slot and object.
//
// Spec R5.
func TestABacklogBeyondTheCacheCostsBySlot(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testABacklogBeyondTheCacheCostsBySlot)
}

func testABacklogBeyondTheCacheCostsBySlot(t *testing.T) {
	const streams, rounds, recordBytes = 48, 640, 100
	const backlog = streams * rounds * (recordBytes + 80) // with the footers
	const cache = backlog / 10
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	d := core.SpecDials()
	d.Shards, d.PollEvery, d.Linger[core.Standard], d.SettleBatch = 4, 100, 1, 8
	// A spread check can put its marker back to the age cap while the survey ripens the others. One
	// marker is no backlog, and would rightly wait for a day.
	d.SpreadSlots = 1 << 20
	d.BacklogBytes = cache / 2 // As in production: the slots of a long batch must fit.
	c, _ := clustertest.On(t, d)
	ctx := t.Context()
	s, err := star.NewSession(c, nil)
	must(err)
	defer func() { must(s.Close(ctx)) }()
	tally := &cluster.Counters{}
	leader, err := star.Start(c, star.Config{ID: "s", Counters: tally})
	must(err)
	var ids [streams]uint64
	for i := range ids {
		ids[i], err = s.Create(ctx, serve.Spec{Bucket: "b", Name: fmt.Sprint(i)})
		must(err)
		_, err = leader.Open(ctx, ids[i])
		must(err)
	}
	for range rounds {
		var pending [streams]*ingest.Pending
		for i, id := range ids {
			pending[i], err = leader.Append(ctx, id, star.Bodies([]byte(strings.Repeat("x", recordBytes))))
			must(err)
		}
		for _, p := range pending {
			_, err = p.Wait(ctx)
			must(err)
		}
	}
	must(leader.Close(ctx))

	var gets atomic.Int64
	for name, store := range c.Routes {
		c.Routes[name] = clustertest.ReadCounter{ObjectStore: store, Gets: &gets}
	}
	auditor, err := Start(c, Config{ID: "a", Counters: tally, Cache: cache})
	must(err)
	defer auditor.Kill()
	clustertest.Eventually(t, "the backlog is rewritten", func() bool {
		markers, err := c.Markers(ctx)
		must(err)
		return markers[keys.Denorm.String()] == 0
	})
	slots, outputs := tally.Of(core.NoteSlotCommitted), tally.Of(core.NoteSettleOutput)
	t.Logf("%d GETs for %d slots, %d outputs and %d records", gets.Load(), slots, outputs, streams*rounds)
	if gets.Load() > 2*slots+2*outputs || outputs > streams*rounds/16 || tally.Of(core.NoteSettleSpans) != streams*rounds {
		t.Errorf("want at most 2 GETs a slot and 2 an output, and 16 records an output; %d spans were moved", tally.Of(core.NoteSettleSpans))
	}
}
