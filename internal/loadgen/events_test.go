package loadgen

import (
	"bytes"
	"encoding/json"
	"testing"
)

func TestConsecutiveBodiesShareNoEvent(t *testing.T) {
	for _, size := range []int{100, 1000, 4000} {
		seen := map[string]bool{}
		for i := range 1 << 20 / size {
			body := Event(i, size)
			if len(body) != size || bytes.Contains(body, []byte("\n")) {
				t.Fatalf("body %d of %d bytes is %q", i, size, body)
			}
			for _, event := range bytes.SplitAfter(body, []byte("} ")) {
				if !bytes.HasSuffix(event, []byte("} ")) {
					continue
				}
				if seen[string(event)] || len(event) < shortestEvent || !json.Valid(event) {
					t.Fatalf("body %d of %d bytes has %q, which is repeated, short or malformed", i, size, event)
				}
				seen[string(event)] = true
			}
		}
	}
	if last := Event(eventStarts-1, MaxEvent); len(last) != MaxEvent {
		t.Errorf("the largest body has %d bytes", len(last))
	}
}
