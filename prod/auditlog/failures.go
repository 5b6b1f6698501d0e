package auditlog

import (
	"slices"

	"nova/core"
)

// Failure is a background task, other than a duty, whose last attempt has failed.
type Failure struct {
	What  string  `json:"what"`
	Why   string  `json:"why"`
	Since core.Ms `json:"since_ms"`
}

// SetFailure notes why something fails, or with "" that it does not. It reports whether that is new.
func (d *Log) SetFailure(what, why string) (changed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch i := slices.IndexFunc(d.failures, func(f Failure) bool { return f.What == what }); {
	case i < 0 && why == "", i >= 0 && d.failures[i].Why == why:
		return false
	case i < 0:
		d.failures = append(d.failures, Failure{what, why, d.now()})
	case why == "":
		d.failures = slices.Delete(d.failures, i, i+1)
	default:
		d.failures[i].Why = why
	}
	d.changed = true
	return true
}
