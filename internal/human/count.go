package human

import (
	"fmt"
	"strings"
)

type integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint16 | ~uint32 | ~uint64
}

// Count returns a number with a regular noun, given in the singular: "1 batch", "2 batches".
func Count[N integer](n N, noun string) string {
	switch {
	case n == 1:
	case strings.HasSuffix(noun, "tch"), strings.HasSuffix(noun, "s"):
		noun += "es"
	default:
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
