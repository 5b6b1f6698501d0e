package status

import (
	"fmt"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"nova/core"
	"nova/internal/human"
)

// Bytes writes a size for people.
type Bytes int64

func (b Bytes) String() string {
	if b < 0 {
		return "size unknown"
	}
	return humanize.IBytes(uint64(b))
}

// When says when something comes, as seen from now.
func When(at, now core.Ms) string {
	if at <= now {
		return "now"
	}
	return "in " + human.Rounded(at-now).String()
}

// ago says how long something has been, as seen from now.
func ago(at, now core.Ms) string { return human.Rounded(max(now-at, 0)).String() + " ago" }

// count writes a number with its noun.
func count(n int64, one, many string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), one, many))
}
