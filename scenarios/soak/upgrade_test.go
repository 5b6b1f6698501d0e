package soak

import (
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// Two stars and two auditors of each older release are rolled forward, back and forward, and switched.
// Meanwhile clients append, and create, trim, configure and delete streams.
func TestRollingUpgrade(t *testing.T) {
	tier.Soak(t)
	t.Run(novabin.Format1, func(t *testing.T) { rollAndSwitch(t, novabin.Format1, "format 3: upgrade nova", true) })
	t.Run(novabin.Format2, func(t *testing.T) { rollAndSwitch(t, novabin.Format2, "is in format 3", true) })
	for _, release := range []string{novabin.Format3, novabin.Postgres, novabin.Directory, novabin.Guard, novabin.Undo, novabin.Tenants, novabin.Workers, novabin.Exec, novabin.OwnBucket} {
		t.Run(release, func(t *testing.T) { rollAndSwitch(t, release, "", true) })
	}
}

// Only make soak also rolls back.
func TestRollingUpgradeFromTheLastRelease(t *testing.T) {
	tier.Tools(t)
	rollAndSwitch(t, novabin.Latest, "", tier.Selected("soak"))
}

// rollAndSwitch ends with the old release being refused, with a notice. Without one, the release
// has today's format, and nothing is switched.
func rollAndSwitch(t *testing.T, release, notice string, rollsBack bool) {
	const streams, perSecond = 20, 50
	const short = "--local-dials" // Each release rewrites and deletes what the other wrote.
	old, nova := novabin.Release(t, release), novabin.Current(t)
	f := fleet.Start(t, old, fleet.Config{InitFlags: []string{short}})
	run := func(b novabin.Binary, command string, succeeds bool, says string) {
		t.Helper()
		if out, err := f.Run(b, append(strings.Fields(command), short)...); (err == nil) != succeeds || !strings.Contains(out, says) {
			t.Fatalf("nova %s: %v, want %q:\n%s", command, err, says, out)
		}
	}
	a, b := f.Star(old, "star-a", short), f.Star(old, "star-b", short)
	all := []*fleet.Process{a, f.Auditor(old, "auditor-a", short), b, f.Auditor(old, "auditor-b", short)}
	load := f.NewLoad(f.Client(time.Minute, a, b), streams)
	changes := churn{client: f.Client(time.Minute, a, b), patient: true}
	startClients := func() (stop func()) {
		stopLoad, stopChanges := load.Offer(perSecond), changes.start(t.Context())
		return sync.OnceFunc(func() { stopLoad(); stopChanges() })
	}
	stop := startClients()
	defer func() { stop() }()
	serve := func(after string) {
		t.Helper()
		before, changed := load.Stats(), changes.acked.Load()
		poll.Within(time.Minute).Until(t, "appends go on after "+after, func() bool {
			return load.StatsSince(before).Acked >= 5*perSecond && changes.acked.Load() >= changed+30
		})
		t.Logf("after %s: %v", after, load.Stats())
	}
	roll := func(direction string, to novabin.Binary, processes []*fleet.Process) {
		for _, p := range processes {
			p.Restart(to)
			serve(p.Name + " went " + direction)
		}
	}
	serve("the start")
	if rollsBack {
		roll("forward", nova, all)
		roll("back", old, all)
		stop() // On a busy machine, clients add streams about as fast as they are verified.
		run(old, "verify", true, "")
		stop = startClients()
	}
	roll("forward", nova, all[:3])
	if notice != "" {
		run(nova, "upgrade", false, "auditor auditor-b")
	}
	roll("forward", nova, all[3:])
	run(nova, "upgrade", true, "the cluster is in format 3")
	serve("the switch")

	if notice != "" {
		run(old, "init", false, notice)
		for _, p := range all[:2] {
			p.Stop()
			if err := p.Start(old); err == nil || !strings.Contains(err.Error(), notice) {
				t.Fatalf("the old binary as %s: %v", p.Name, err)
			}
			if err := p.Start(nova); err != nil {
				t.Fatal(err)
			}
		}
		serve("the refusals")
	}
	stop()
	changes.each(t, (*churned).check)
	trimmed := 0
	for _, s := range changes.streams {
		if s.acked.first > 0 {
			trimmed++
		}
	}
	if t.Logf("%d of %d streams are trimmed", trimmed, len(changes.streams)); trimmed == 0 {
		t.Error("no stream was trimmed")
	}
	if err := load.ReadBack(streams); err != nil {
		t.Fatal(err)
	}
	run(nova, "verify", true, "")
	run(nova, "backup verify", true, "all intact")
	if parked := f.Rows("park/"); parked > 0 {
		t.Errorf("%d markers are parked", parked)
	}
}
