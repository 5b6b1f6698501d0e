// Package streak logs the failures of a periodic task: a short streak for debugging only, and a
// long one as a warning.
package streak

import (
	"log/slog"
	"time"
)

// warnAfter is longer than the outages that are reported as such, and cure themselves.
const warnAfter = 5 * time.Minute

// Failures is the failures since a task's last success. It is not safe for concurrent use.
type Failures struct {
	since  time.Time
	warned bool
}

// Log takes the result of one attempt. It warns once in a streak.
func (f *Failures) Log(log *slog.Logger, message string, err error) {
	if err == nil {
		*f = Failures{}
		return
	}
	if f.since.IsZero() {
		f.since = time.Now()
	}
	if f.warned || time.Since(f.since) < warnAfter {
		log.Debug(message, "err", err)
		return
	}
	f.warned = true
	log.Warn(message, "since", f.since.Format(time.RFC3339), "err", err)
}
