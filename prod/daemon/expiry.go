package daemon

import (
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
)

// pollEmptyHints wakes the star's machine while hints of delete-on-empty exist, until the star ends.
func (s *Star) pollEmptyHints() {
	from, end := keys.EmptyHintsRange()
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-time.After(time.Duration(s.host.env.Dials.PollEvery) * time.Millisecond):
		}
		if hints := s.host.driver.Do(s.ctx, core.Scan(from, end, 1)); len(hints.Rows) > 0 {
			_ = s.queue.Push(s.ctx, serve.Request{Verb: serve.VerbExpire}.Encode()) // It fails only as the star ends.
		}
	}
}
