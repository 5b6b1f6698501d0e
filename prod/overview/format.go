package overview

import (
	"strings"

	"nova/core/format"
)

// needFormat2 lists what a cluster lacks until its upgrade to format 2 is finished.
var needFormat2 = []string{
	"keeping older releases out",
	"backups of etcd",
	"fast failover, and appends that read no descriptor",
	"freeing the storage of trims that an older release handled",
	"issuing access tokens",
	"delete-on-empty and changes of storage class",
	"removing settled objects whose write landed very late",
}

// noteFormat enters the cluster's format, and what waits for the next one.
func (s *Status) noteFormat(m format.Membership) {
	s.Format, s.NeedsUpgrade = m.Format(), []string{}
	if m.Format() < format.Format2 || m.Upgrade.Unfinished {
		s.NeedsUpgrade = needFormat2
	}
	if m.Upgrade.Unfinished {
		s.Reasons = append(s.Reasons, "the upgrade to format "+m.Format().String()+" is not finished: run nova upgrade again, unless it is running")
	}
}

// formatLine describes the format for people.
func (s *Status) formatLine() string {
	if len(s.NeedsUpgrade) == 0 {
		return s.Format.String()
	}
	return s.Format.String() + "; format 2 (nova upgrade) is needed for " + strings.Join(s.NeedsUpgrade, ", and for ")
}
