package format

import (
	"strconv"
	"strings"
)

// Version numbers the stored formats of a whole cluster.
type Version uint32

const (
	Format1 Version = 1
	Format2 Version = 2
	Format3 Version = 3
	Format4 Version = 4
)

// Newest returns the highest format that this release knows. New clusters begin in it.
func Newest() Version { return Format4 }

// String returns the number.
func (v Version) String() string { return strconv.FormatUint(uint64(v), 10) }

// Notice is the text that keeps older releases out of a cluster in format v. It follows the
// cluster's name in each bucket, and the number in the generation's row. Older releases refuse
// both, and print them.
func (v Version) Notice() string {
	if v < Format2 {
		return ""
	}
	return noticeBegin + v.String() + ": upgrade nova)"
}

// CutNotice returns s without the Notice of a format that this release knows.
func CutNotice(s string) string {
	for v := Format2; v <= Newest(); v++ {
		if before, ok := strings.CutSuffix(s, v.Notice()); ok {
			return before
		}
	}
	return s
}

// Upgrade is how far a cluster has come beyond format 1. The zero value is format 1.
type Upgrade struct {
	To         Version // Format2 or higher
	Unfinished bool    // the format is switched, and steps of nova upgrade remain
}

// Format returns the format that the cluster's processes write.
func (m Membership) Format() Version { return max(m.Upgrade.To, Format1) }

// IsCurrent reports whether this release serves the cluster.
func (m Membership) IsCurrent() bool { return m.Upgrade == Upgrade{To: Newest()} }

// String describes it for people.
func (u Upgrade) String() string {
	if u.Unfinished {
		return "an unfinished upgrade to format " + u.To.String()
	}
	return "format " + max(u.To, Format1).String()
}

// The cluster's row has the layout of format 1 in every format, because a release of format 1
// would call any other layout damaged. The format follows the name, as a notice, and the orphan
// grace is negated. That release then refuses the agreement, whatever its flags and before it
// writes anything, and its error shows the notice.
const (
	noticeBegin      = " (format "
	noticeUnfinished = ", unfinished"
	noticeEnd        = ": upgrade nova; this release is too old for the cluster, whatever its flags)"
)

// stored returns the name and the agreement as the cluster's row holds them.
func (m Membership) stored() (string, Agreement) {
	if m.Format() == Format1 {
		return m.Name, m.Agreement
	}
	state := m.Upgrade.To.String()
	if m.Upgrade.Unfinished {
		state += noticeUnfinished
	}
	m.OrphanGrace = -m.OrphanGrace
	return m.Name + noticeBegin + state + noticeEnd, m.Agreement
}

// parseNotice is the inverse of stored.
func (m *Membership) parseNotice() {
	rest, ok := strings.CutSuffix(m.Name, noticeEnd)
	at := strings.LastIndex(rest, noticeBegin)
	if !ok || at < 0 {
		return
	}
	number, unfinished := strings.CutSuffix(rest[at+len(noticeBegin):], noticeUnfinished)
	if v, ok := parseVersion(number); ok {
		m.Name, m.Upgrade, m.OrphanGrace = rest[:at], Upgrade{v, unfinished}, -m.OrphanGrace
	}
}

func parseVersion(number string) (Version, bool) {
	n, err := strconv.ParseUint(number, 10, 32)
	v := Version(n)
	return v, err == nil && v >= Format2 && v.String() == number
}

// EncodeGeneration is the value of the generation's row in format v. DecodeNumber decodes it.
// It is the only row that a release of format 0 checks as it starts.
func EncodeGeneration(generation uint32, v Version) string {
	return EncodeNumber(uint64(generation)) + v.Notice()
}
