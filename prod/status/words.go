package status

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"nova/core"
)

// Bytes writes a size for people.
type Bytes int64

func (b Bytes) String() string {
	if b < 0 {
		return "size unknown"
	}
	return humanize.IBytes(uint64(b))
}

// Span writes a duration for people, in its two largest units.
type Span core.Ms

func (s Span) String() string {
	d := time.Duration(s) * time.Millisecond
	switch {
	case d < time.Second:
		return "under 1s"
	case d < time.Minute:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < time.Hour:
		return pair(int(d/time.Minute), "m", int(d/time.Second)%60, "s")
	case d < 48*time.Hour:
		return pair(int(d/time.Hour), "h", int(d/time.Minute)%60, "m")
	}
	return pair(int(d/(24*time.Hour)), "d", int(d/time.Hour)%24, "h")
}

func pair(a int, unit string, b int, smaller string) string {
	if b == 0 {
		return fmt.Sprintf("%d%s", a, unit)
	}
	return fmt.Sprintf("%d%s%d%s", a, unit, b, smaller)
}

// Moment writes a time for people.
type Moment core.Ms

func (m Moment) String() string {
	return time.UnixMilli(int64(m)).UTC().Format("2006-01-02 15:04:05Z")
}

// When says when something comes, as seen from now.
func When(at, now core.Ms) string {
	if at <= now {
		return "now"
	}
	return "in " + Span(at-now).String()
}

// ago says how long something has been, as seen from now.
func ago(at, now core.Ms) string { return Span(max(now-at, 0)).String() + " ago" }

// count writes a number with its noun.
func count(n int64, one, many string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), one, many))
}
