package status

import (
	"cmp"
	"context"
	"fmt"

	"nova/core"
	"nova/prod/cluster"
	"nova/prod/roster"
)

// Server is a running process with stars.
type Server struct {
	Name     string  `json:"name"` // of its first star
	URL      string  `json:"url"`
	State    string  `json:"state"`               // serving, stopping or aside
	Leads    int     `json:"led_streams"`         // that were used in the last five to ten minutes
	Forwards float64 `json:"forwards_per_second"` // in the last minute
}

// Summary describes what the server does.
func (s Server) Summary() string {
	return fmt.Sprintf("%s, leads %s, forwards %.1f requests a second", s.State, count(int64(s.Leads), "active stream", "active streams"), s.Forwards)
}

// summaryAlone is Summary for a server that has no other to forward to.
func (s Server) summaryAlone() string {
	return s.State + ", with " + count(int64(s.Leads), "active stream", "active streams")
}

// servers returns what the processes say of themselves.
func (o *Overview) servers(ctx context.Context) (all []Server, problems []string, err error) {
	members, err := roster.Read(ctx, o.Meta)
	all = []Server{}
	for _, m := range members {
		state := "serving"
		if m.Stopping {
			state = "stopping"
		} else if m.Aside != "" {
			state = "aside"
		}
		if m.IsServer() {
			all = append(all, Server{m.Name, m.URL, state, m.Leads, m.Forwards})
		}
	}
	return all, roster.Problems(members, cluster.WallClock()), err
}

// auditorsDials returns the dials with the longest backup interval of the running auditors. The
// overview's own counts for an auditor that publishes none, and while none runs.
func (o *Overview) auditorsDials(ctx context.Context) (core.Dials, error) {
	dials, longest := o.Dials.InProduction(), core.Ms(0)
	members, err := roster.Read(ctx, o.Meta)
	for _, m := range members {
		if m.Audits {
			longest = max(longest, cmp.Or(m.BackupEvery, dials.BackupEvery))
		}
	}
	dials.BackupEvery = cmp.Or(longest, dials.BackupEvery)
	return dials, err
}
