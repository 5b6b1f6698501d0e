package keys

// ScrubPart is one of the parts of the scrub. Each has a row, and makes its passes by itself.
type ScrubPart uint8

// The parts.
const (
	ScrubRefs     ScrubPart = iota // compares the refs with listings of the settled objects
	ScrubBytes                     // reads the settled objects
	ScrubWatchers                  // looks for the watcher of each settled object
	ScrubSlots                     // checks the slots that wait for their rewrite
	ScrubBackups                   // reads the backups and the change log

	ScrubParts = int(ScrubBackups) + 1
)

var scrubPartNames = [ScrubParts]string{"refs", "bytes", "watchers", "slots", "backups"}

func (p ScrubPart) String() string { return scrubPartNames[p] }

const scrubPrefix = "scrub/"

// Scrub is the row with the position and the findings of a part of the scrub.
func Scrub(p ScrubPart) string { return scrubPrefix + p.String() }

// ParseScrub is the inverse of Scrub.
func ParseScrub(key string) (ScrubPart, error) {
	for p := range ScrubPart(ScrubParts) {
		if key == Scrub(p) {
			return p, nil
		}
	}
	return 0, notAKey("scrub", key)
}

// ScrubRange holds every Scrub row.
func ScrubRange() (from, end string) { return prefixRange(scrubPrefix) }
