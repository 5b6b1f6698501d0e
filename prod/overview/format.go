package overview

import (
	"slices"
	"strings"

	"nova/core/format"
)

// needs lists, by format, what a cluster lacks until its upgrade to that format is finished.
var needs = [...][]string{format.Format2: needFormat2, format.Format3: needFormat3}

var needFormat3 = []string{
	"listing and accepting damaged records, and deleting slots behind a missing one",
	"keeping older releases out",
	"retiring a bucket",
	"encrypted streams",
}

const needBackups = "backups of etcd"

var needFormat2 = []string{
	needBackups,
	"fast failover, and appends that read no descriptor",
	"freeing the storage of trims that an older release handled",
	"issuing access tokens",
	"delete-on-empty and changes of storage class",
	"removing settled objects whose write landed very late",
}

// noteFormat enters the cluster's format, and what waits for the next one.
func (s *Status) noteFormat(m format.Membership) {
	s.Format, s.NeedsUpgrade = m.Format(), []string{}
	for v := m.Finished() + 1; v <= format.Newest(); v++ {
		s.NeedsUpgrade = append(s.NeedsUpgrade, needs[v]...)
	}
	if m.Upgrade.Unfinished {
		s.Reasons = append(s.Reasons, "the upgrade to format "+m.Format().String()+" is not finished: run "+
			s.spell.Command("nova upgrade")+" again, unless it is running")
	}
}

// keepsBackups follows noteFormat.
func (s *Status) keepsBackups() bool { return !slices.Contains(s.NeedsUpgrade, needBackups) }

// formatLine describes the format for people.
func (s *Status) formatLine() string {
	if len(s.NeedsUpgrade) == 0 {
		return s.Format.String()
	}
	return s.Format.String() + "; format " + format.Newest().String() + " (" + s.spell.Command("nova upgrade") +
		") is needed for " + strings.Join(s.NeedsUpgrade, ", and for ")
}
