package shrink

import (
	"fmt"
	"time"

	"nova/internal/human"
)

// lastWait is how long a search that was stopped waits for a run. With a bug, a run may never end.
const lastWait = 5 * time.Second

func (s *search) isStopped() bool {
	select {
	case <-s.options.Stop:
		return true
	default:
		return false
	}
}

// unlessAbandoned returns the result of a run, or nil if the search was stopped and the run has not ended soon after.
func unlessAbandoned[T any](s *search, run func() *T) *T {
	if s.options.Stop == nil {
		return run()
	}
	result := make(chan *T, 1)
	go func() { result <- run() }()
	select {
	case r := <-result:
		return r
	case <-s.options.Stop:
	}
	select {
	case r := <-result:
		return r
	case <-time.After(lastWait):
		if s.options.Log != nil {
			_, _ = fmt.Fprintf(s.options.Log, "run %d was abandoned after %s: it may have met a bug that never ends\n", s.runs, lastWait)
		}
		return nil
	}
}

// reportGain hands the best record over and logs its size, if it is the smallest so far. It must have been verified.
func (s *search) reportGain() {
	size := SizeOf(s.best)
	if size.lines() >= s.smallest {
		return
	}
	s.smallest = size.lines()
	if s.options.Improved != nil {
		r := *s.best
		r.Instant = r.Instant || !reachesCalm(&r) // The search has run it so.
		r.Sum, r.Breach = s.bestReport.Sum, s.bestReport.Breach
		s.options.Improved(&r)
	}
	if s.options.Log != nil {
		_, _ = fmt.Fprintf(s.options.Log, "after %s: %s\n", human.Count(s.runs, "run"), size)
	}
}
