//go:build seeded

package steptest

import (
	crand "crypto/rand"
	"math/rand/v2"
	"runtime"
)

const isSeeded = true

func init() { crand.Reader = seededReader{} }

// seededReader takes its bytes from math/rand, which in a bubble follows the schedule.
type seededReader struct{}

func (seededReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return len(b), nil
}

// seedBubble lets schedule decide the order of goroutines, selects, timers and maps in the next bubble.
func seedBubble(schedule uint64) { runtime.SeedNextBubble(schedule) }
