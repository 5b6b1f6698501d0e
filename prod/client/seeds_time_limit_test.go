package client_test

import (
	"slices"
	"time"

	"nova/internal/testkit/steptest"
)

const (
	rivalsAtTheLimit   = "rivals that must not fail send at a session's time limit"
	appenderAtTheLimit = "a writer that may not read, and must not fail, sends at a session's time limit"
)

// sendUntilTimeLimit keeps the last session busy, and sends the last records just before the proxy would cut it.
func (s *proxySeed) sendUntilTimeLimit() {
	var rivals []*modelWriter
	if s.Below("with a rival", 2) == 0 {
		s.compete()
		rivals = append(rivals, s.writers[len(s.writers)-1])
	}
	s.append()
	began := s.proxy.lastSession.Load()
	if began == nil || s.proxy.timeLimit == 0 {
		return
	}
	last := began.Add(s.proxy.timeLimit - steptest.Pick(s.Case, "before the limit", 10*time.Millisecond, time.Millisecond))
	for time.Now().Before(last) {
		time.Sleep(min(time.Until(last), 7*time.Second))
		writers := append(slices.Clip(rivals), s.pipe)
		for _, w := range writers {
			w.add(1)
			time.Sleep(time.Microsecond) // Rivals keep their sessions only while they take turns.
		}
		for _, w := range writers {
			s.flush(w)
		}
	}
	mustGoOn := s.proxy.holds == holdsNothing && !s.proxy.drops() && !s.pipe.mayLoseAnswer
	s.coverage.Event(s.Case, rivalsAtTheLimit, mustGoOn && rivals != nil)
	s.coverage.Event(s.Case, appenderAtTheLimit, mustGoOn && s.token == appenderToken)
}
