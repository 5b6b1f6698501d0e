package usage

import (
	"context"
	"sync"
	"time"
)

const (
	// restPerRow is how long a measurement is reused for each row that it has read. However often a
	// process is asked, it reads at most 1,000 rows a second on average.
	restPerRow = time.Millisecond
	// measureWithin bounds a measurement.
	measureWithin = 5 * time.Minute
	// waitForMeasurement is how long a user waits for a new measurement before getting the last one.
	waitForMeasurement = 2 * time.Second
)

// Storage keeps a process's last measurement. It measures only when it is asked.
type Storage struct {
	Life    context.Context // of the measurements, which outlive who asked
	Measure func(context.Context) (Stored, error)

	mu        sync.Mutex
	last      Stored
	restUntil time.Time
	running   chan struct{} // closed when the measurement ends; nil: none runs
}

// Recent returns a new measurement if one is allowed and ends soon, and otherwise the last.
func (s *Storage) Recent(ctx context.Context) Stored {
	if done := s.renew(0); done != nil {
		select {
		case <-done:
		case <-ctx.Done():
		case <-time.After(waitForMeasurement):
		}
	}
	return s.latest()
}

func (s *Storage) latest() Stored {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// renew starts a measurement if the last is older than maxAge and its rest is over. It returns the
// end of the one that runs, or nil.
func (s *Storage) renew(maxAge time.Duration) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil && time.Since(s.last.At) >= maxAge && !time.Now().Before(s.restUntil) {
		s.running = make(chan struct{})
		go s.run()
	}
	return s.running
}

func (s *Storage) run() {
	ctx, cancel := context.WithTimeout(s.Life, measureWithin)
	defer cancel()
	stored, err := s.Measure(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil { // Otherwise the age of the last one shows the failure.
		s.last = stored
	}
	s.restUntil = time.Now().Add(max(time.Second, time.Duration(stored.rows)*restPerRow))
	close(s.running)
	s.running = nil
}
