package human

import (
	"cmp"
	"fmt"
	"time"
)

// Span writes a duration in whole seconds, as ParseDuration reads it: 180d, or 1h30m.
func Span(d time.Duration) string { return Seconds(uint64(max(d.Round(time.Second), 0) / time.Second)) }

// Seconds is Span for a number of seconds.
func Seconds(n uint64) (text string) {
	for i, size := range []uint64{86400, 3600, 60, 1} {
		if n >= size {
			text, n = text+fmt.Sprintf("%d%c", n/size, "dhms"[i]), n%size
		}
	}
	return cmp.Or(text, "0")
}
