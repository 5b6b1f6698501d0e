package human

import (
	"fmt"
	"time"
)

// Rounded writes a duration in milliseconds for people, in its two largest units.
type Rounded int64

func (s Rounded) String() string {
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

// Moment writes a time in Unix milliseconds for people.
type Moment int64

func (m Moment) String() string {
	return time.UnixMilli(int64(m)).UTC().Format("2006-01-02 15:04:05Z")
}
