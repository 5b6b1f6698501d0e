package auditor

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/prod/driver"
)

func TestBackupsAreSpacedOutUntilAMarkerIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wakes, every := 0, core.Ms(0)
		pace := &backupPace{idleEvery: time.Minute, busyFor: 10 * time.Second, wake: func() { wakes++ }}
		step := pace.apply(func(e *core.Env, _ *slog.Logger) driver.StepFunc {
			return func(core.Turn) bool { every = e.Dials.BackupEvery; return false }
		})(&core.Env{Dials: core.Dials{BackupEvery: 1000}}, nil)
		expect := func(when string, wantEvery core.Ms, wantWakes int) {
			t.Helper()
			if step(core.Turn{}); every != wantEvery || wakes != wantWakes {
				t.Errorf("%s: backups every %d ms after %d wakes, want %d ms and %d", when, every, wakes, wantEvery, wantWakes)
			}
		}
		teardown := keys.DueTeardown(0, 1, 1, false)
		expect("at the start", 60_000, 0)
		pace.markerWritten(keys.DueSettle(0, 1, "star", 1))
		expect("after a living star's marker", 60_000, 0)
		pace.markerWritten(teardown)
		time.Sleep(9 * time.Second)
		pace.markerWritten(teardown)
		time.Sleep(9 * time.Second)
		expect("after two markers", 1000, 1)
		time.Sleep(2 * time.Second)
		expect("after a rest", 60_000, 1)
		pace.markerWritten("")
		expect("after a broken watch", 1000, 2)
	})
}

// The first backup takes a little over two seconds, and so stretches the interval about fourfold.
func TestBackupsComeSoonerOnceTheMetastoreHasShrunk(t *testing.T) {
	const every, percentBefore = 10 * time.Second, 40
	for percentAfter, want := range map[int64]time.Duration{1: every, 20: 2 * every, 40: 4 * every, 50: 4 * every} {
		synctest.Test(t, func(t *testing.T) {
			dials := memstores.ForLongWaits(shipped.Dials())
			dials.BackupEvery = core.Ms(every.Milliseconds())
			stores := memstores.Start(t, dials)
			stores.SetPercentFull(percentBefore)
			c, began := clustertest.Open(t, clustertest.Config(t, stores)), make(chan time.Time, 2)
			stores.BeforeMetaRequest(func(op *core.Op) {
				if op.Kind == core.KScan && op.Key == backup.FirstKey {
					began <- time.Now()
					time.Sleep(2 * time.Second)
				}
			})
			auditor, err := Start(c, Config{ID: "a"})
			if err != nil {
				t.Fatal(err)
			}
			defer auditor.Kill()
			first := <-began
			time.Sleep(every / 2)
			stores.SetPercentFull(percentAfter)
			if got := (<-began).Sub(first); got < want-time.Second || got > want*5/4+every/5 {
				t.Errorf("from %d%% to %d%%: the next backup begins after %v, want %v", percentBefore, percentAfter, got, want)
			}
		})
	}
}
