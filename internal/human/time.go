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

// calendarTime takes no zone names but UTC and GMT: time.Parse would read the others as UTC.
func calendarTime(s string, now time.Time) (time.Time, bool) {
	if i := strings.IndexByte(s, ':'); i == 1 || i == 2 {
		s = now.UTC().Format("2006-01-02 ") + s
	}
	layouts := []string{"Mon Jan 2 15:04:05 UTC 2006", "20060102T150405Z0700", "20060102"}
	for _, date := range []string{"2006-1-2", "2006/1/2", "2 Jan 2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006", "Mon, 2 Jan 2006"} {
		for _, clock := range []string{"", "T15:04:05", " 15:04:05", "T15:04", " 15:04"} {
			for _, zone := range []string{"", " UTC", " GMT", "Z07:00", " Z07:00", "Z0700", " Z0700", "Z07", " -0700 MST"} {
				if layouts = append(layouts, date+clock+zone); clock == "" {
					break
				}
			}
		}
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}

// Instant writes a time to the millisecond, as ParseTime reads it.
func Instant(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }
