package tenant

// Shares counts requests by tenant, so that an overload refuses only those who cause it. The zero value
// is empty. All calls must give the same limit: the number of requests at which an overload begins.
//
// A tenant is light while it has at most a sixteenth of the limit. Light tenants are spared until together
// they have a quarter of it, or a flood over many tenants would never be refused.
type Shares struct {
	byTenant     map[ID]int
	total, light int
}

const oneLightPart, allLightPart = 16, 4

// Add counts n more requests of a tenant, or fewer if n is negative.
func (s *Shares) Add(id ID, n, limit int) {
	if s.byTenant == nil {
		s.byTenant = map[ID]int{}
	}
	before := s.byTenant[id]
	after := before + n
	s.byTenant[id], s.total = after, s.total+n
	if before <= limit/oneLightPart {
		s.light -= before
	}
	if after <= limit/oneLightPart {
		s.light += after
	}
	if after == 0 {
		delete(s.byTenant, id)
	}
}

// Total returns the requests of all tenants.
func (s *Shares) Total() int { return s.total }

// Spares reports whether a tenant's next request is admitted in spite of an overload.
func (s *Shares) Spares(id ID, limit int) bool {
	return s.byTenant[id] < limit/oneLightPart && s.light < limit/allLightPart
}
