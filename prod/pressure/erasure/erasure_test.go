package erasure

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
)

func TestAFullDiskIsToldItsTimeAndItsCause(t *testing.T) {
	const minute, day, now = 60_000, 86_400_000, 1000 * 86_400_000
	for _, test := range []struct {
		window, backedUp, held core.Ms
		says                   []string
	}{
		{10 * minute, now, 0, []string{"for 30m, until about"}},
		{7 * day, now, 0, []string{"for 14d", "window of 7d", "lower --undo-window"}},
		{10 * minute, now, now + 75*minute, []string{"for 1h35m", "hold of a recovery"}},
		{10 * minute, now, now + 365*day, []string{"for 2h20m"}},
		{10 * minute, now - day, 0, []string{"or longer", "nova backup now"}},
	} {
		list := backup.List{Backups: []keys.Backup{{Began: test.backedUp}}, Holds: []keys.Hold{{Until: test.held}}}
		o := Of(&core.Dials{ReadGrace: test.window}, &list, now)
		for _, want := range test.says {
			if got := o.ForFullDisk(); !strings.Contains(got, want) {
				t.Errorf("%q lacks %q", got, want)
			}
		}
	}
}

// Backups come at drawn times, under a drawn window and hold. Their floor, which the duties ask, passes a dead
// row by the estimated time, and not long before it.
func TestAnEstimateFollowsTheFloor(t *testing.T) {
	const minute, drift = core.Ms(60_000), 5000 // by which a backup may follow its interval
	rapid.Check(t, func(t *rapid.T) {
		draw := func(label string, least, most core.Ms) core.Ms {
			return core.Ms(rapid.Int64Range(int64(least), int64(most)).Draw(t, label))
		}
		d := core.Dials{BackupEvery: rapid.SampledFrom([]core.Ms{5, 1, 7, 30}).Draw(t, "interval") * minute}
		d.ReadGrace = rapid.SampledFrom([]core.Ms{10, 11, 60, 600}).Draw(t, "window") * minute
		var list backup.List
		step := d.BackupEvery + draw("drift", 0, drift)
		backUp := func() core.Ms {
			n := int64(len(list.Backups) + 1)
			list.Backups = append([]keys.Backup{{Generation: 1, Rev: n, Began: core.Ms(n) * step}}, list.Backups...)
			return list.Backups[0].Began
		}
		for range 3 {
			backUp()
		}
		before := list.Backups[0]
		died := before.Began + draw("dies after", 1, step)
		if lasts := rapid.SampledFrom([]core.Ms{0, 0, 15, 60}).Draw(t, "hold") * minute; lasts > 0 {
			list.Holds = []keys.Hold{{Backup: before, Until: died + lasts, Confirmed: true}}
		}
		o := Of(&d, &list, died)
		estimate, deleted := o.Gone(died+d.ReadGrace, 0).At, died+d.ReadGrace
		for list.FloorWithin(1, d.ReadGrace) <= before.Rev {
			deleted = max(deleted, backUp())
		}
		if estimate < deleted || estimate > deleted+2*step {
			t.Fatalf("the bytes go %d ms after their death, and the estimate is %d ms", deleted-died, estimate-died)
		}
	})
}

// Under any mix of obstacles, an estimate names just those that apply, and promises no time before their end.
func TestAnEstimateRespectsEveryObstacle(t *testing.T) {
	const minute, now = 60_000, 1000 * 86_400_000
	rapid.Check(t, func(t *rapid.T) {
		near := func(label string) core.Ms {
			return now + rapid.SampledFrom([]core.Ms{-600, -41, -40, 0, 1, 30, 600}).Draw(t, label)*minute
		}
		free := Outlook{Now: now, Window: 10 * minute, BackupEvery: 5 * minute}
		o, due := free, near("due")
		o.HeldUntil, o.PausedUntil, o.NewestBackup = near("held"), near("paused"), min(near("backup"), now)
		o.Stalls = rapid.SampledFrom([][]string{nil, {"a stall"}}).Draw(t, "stalls")
		gone, begun := o.Gone(due, 0), o.Begun()
		isHeld, isPaused, isLate, stalls := o.HeldUntil > due, o.PausedUntil > max(due, now), o.NewestBackup < now-40*minute, o.Stalls != nil
		for words, applies := range map[string]bool{"hold of": isHeld, "paused": isPaused, "backup now": isLate, "a stall": stalls, "or longer": isLate || stalls} {
			if said := gone.Until() + strings.Join(gone.Delays, ";"); strings.Contains(said, words) != applies {
				t.Fatalf("%q must have %q: %t", said, words, applies)
			}
		}
		if least := max(free.Gone(due, 0).At, now, o.HeldUntil, o.PausedUntil); gone.At < least || gone.At > least+o.BackupEvery {
			t.Fatalf("the estimate is %d ms after the last obstacle", gone.At-least)
		}
		if slots := o.Slots(due); slots.At < max(max(due, now)+o.Window, o.HeldUntil, o.PausedUntil)+o.Window {
			t.Fatalf("slots must wait for a further window: %+v", slots)
		}
		if !begun.Begun || begun.At != max(now, o.PausedUntil) || begun.Stalled != stalls {
			t.Fatalf("only a pause or a stall may delay a deletion that has begun: %+v", begun)
		}
	})
}
