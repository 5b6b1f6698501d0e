package daemon

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/exec"
)

func TestBackupsAreSpacedOutUntilAMarkerIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wakes, every := 0, core.Ms(0)
		pace := &backupPace{idleEvery: time.Minute, busyFor: 10 * time.Second, wake: func() { wakes++ }}
		step := pace.apply(func(e *core.Env, _ *slog.Logger) exec.StepFunc {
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
