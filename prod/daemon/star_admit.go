package daemon

import "nova/prod/access/tenant"

// Overloaded reports whether many appends wait, and have waited for long.
func (s *Star) Overloaded() bool { return s.batch.Overloaded() }

// Refuses is Overloaded, except for a tenant that has few of those appends.
func (s *Star) Refuses(id tenant.ID) bool { return s.batch.Refuses(id) }
