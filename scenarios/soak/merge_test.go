package soak

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// Release 0.8 fills only a stream's last object, where today's auditors merge several. Whichever is
// rewriting is killed as it writes an object, and the other finds what it has left.
func TestMergesBesideAnAuditorThatOnlyFills(t *testing.T) {
	tier.Soak(t)
	const streams, perSecond, rounds, short = 2, 20, 4, "--local-dials"
	await := poll.Within(3 * time.Minute).Until
	binaries := [2]novabin.Binary{novabin.Release(t, novabin.Undo), novabin.Current(t)}
	f := fleet.Start(t, binaries[0], fleet.Config{InitFlags: []string{short}})
	auditors := [2]*fleet.Process{f.Auditor(binaries[0], "old", short), f.Auditor(binaries[1], "new", short)}
	load := f.NewLoad(f.Client(time.Minute, f.Star(binaries[1], "star", short)), streams)
	checkGuard := func(p *fleet.Process) {
		if n := p.Metric("nova_auditor_guard_objections_total") + p.Metric("nova_auditor_markers_parked_total"); n > 0 {
			t.Errorf("auditor %s has %v objections and parked markers", p.Name, n)
		}
	}

	auditors[1].Kill()
	merged, abandoned := false, int64(0)
	for turn := range 2 * rounds {
		working, next := auditors[turn%2], (turn+1)%2
		stop := load.Offer(perSecond)
		enough := working.Requests()["PUT settled"] + 6*streams + rand.Int64N(streams)
		await(t, working.Name+" rewrites", func() bool { return working.Requests()["PUT settled"] >= enough })
		checkGuard(working)
		awaitIntent(t, f)
		time.Sleep(rand.N(3 * fleet.WriteLatency)) // It writes the change log, and then the object.
		working.Kill()
		stop()
		merged, abandoned = merged || hasMerged(t, f), abandoned+f.Rows("due/orphan/")
		if err := auditors[next].Start(binaries[next]); err != nil {
			t.Fatal(err)
		}
	}
	if !merged || abandoned == 0 {
		t.Errorf("the test has missed its purpose: merged: %t; intents left by kills: %d", merged, abandoned)
	}
	if err := auditors[1].Start(binaries[1]); err != nil {
		t.Fatal(err)
	}
	before, stop := load.Stats(), load.Offer(perSecond)
	await(t, "both work side by side", func() bool { return load.StatsSince(before).Acked >= 15*perSecond })
	stop()

	await(t, "all that is dead is deleted", func() bool {
		return !slices.ContainsFunc([]string{"denorm", "reap", "orphan", "trimcheck"}, func(q string) bool { return f.Rows("due/"+q+"/") > 0 })
	})
	if err := load.ReadBack(streams); err != nil {
		t.Fatal(err)
	}
	for i, nova := range binaries {
		checkGuard(auditors[i])
		if out, err := f.Run(nova, "verify", short); err != nil || f.Rows("park/") > 0 {
			t.Errorf("%d markers are parked; nova verify: %v\n%s", f.Rows("park/"), err, out)
		}
	}
	t.Logf("%v; the kills found %d intents", load.Stats(), abandoned)
}

// awaitIntent returns when an auditor announces an object.
func awaitIntent(t *testing.T, f *fleet.Fleet) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if got := <-f.Etcd.Watch(ctx, "nova/due/orphan/", clientv3.WithPrefix(), clientv3.WithFilterDelete()); len(got.Events) == 0 {
		t.Fatal("no auditor announces an object")
	}
}

// hasMerged reports whether one transaction has armed the reap-checks of two objects of a stream.
func hasMerged(t *testing.T, f *fleet.Fleet) bool {
	const prefix = "nova/"
	markers, err := f.Etcd.Get(t.Context(), prefix+"due/reap/", clientv3.WithPrefix())
	if err != nil {
		t.Fatal(err)
	}
	armed := map[[2]uint64]bool{}
	for _, row := range markers.Kvs {
		due, _ := keys.ParseDue(string(row.Key[len(prefix):]))
		object, _ := keys.ParseSettled(due.Object)
		marker, _ := format.DecodeReapMarker(string(row.Value))
		commit := [2]uint64{object.Stream, uint64(row.ModRevision)}
		if armed[commit] {
			return true
		}
		armed[commit] = !marker.Confirmed
	}
	return false
}
