package daemon

import (
	"context"
	"slices"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/inuse"
	"nova/internal/retry"
)

// Keep spares a stream from delete-on-empty until release is called, while a star of this process leads it.
func (s *Session) Keep(stream uint64) (release func()) {
	s.Cluster.kept.Add(stream, 1)
	return func() { s.Cluster.kept.Add(stream, -1) }
}

// pollEmptyHints wakes the star's machine while hints of delete-on-empty exist, until the star ends.
func (s *Star) pollEmptyHints(kept *inuse.Streams) {
	from, end := keys.EmptyHintsRange()
	for retry.Sleep(s.ctx, time.Duration(s.host.env.Dials.PollEvery)*time.Millisecond) == nil {
		if hints := s.host.driver.Do(s.ctx, core.Scan(from, end, 1)); len(hints.Rows) > 0 {
			_ = s.queue.Push(s.ctx, serve.Request{Verb: serve.VerbExpire, InUse: kept.Sorted()}.Encode()) // It fails only as the star ends.
		}
	}
}

const (
	// lateHints is how many hints may wait: those of a star that has stopped stay for some minutes.
	lateHints = 1000
	// hintsShard is the shard of retention in whose backlog all hints count.
	hintsShard = 0
)

// starsLate returns a function that reports whether more hints than that wait, the last of them since
// its previous call. Only the auditor that counts the hints is told. A failed read reports nothing:
// the duties fail then too.
func starsLate(c *Cluster, process string) func(context.Context) bool {
	var before int64
	return func(ctx context.Context) bool {
		ctx, cancel := context.WithTimeout(ctx, countWithin)
		defer cancel()
		from, end := keys.EmptyHintsRange()
		page, err := c.Meta.Rows(ctx, 0, from, end, lateHints)
		if err != nil {
			return false
		}
		late := page.More && page.Rows[len(page.Rows)-1].Rev <= before
		before = page.Rev
		if !late {
			return false
		}
		held, err := heldShards(ctx, c.Metadata, []string{process})
		return err == nil && slices.Contains(held, hintsShard)
	}
}
