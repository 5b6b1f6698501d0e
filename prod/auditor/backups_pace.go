package auditor

import (
	"log/slog"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/prod/driver"
)

// busyBackups is for how many intervals after a marker backups keep their usual pace. A delete
// waits until the oldest backup that is kept is newer than its marker.
const busyBackups = 6

// backupPace spaces backups out while no marker is written. A backup that comes late only keeps
// garbage longer: the change log has every change meanwhile.
type backupPace struct {
	idleEvery, busyFor time.Duration
	wake               func() // ends the keeper's wait

	mu        sync.Mutex
	busyUntil time.Time
}

// markerWritten is told of each marker; "" means that some may have been missed.
func (p *backupPace) markerWritten(key string) {
	if due, err := keys.ParseDue(key); err == nil && due.Queue == keys.Settle {
		return // That of a living star is postponed for ever.
	}
	wasIdle := p.isIdle()
	p.mu.Lock()
	p.busyUntil = time.Now().Add(p.busyFor)
	p.mu.Unlock()
	if wasIdle {
		p.wake()
	}
}

func (p *backupPace) isIdle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Now().After(p.busyUntil)
}

// apply gives each step of a keeper the interval that holds at that moment.
func (p *backupPace) apply(keeper func(*core.Env, *slog.Logger) driver.StepFunc) func(*core.Env, *slog.Logger) driver.StepFunc {
	return func(usual *core.Env, log *slog.Logger) driver.StepFunc {
		paced := *usual
		step := keeper(&paced, log)
		return func(t core.Turn) bool {
			if paced.Dials.BackupEvery = usual.Dials.BackupEvery; p.isIdle() {
				paced.Dials.BackupEvery = core.Ms(p.idleEvery.Milliseconds())
			}
			return step(t)
		}
	}
}
