package human

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const day = 24 * time.Hour

var durationUnits = map[time.Duration]string{
	time.Nanosecond:  "ns",
	time.Microsecond: "us µs μs",
	time.Millisecond: "ms msec millisecond milliseconds",
	time.Second:      "s sec secs second seconds",
	time.Minute:      "m min mins minute minutes",
	time.Hour:        "h hr hrs hour hours",
	day:              "d day days",
	7 * day:          "w wk week weeks",
	365 * day:        "y yr year years",
}

var (
	durationTerm = regexp.MustCompile(`^(\d+(?:\.\d+)?|\.\d+) ?(\pL+)(?:,? and |,? )?`)
	isoDuration  = regexp.MustCompile(`^P((?:[\d.]+[YWD])*)(?:T((?:[\d.]+[HMS])+))?$`)
)

// ParseDuration parses "90s", "1h30m", "7d", "2 weeks" or "PT15M". A year has 365 days.
func ParseDuration(text string) (time.Duration, error) {
	s := Clean(text)
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	s, negative := strings.CutPrefix(strings.TrimPrefix(s, "+"), "-")
	if m := isoDuration.FindStringSubmatch(s); m != nil {
		s = strings.ToLower(m[1] + m[2])
	}
	sum := new(big.Rat)
	for more := true; more; more = s != "" {
		m := durationTerm.FindStringSubmatch(s)
		if m != nil && (m[2] == "M" || strings.HasPrefix(strings.ToLower(m[2]), "mo")) {
			return 0, fmt.Errorf("%q is ambiguous: write m for minutes, and months as days, such as 30d", text)
		}
		if m == nil || durationUnit(m[2]) == 0 {
			return 0, fmt.Errorf("%q is no duration: give a number and a unit (ms, s, m, h, d, w or y), such as 90s, 1.5h or 7d", text)
		}
		n, _ := new(big.Rat).SetString(m[1]) // The pattern admits only numbers.
		sum.Add(sum, n.Mul(n, big.NewRat(int64(durationUnit(m[2])), 1)))
		s = s[len(m[0]):]
	}
	if negative {
		sum.Neg(sum)
	}
	ns, err := strconv.ParseInt(sum.FloatString(0), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%q is too long: give at most 292 years", text)
	}
	return time.Duration(ns), nil
}

func durationUnit(name string) time.Duration {
	for unit, names := range durationUnits {
		if slices.Contains(strings.Fields(names), strings.ToLower(name)) {
			return unit
		}
	}
	return 0
}
