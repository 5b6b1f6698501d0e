package backup

import (
	"strings"

	"nova/core"
	"nova/core/keys"
)

// ReadLease bounds the stale answers of a process whose generation has ended. The process answers only
// within Span of a listing that lacked a later generation. A restore that has written its generation
// and waited for that long may let its own servers acknowledge: whatever the old process still answers
// was asked before that.
//
// A restore learns the span of each open chain's star from its name (IsReplaceable) or from a
// keys.ReadLease. Without either it assumes LongestLease.
type ReadLease struct {
	Span    core.Ms
	renewed Instant
	held    bool
}

// Renew takes the beginning of a Check that any store has confirmed.
func (l *ReadLease) Renew(began Instant) {
	if !l.held || began.Steady >= l.renewed.Steady {
		l.renewed, l.held = began, true
	}
}

// Covers reports whether what a process has read or was asked at some instant may be answered.
func (l *ReadLease) Covers(at Instant) bool { return l.held && l.renewed.Within(l.Span, at) }

// IsDue reports whether a process that is in use should renew the lease.
func (l *ReadLease) IsDue(now Instant) bool { return !l.held || !l.renewed.Within(l.Span*3/4, now) }

// NeedsLease reports whether the reply to an operation counts only under the ReadLease. A chain's head
// proves every tail. A listing of slots could show a decommission those of the next generation.
func NeedsLease(op *core.Op) bool {
	return op.Kind == core.KGet && isHead(op.Key) || op.Kind == core.KList && strings.HasPrefix(op.Key, keys.SlotsPrefix)
}

// ShortLease is the span of a replaceable star, two seconds by default. It costs listings. Every
// restore waits for at least this long.
func ShortLease(d *core.Dials) core.Ms { return min(2000, d.RequestLife/8) }

// UsualLease is the span of any other process, 80 seconds by default. Its periodic checks renew it.
func UsualLease(d *core.Dials) core.Ms { return d.Admission * 2 / 3 }

// LongestLease is how long Gate.Trusts alone lets a star answer, as in releases 0.5 and 0.6: for
// Dials.Admission, by a clock that may be set back by Dials.Skew. That is 150 seconds by default. A
// cluster does not record Admission, but the request lifetime, of which the two are five eighths.
func LongestLease(d *core.Dials) core.Ms { return max(d.Admission+d.Skew, d.RequestLife*5/8) }

// ReplaceableName, with a hyphen, begins the name of each star that keeps the ShortLease. The name is
// logged with the mint, so no restore can know of such a chain without knowing its lease.
const ReplaceableName = "serve-replaceable"

// IsReplaceable reports whether a star keeps the ShortLease.
func IsReplaceable(star string) bool { return strings.HasPrefix(star, ReplaceableName+"-") }
