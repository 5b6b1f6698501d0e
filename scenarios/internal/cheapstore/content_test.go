package cheapstore

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestEveryRangeIsUnpackedAsItWas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var text string
		var c content
		for range 3 {
			runs := rapid.SliceOf(rapid.SampledFrom([]string{"a", "x", string(filler[:31]), string(filler[:300])}))
			b := strings.Join(runs.Draw(t, "block"), "")
			text, c = text+b, append(c, newBlock([]byte(b), len(c)%2 == 1))
		}
		from := rapid.IntRange(0, len(text)).Draw(t, "from")
		to := rapid.IntRange(from, len(text)).Draw(t, "to")
		var got strings.Builder
		c.slice(from, to).send(&got)
		if got.String() != text[from:to] {
			t.Errorf("got %q, want %q", got.String(), text[from:to])
		}
	})
}
