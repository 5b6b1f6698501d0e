package soak

import (
	"strings"
	"testing"
	"time"

	"nova/internal/novabin"
	"nova/scenarios/internal/fleet"
)

// Two stars and two auditors of format 1 are rolled forward, back and forward under load, and switched.
func TestRollingUpgrade(t *testing.T) {
	if !*soak {
		t.Skip("runs a fleet under load for minutes: run make soak, or pass -soak")
	}
	const streams, perSecond = 20, 50
	const short = "--local-dials" // Each release rewrites and deletes what the other wrote.
	old, nova := novabin.Release(t, novabin.Format1), novabin.Current(t)
	f := fleet.Start(t, old, fleet.Config{InitFlags: []string{short}})
	run := func(b novabin.Binary, command string, succeeds bool, says string) {
		t.Helper()
		if out, err := f.Run(b, command, short); (err == nil) != succeeds || !strings.Contains(out, says) {
			t.Fatalf("nova %s: %v, want %q:\n%s", command, err, says, out)
		}
	}
	a, b := f.Star(old, "star-a", short), f.Star(old, "star-b", short)
	all := []*fleet.Process{a, f.Auditor(old, "auditor-a", short), b, f.Auditor(old, "auditor-b", short)}
	load := f.NewLoad(f.Client(time.Minute, a, b), streams)
	stop := load.Offer(perSecond)
	serve := func(after string) {
		t.Helper()
		before := load.Stats()
		for deadline := time.Now().Add(time.Minute); load.StatsSince(before).Acked < 5*perSecond; time.Sleep(100 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("appends stall after %s: %v", after, load.StatsSince(before))
			}
		}
		t.Logf("after %s: %v", after, load.Stats())
	}
	roll := func(direction string, to novabin.Binary, processes []*fleet.Process) {
		for _, p := range processes {
			p.Restart(to)
			serve(p.Name + " went " + direction)
		}
	}
	serve("the start")
	roll("forward", nova, all)
	roll("back", old, all)
	run(old, "verify", true, "")
	roll("forward", nova, all[:3])
	run(nova, "upgrade", false, "auditor auditor-b")
	roll("forward", nova, all[3:])
	run(nova, "upgrade", true, "the cluster is in format 3")
	serve("the switch")

	const notice = "format 3: upgrade nova"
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
	stop()
	if err := load.ReadBack(streams); err != nil {
		t.Fatal(err)
	}
	run(nova, "verify", true, "")
	if parked := f.Rows("park/"); parked > 0 {
		t.Errorf("%d markers are parked", parked)
	}
}
