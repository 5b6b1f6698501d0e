// Package erasure estimates when dead bytes will be gone, and says what delays them. nova why, nova status and the
// refusal of a full disk all ask it. It decides nothing, and names no stream: any client may get its words.
package erasure

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/internal/human"
	"nova/internal/shipped"
)

// Outlook is what deletion depends on. A time is 0 if it does not apply, or is not known.
type Outlook struct {
	Now         core.Ms
	Window      core.Ms // the undo window, which is the read grace
	BackupEvery core.Ms

	NewestBackup core.Ms
	HeldUntil    core.Ms // by recoveries
	PausedUntil  core.Ms
	Stalls       []string // why deletion waits for a time that nobody knows, each with its remedy
}

// Of returns the outlook by a cluster's dials and a listing of its backups, which may be empty.
func Of(d *core.Dials, list *backup.List, now core.Ms) Outlook {
	o := Outlook{Now: now, Window: d.ReadGrace, BackupEvery: cmp.Or(d.BackupEvery, core.DefaultBackupEvery)}
	if len(list.Backups) > 0 {
		o.NewestBackup = list.Backups[0].Began
	}
	if b := list.Backups; len(b) > 2 { // Slow backups stretch the interval, and older releases do not publish theirs.
		o.BackupEvery = max(o.BackupEvery, min(b[0].Began-b[1].Began, b[1].Began-b[2].Began))
	}
	for _, h := range list.Holds {
		if h.Until > o.NewestBackup {
			o.HeldUntil = max(o.HeldUntil, min(h.Until, now+backup.LongestHold))
		}
	}
	return o
}

// Estimate says when some bytes will be gone.
type Estimate struct {
	At      core.Ms
	Stalled bool     // At is only the earliest time
	Begun   bool     // the deletion has begun, so no hold delays it
	Delays  []string // each with its remedy
}

// lateBackups is after how many intervals without a backup they count as failing. Slow ones take six.
const lateBackups = 8

// backupWait is for how long after its window a deletion may wait for the backups. The first backup that knows
// of it comes within one interval, and counts once a later one is a whole window younger. That takes up to another
// interval, unless the window is two of them, as by default.
func (o *Outlook) backupWait() core.Ms {
	if rest := 2*o.BackupEvery - o.Window; rest >= 0 {
		return o.BackupEvery + min(rest, o.BackupEvery)
	}
	return 2 * o.BackupEvery
}

// Gone estimates the end of bytes whose duty deletes at a time. Slots go in rounds, so they may have to wait
// for some further rounds of one window each. Every round also waits for backups.
func (o *Outlook) Gone(due core.Ms, rounds int) Estimate {
	e := Estimate{At: max(due+o.backupWait(), o.Now)}
	if usual := shipped.Dials().ReadGrace; o.Window > usual {
		e.delay("the undo window of %s keeps dead bytes for up to twice that time: a restart with a lower --undo-window frees them sooner",
			human.Span(time.Duration(o.Window)*time.Millisecond))
	}
	if o.HeldUntil > due {
		e.At = max(e.At, o.HeldUntil+o.BackupEvery)
		e.delay("the hold of a recovery stops deletion until %s, and beyond that if the recovery still runs. To end the hold, finish or abort the recovery", instant(o.HeldUntil))
	}
	if o.NewestBackup != 0 && o.Now-o.NewestBackup > lateBackups*o.BackupEvery {
		e.Stalled = true
		e.delay("deletion waits for backups of the metastore, and the last began at %s: nova backup now takes one", instant(o.NewestBackup))
	}
	o.awaitDuty(&e, due)
	e.At += core.Ms(rounds) * (o.Window + o.backupWait())
	return e
}

// Begun estimates the end of slots whose deletion has begun. They wait for no window, backup or hold any more.
func (o *Outlook) Begun() Estimate {
	e := Estimate{At: o.Now, Begun: true}
	o.awaitDuty(&e, o.Now)
	return e
}

// awaitDuty adds what keeps a duty from running at a time.
func (o *Outlook) awaitDuty(e *Estimate, due core.Ms) {
	if o.PausedUntil > max(due, o.Now) {
		e.At = max(e.At, o.PausedUntil)
		e.delay("deletion is paused until %s: nova resume all ends that", instant(o.PausedUntil))
	}
	e.Stalled, e.Delays = e.Stalled || len(o.Stalls) > 0, append(e.Delays, o.Stalls...)
}

func (e *Estimate) delay(format string, args ...any) {
	e.Delays = append(e.Delays, fmt.Sprintf(format, args...))
}

// Slots estimates the end of slots that are rewritten at a time.
func (o *Outlook) Slots(rewritten core.Ms) Estimate { return o.Gone(max(rewritten, o.Now)+o.Window, 1) }

// Until says for how long the bytes may stay.
func (e Estimate) Until() string {
	if e.Stalled {
		return "until " + instant(e.At) + " or longer"
	}
	return "until about " + instant(e.At)
}

// ForFullDisk says when the slots of the last appends, and what is deleted now, make room.
func (o *Outlook) ForFullDisk() string {
	e := o.Slots(o.Now)
	if o.HeldUntil > o.Now {
		e.delay("nova status has the command of the recovery")
	}
	wait := human.Span(time.Duration(e.At-o.Now) * time.Millisecond)
	return strings.Join(append([]string{fmt.Sprintf("Shared objects and deleted records may stay for %s, %s", wait, e.Until())}, e.Delays...), "; ")
}

func instant(t core.Ms) string { return time.UnixMilli(int64(t + 999)).UTC().Format(time.RFC3339) }
