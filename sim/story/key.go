package story

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"nova/core/keys"
)

var (
	// keyNumber matches what may be a number in a key, with the separator before it.
	keyNumber = regexp.MustCompile(`[/~@-](?:[0-9a-f]{8,19}|0\d{3})\b`)
	// groupNumber matches the keys that end in a number of two digits.
	groupNumber = regexp.MustCompile(`\b(?:counter/stream|notice|diary/[^/\s]+)/[0-9a-f]{2}\b`)
	// lateOrder matches the part of a key of late/ that only sorts the rows.
	lateOrder = regexp.MustCompile(`\blate/[0-9a-f]{24}/`)
)

var retentionWords = map[keys.RetentionKind]string{keys.ByTrim: " (for a trim)", keys.OnEmpty: " (if empty)", keys.OnWake: " (after a pause)", keys.ForGC: " (for a GC)"}

// ShortKey returns a key, or a text with keys, with their numbers in decimal and without leading zeros.
func ShortKey(key string) string {
	key = strings.TrimSuffix(key, "\x00") // A scan begins after a key.
	key = lateOrder.ReplaceAllString(key, "late/")
	key = groupNumber.ReplaceAllStringFunc(key, func(s string) string {
		n, _ := strconv.ParseUint(s[len(s)-2:], 16, 8) // The pattern has matched.
		return fmt.Sprint(s[:len(s)-2], n)
	})
	return keyNumber.ReplaceAllStringFunc(key, func(s string) string { return s[:1] + decimal(s[1:]) })
}

// decimal converts a number of a key, whose width tells its kind. It leaves other words as they are.
func decimal(digits string) string {
	base := 10
	if len(digits) == 8 || len(digits) == 16 {
		base = 16
	}
	n, err := strconv.ParseUint(digits, base, 64)
	switch stream, kind := (keys.Due{Stream: n}).Retention(); {
	case err != nil:
	case len(digits) == 4, len(digits) == 19 && digits[0] == '0', base == 16 && strings.HasPrefix(digits, "00"):
		return fmt.Sprint(n)
	case len(digits) == 19 && strings.HasPrefix(digits, "92233"): // Dead bytes count down, so that more sort first.
		return fmt.Sprint(math.MaxInt64 - n)
	case len(digits) == 16 && digits[1:4] == "000" && retentionWords[kind] != "":
		return fmt.Sprint(stream, retentionWords[kind])
	}
	return digits
}
