package human

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Direction says which way a duration without a sign counts from now.
type Direction int

// The directions.
const (
	Past   Direction = -1
	Future Direction = 1
)

// ParseTime parses a date with an optional time of day, a Unix time, or a distance from now. A time
// without a zone is UTC, like all that Nova prints.
func ParseTime(text string, now time.Time, toward Direction) (time.Time, error) {
	s := Clean(text)
	t, ok := relativeTime(s, now, toward)
	if !ok {
		t, ok = unixTime(s)
	}
	if !ok {
		t, ok = calendarTime(strings.ToUpper(s), now)
	}
	if !ok {
		return t, fmt.Errorf("%q is no time: give one like %s, a date as year-month-day, a duration such as 10m or 7d, or @ and milliseconds since 1970", text, now.UTC().Format(time.RFC3339))
	}
	return t, nil
}

func relativeTime(s string, now time.Time, toward Direction) (time.Time, bool) {
	if days, ok := map[string]int{"yesterday": -1, "today": 0, "tomorrow": 1}[strings.ToLower(s)]; ok {
		return now.UTC().Truncate(day).AddDate(0, 0, days), true
	}
	if strings.EqualFold(s, "now") {
		return now, true
	}
	s = strings.TrimPrefix(s, "now") // now-1h
	if rest, ago := strings.CutSuffix(s, " ago"); ago || strings.HasPrefix(s, "-") {
		s, toward = rest, Past
	} else if rest, in := strings.CutPrefix(s, "in "); in || strings.HasPrefix(s, "+") {
		s, toward = rest, Future
	}
	d, err := ParseDuration(s)
	hasUnit := strings.ContainsFunc(s, unicode.IsLetter) // Elsewhere, a bare 0 means the beginning of time.
	return now.Add(d.Abs() * time.Duration(toward)), err == nil && hasUnit
}

// unixTime tells the unit by the number of digits, which works from 2001 to 2286.
func unixTime(s string) (time.Time, bool) {
	digits, marked := strings.CutPrefix(s, "@")
	n, err := strconv.ParseUint(digits, 10, 63)
	switch {
	case err != nil:
	case len(digits) == 10:
		return time.Unix(int64(n), 0), true
	case len(digits) == 16:
		return time.UnixMicro(int64(n)), true
	case len(digits) == 19:
		return time.Unix(0, int64(n)), true
	case len(digits) == 13 || marked && len(digits) < 13:
		return time.UnixMilli(int64(n)), true
	}
	return time.Time{}, false
}

// calendarTime takes a date, a time of today, or both, as RFC 3339 and Nova write them. The seconds and the offset may
// be missing. It takes no name of a zone but UTC: time.Parse would read the others as UTC too.
func calendarTime(s string, now time.Time) (time.Time, bool) {
	if i := strings.IndexByte(s, ':'); i == 1 || i == 2 {
		s = now.UTC().Format("2006-01-02 ") + s
	}
	s = strings.TrimSuffix(s, " UTC")
	if date, clock, ok := strings.Cut(s, " "); ok && len(date) == len(time.DateOnly) {
		s = date + "T" + clock
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04Z07:00", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// Instant writes a time to the millisecond, as ParseTime reads it.
func Instant(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
