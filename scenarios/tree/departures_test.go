package tree

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"
)

// firstOwnFamily is the first family of requirements that does not restate the specification.
const firstOwnFamily = "G"

var departureCount = regexp.MustCompile(`departs from \d+ of its \d+ requirements`)

// countDepartures returns how many of the specification's requirements are departures, and how many it has.
func (c checklist) countDepartures() (departing, total int) {
	for _, family := range families {
		if family.prefix == firstOwnFamily {
			break
		}
		total += family.count
		for i := range family.count {
			if r := c[family.prefix+strconv.Itoa(i+1)]; r != nil && r.departs {
				departing++
			}
		}
	}
	return departing, total
}

func TestREADMECountsTheDepartures(t *testing.T) {
	t.Chdir(root)
	c := checklist{}
	c.read(t)
	if faults := c.markDepartures(pageText(t, "docs/internals/findings.md")); len(faults) > 0 {
		t.Fatal(faults)
	}
	departing, total := c.countDepartures()
	want := fmt.Sprintf("departs from %d of its %d requirements", departing, total)
	if *rewrite {
		readme := departureCount.ReplaceAllString(pageText(t, "README.md"), want)
		if err := os.WriteFile("README.md", []byte(readme), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got := departureCount.FindString(pageText(t, "README.md")); got != want {
		t.Errorf("README.md says %q, want %q: run make checklist", got, want)
	}
}

func TestEveryGroupOfDeparturesIsRead(t *testing.T) {
	const table = "\n### Group\n\n| head |\n|---|\n"
	findings := departures + table + "| a |\n| b |\n" + table + "| c |\n\n## Hazards\n" + table + "| d |\n"
	if got, want := fmt.Sprint(departureRows(findings)), "[| a | | b | | c |]"; got != want {
		t.Errorf("the rows are %s, want %s", got, want)
	}
}
