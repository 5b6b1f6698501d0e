package erasure

import (
	"strings"
	"testing"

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
