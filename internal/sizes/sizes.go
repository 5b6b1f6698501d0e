// Package sizes lets seeds shrink the host's size limits, so that a short run fills pages, batches and caches.
// The core has core.Dials.Limit for that.
package sizes

import "sync/atomic"

var shrunk atomic.Bool

// Limit returns usual, or small while a test has called Shrink. Code must be correct with both.
func Limit[T ~int | ~int64 | ~uint64](usual, small T) T {
	if shrunk.Load() {
		return small
	}
	return usual
}

// Shrink makes every limit of the process small, until restore is called. No other test may run meanwhile.
func Shrink() (restore func()) {
	shrunk.Store(true)
	return func() { shrunk.Store(false) }
}
