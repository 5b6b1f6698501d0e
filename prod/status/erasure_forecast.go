package status

import (
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/human"
	"nova/prod/pressure/erasure"
)

// forecast finds a time by which some dead bytes are gone.
//
// Invariant: a later forecast for the same bytes gives no later time, unless it names a delay. So a forecast counts
// from the dates in the rows, and from the present only if a duty is overdue. It takes each step to last as long as
// it can, and expects no early round of rewrites.
type forecast struct {
	*outlook
	last erasure.Estimate // the latest time, with the delays of all
}

func newForecast(all *outlook) *forecast {
	f := &forecast{outlook: all}
	// The measured interval differs a little from one backup to the next.
	usual := all.dials.BackupEvery + all.dials.BackupEvery/20
	if all.BackupEvery > usual {
		f.delay("deletion waits for backups of the metastore, which lately were %s apart", human.Span(time.Duration(all.BackupEvery)*time.Millisecond))
	}
	all.BackupEvery = max(all.BackupEvery, usual)
	return f
}

// allowance is how long after a marker's date its duty may finish, including the rounding of the next marker's date.
func (f *forecast) allowance() core.Ms { return f.dials.ReapBucket + 6*f.dials.PollEvery }

func (f *forecast) delay(format string, args ...any) {
	f.addDelays([]string{fmt.Sprintf(format, args...)})
}

func (f *forecast) addDelays(lines []string) {
	for _, line := range lines {
		if !slices.Contains(f.last.Delays, line) {
			f.last.Delays = append(f.last.Delays, line)
		}
	}
}

func (f *forecast) overdue(duty keys.Queue) {
	f.delay("the background job %s has overdue work, so this time moves later until that work is done", duty)
}

// note adds an estimate, and returns its time.
func (f *forecast) note(e erasure.Estimate) core.Ms {
	if e.At > f.last.At {
		f.last.At, f.last.Begun = e.At, e.Begun
	}
	f.last.Stalled = f.last.Stalled || e.Stalled
	f.addDelays(e.Delays)
	return e.At
}

// begins returns the time from which a duty may do work that is due at a time. Only a pause makes that later.
func (f *forecast) begins(duty keys.Queue, due core.Ms) core.Ms {
	if own := f.with(f.pauses, duty.String()); own.PausedUntil > max(due, f.Now) {
		return f.note(own.Begun())
	}
	return due
}

// finishes returns the time by which a duty has finished a step that deletes nothing.
func (f *forecast) finishes(duty keys.Queue, due core.Ms) core.Ms {
	at := f.begins(duty, due) + f.allowance()
	if at < f.Now {
		f.overdue(duty)
	}
	return max(at, f.Now)
}

// deletes notes and returns the time by which a duty has made a deletion, which also waits for the backups.
func (f *forecast) deletes(duty keys.Queue, due core.Ms) core.Ms {
	at := f.note(f.Gone(due+f.allowance(), 0))
	if at <= f.Now {
		f.overdue(duty)
	}
	return at
}

// losesRef notes the end of a settled object whose last ref is dropped by a time. Two probes follow, each after a window.
func (f *forecast) losesRef(by core.Ms) { f.deletes(keys.Reap, by+2*f.Window+f.allowance()) }

// round notes and returns the end of a round of the trim-check that begins by a time.
func (f *forecast) round(begins core.Ms) core.Ms { return f.deletes(keys.TrimCheck, begins+f.Window) }
