package human

import (
	"fmt"

	"github.com/dustin/go-humanize/english"
)

type integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint16 | ~uint32 | ~uint64
}

// Count returns a number with a regular noun, given in the singular: "1 batch", "2 batches".
func Count[N integer](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), noun, ""))
}
