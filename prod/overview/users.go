package overview

import (
	"fmt"

	"nova/internal/human"
)

// usersPrinted is how many streams and tenants the status names for people. Its JSON has more.
const usersPrinted = 3

// userLines names the largest streams and the busiest tenants.
func (s *Status) userLines() (lines []usageLine) {
	for i, stream := range s.Space.Largest[:min(len(s.Space.Largest), usersPrinted)] {
		text := fmt.Sprintf("%s: %s", human.EscapeLine(stream.Name), Bytes(stream.Bytes))
		if s.Space.LargestSampled {
			text += " (in a sample; the console reads more)"
		}
		lines = append(lines, usageLine{head(i, "largest"), text})
	}
	for i, t := range s.Usage.Tenants[:min(len(s.Usage.Tenants), usersPrinted)] {
		lines = append(lines, usageLine{head(i, "busy tenants"), fmt.Sprintf("%s: %d open; within two minutes %s, %s appended, %d refused",
			human.EscapeLine(t.Tenant), t.Open, human.Count(t.Requests, "request"), Bytes(t.AppendedBytes), t.Refused)})
	}
	return lines
}
