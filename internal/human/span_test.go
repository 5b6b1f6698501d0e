package human

import "testing"

func TestASpanIsReadBack(t *testing.T) {
	for _, text := range []string{"0", "2s", "1h30m", "180d", "1d1h1m1s"} {
		if d, err := ParseDuration(text); err != nil || Span(d) != text {
			t.Errorf("%s is written as %s: %v", text, Span(d), err)
		}
	}
}
