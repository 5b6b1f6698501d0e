package daemon

import "nova/prod/internal/tenant"

// Overloaded reports whether many appends wait, and have waited for long.
func (s *Star) Overloaded() bool { return s.batch.Overloaded() }

// Refuses is Overloaded, except for a tenant that has few of those appends.
func (s *Star) Refuses(id tenant.ID) bool { return s.batch.Refuses(id) }

// AddsRow reports whether an append to a stream probably needs a span row of its own. One that follows
// another within the shortest time between two absorbs mostly shares that one's row.
func (s *Star) AddsRow(stream uint64) bool {
	return s.c.now()-s.recent.Newest(stream) >= s.c.Dials.AbsorbEvery
}
