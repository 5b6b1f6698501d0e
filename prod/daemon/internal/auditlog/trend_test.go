package auditlog

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
)

func TestABacklogIsReportedWhileItGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		book := &notebook{map[string]string{}}
		d := &Diary{auditor: "a", meta: book, pause: 5 * time.Second, now: func() core.Ms { return 1 }}
		var due, counts atomic.Int64
		var starsLate atomic.Bool
		go d.FollowBacklogs(t.Context(), func(context.Context, keys.Queue) (int64, error) {
			counts.Add(1)
			return due.Load(), nil
		}, func(context.Context) bool { return starsLate.Load() })
		time.Sleep(time.Millisecond) // No count is at the instant of a change.
		for _, step := range []struct {
			what               string
			seconds, perSecond int64
			slow, starsLate    bool
			want               Growth
		}{
			{"short passes", 600, 1, false, false, Growth{}},
			{"a burst that shrinks", 300, -1, true, false, Growth{}},
			{"it begins to grow", 90, 10, true, false, Growth{Rising: true, Behind: true}},
			{"it has grown for minutes", 150, 10, true, false, Growth{Rising: true, Grown: 1800, For: 180_000, Behind: true}},
			{"it shrinks", 120, -10, true, false, Growth{Behind: true}},
			{"it is cleared", 60, 0, false, false, Growth{}},
			{"passes are short, but stars lag", 240, 10, false, true, Growth{Rising: true, Grown: 1800, For: 180_000, Behind: true}},
			{"it is cleared again", 120, -10, false, false, Growth{}},
			{"it stays for long", 1900, 0, true, false, Growth{Behind: true}},
		} {
			wasLate := starsLate.Swap(step.starsLate)
			for range step.seconds {
				due.Add(step.perSecond)
				for q := range keys.Queue(keys.Queues) {
					if q != keys.Retention || !step.slow {
						d.Note(core.Note{Kind: core.NoteBacklog, Key: q.String()})
					}
				}
				time.Sleep(time.Second)
			}
			d.write(t.Context())
			work, _ := decodePage[Work](book.rows[keys.Diary("a", 0)]) // There is none at first.
			got, counted := work.Duties["retention"].Growth, counts.Swap(0) > 0
			if got != step.want || d.IsBehind() != step.want.Behind || counted != (step.slow || step.starsLate || wasLate) {
				t.Errorf("%s: %+v, behind: %v, counted: %v", step.what, got, d.IsBehind(), counted)
			}
		}
	})
}
