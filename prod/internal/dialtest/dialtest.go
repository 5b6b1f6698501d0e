// Package dialtest has dials for tests that run on real servers and the real clock.
package dialtest

import "nova/core"

// Patient returns d with requests, jobs and leases that outlast any stall of a busy machine. A test
// with such dials cannot wait for a grace to pass, or for a lease to expire.
func Patient(d core.Dials) core.Dials {
	long := core.SpecDials()
	d.Admission, d.Service, d.Skew, d.RequestLife = long.Admission, long.Service, long.Skew, long.RequestLife
	d.ReadGrace, d.PlanTTL, d.FooterLife = long.ReadGrace, long.PlanTTL, long.FooterLife
	d.OrphanGrace, d.JobDeadline = long.OrphanGrace, long.JobDeadline
	d.SessionTTL = 120_000
	return d
}
