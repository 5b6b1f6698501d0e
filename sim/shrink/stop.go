package shrink

import "time"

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
		return nil
	}
}
