package soak

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// busyFleet is two stars and two auditors. Clients append, and create, trim, configure and delete streams.
type busyFleet struct {
	*disaster
	all     []*fleet.Process // the stars come first
	load    *fleet.Load
	changes churn
}

const busyStreams, busyRate = 20, 50

func newBusyFleet(t *testing.T, nova novabin.Binary) *busyFleet {
	f := fleet.Start(t, nova, fleet.Config{InitFlags: []string{localDials}})
	a, b := f.Star(nova, "star-a", localDials), f.Star(nova, "star-b", localDials)
	return &busyFleet{
		disaster: &disaster{Fleet: f, t: t, nova: novabin.Current(t)},
		all:      []*fleet.Process{a, b, f.Auditor(nova, "auditor-a", localDials), f.Auditor(nova, "auditor-b", localDials)},
		load:     f.NewLoad(f.Client(time.Minute, a, b), busyStreams),
		changes:  churn{client: f.Client(time.Minute, a, b), patient: true},
	}
}

func (f *busyFleet) startClients() (stop func()) {
	stopLoad, stopChanges := f.load.Offer(busyRate), f.changes.start(f.t.Context())
	return sync.OnceFunc(func() { stopLoad(); stopChanges() })
}

func (f *busyFleet) serve(after string) {
	f.t.Helper()
	before, changed := f.load.Stats(), f.changes.acked.Load()
	poll.Within(time.Minute).Until(f.t, "appends go on after "+after, func() bool {
		return f.load.StatsSince(before).Acked >= 5*busyRate && f.changes.acked.Load() >= changed+30
	})
}

// check requires all that was acknowledged, every invariant, and intact backups.
func (f *busyFleet) check() {
	f.changes.each(f.t, (*churned).check)
	f.must(f.load.ReadBack(busyStreams))
	f.run(true, "every invariant holds", "verify", localDials)
	f.run(true, "all intact", "backup", "verify", localDials)
	if parked := f.Rows("park/"); parked > 0 {
		f.t.Errorf("%d markers are parked", parked)
	}
}

func TestARollingRestartOfAFleet(t *testing.T) {
	tier.Tools(t)
	f := newBusyFleet(t, novabin.Current(t))
	stop := f.startClients()
	defer stop()
	f.serve("the start")
	for _, p := range f.all {
		p.Restart(f.nova)
		f.serve("the restart of " + p.Name)
	}
	stop()
	f.check()
}

// A star and an auditor of an old release are frozen at work, so nothing shows that they still exist. They wake in
// the upgraded cluster. The other two are stopped, and their successors wait for nova upgrade.
func TestFrozenProcessesWakeAfterAnUpgrade(t *testing.T) {
	tier.Soak(t)
	const notice = "upgrade nova"
	for _, release := range []string{novabin.Format1, novabin.Format2, novabin.Pebble} {
		t.Run(release, func(t *testing.T) {
			old := novabin.Release(t, release)
			f := newBusyFleet(t, old)
			stop := f.startClients()
			defer stop()
			f.serve("the start")
			f.run(false, "are running", "upgrade", localDials)
			frozen, replaced := []*fleet.Process{f.all[0], f.all[2]}, []*fleet.Process{f.all[1], f.all[3]}
			var wake []func()
			for _, p := range frozen {
				wake = append(wake, p.Freeze())
			}
			for _, p := range replaced {
				p.Stop()
				f.must(p.Spawn(f.nova))
			}
			poll.Within(time.Minute).Match(t, "503 .*nova upgrade", func() string { return probe(t, replaced[0].URL+"/readyz") })
			if alive := probe(t, replaced[0].URL+"/healthz"); !strings.HasPrefix(alive, "200") {
				t.Errorf("a waiting star answers %s", alive)
			}
			f.run(true, "the cluster is in format", "upgrade", localDials)
			poll.Within(time.Minute).Match(t, "200", func() string { return probe(t, replaced[0].URL+"/readyz") })
			f.run(true, "", "stream", "create", "after", "--server", replaced[0].URL)
			for _, resume := range wake {
				resume()
			}
			time.Sleep(20 * time.Second)    // several of their polls and graces
			if release != novabin.Format1 { // That one registers again, and keeps streams for which it can write nothing.
				f.serve("the old processes have woken")
			}
			for _, p := range frozen {
				p.Kill()
				if err := p.Start(old); err == nil || !strings.Contains(err.Error(), notice) {
					t.Errorf("the old binary as %s: %v", p.Name, err)
				}
				f.must(p.Start(f.nova))
			}
			f.serve("the old processes were replaced")
			stop()
			f.check()
		})
	}
}

// probe returns the status and the text of an answer, or why there is none.
func probe(t *testing.T, url string) string {
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	must(t, err)
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = answer.Body.Close() }() // The text is judged.
	text, _ := io.ReadAll(answer.Body)
	return answer.Status + " " + string(text)
}
