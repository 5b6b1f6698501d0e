package star

import (
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/inuse"
	"nova/internal/retry"
)

// Keep spares a stream from delete-on-empty until release is called, while a star of this process leads it.
func (s *Session) Keep(stream uint64) (release func()) {
	s.Cluster.Kept.Add(stream, 1)
	return func() { s.Cluster.Kept.Add(stream, -1) }
}

// pollEmptyHints wakes the star's machine while hints of delete-on-empty exist, until the star ends.
func (s *Star) pollEmptyHints(kept *inuse.Streams) {
	from, end := keys.EmptyHintsRange()
	for retry.Sleep(s.ctx, time.Duration(s.host.Env.Dials.PollEvery)*time.Millisecond) == nil {
		if hints := s.host.Driver.Do(s.ctx, core.Scan(from, end, 1)); len(hints.Rows) > 0 {
			_ = s.queue.Push(s.ctx, serve.Request{Verb: serve.VerbExpire, InUse: kept.Sorted()}.Encode()) // It fails only as the star ends.
		}
	}
}
