package status

import (
	"fmt"
	"strings"

	"nova/internal/human"
	"nova/prod/access/tenant"
)

// usersPrinted is how many streams and tenants the status names for people. Its JSON has more.
const usersPrinted = 3

// userLines names the largest streams, the limits of tenants, and the busiest tenants.
func (s *Status) userLines() (lines []usageLine) {
	for i, stream := range s.Space.Largest[:min(len(s.Space.Largest), usersPrinted)] {
		text := fmt.Sprintf("%s: %s before compression", human.EscapeLine(stream.Name), Bytes(stream.Bytes))
		if s.Space.LargestSampled {
			text += " (in a sample; the console reads more)"
		}
		lines = append(lines, usageLine{head(i, "largest"), text})
	}
	for i, text := range limitLines(s.Usage.Limits) {
		lines = append(lines, usageLine{head(i, "tenant limits"), text})
	}
	for i, t := range s.Usage.Tenants[:min(len(s.Usage.Tenants), usersPrinted)] {
		lines = append(lines, usageLine{head(i, "busy tenants"), fmt.Sprintf("%s: %d open; within two minutes %s, %s appended, %d refused%s",
			human.EscapeLine(t.Tenant), t.Open, human.Count(t.Requests, "request"), Bytes(t.AppendedBytes), t.Refused, refusedBy(t))})
	}
	return lines
}

// limitLines describes each limit that is in force or has refused.
func limitLines(t tenant.Totals) (lines []string) {
	for _, limit := range tenant.AllLimits {
		value, refused := t.Values.Of(limit), t.Refused.Of(limit)
		text := fmt.Sprint(value)
		if limit == tenant.BytesPerSecond || limit == tenant.StoredBytes {
			text = Bytes(value).String()
		}
		if value > 0 || refused > 0 {
			lines = append(lines, fmt.Sprintf("%s=%s: %s since the start", limit, text, human.Count(refused, "refusal")))
		}
	}
	return lines
}

// refusedBy names the limits that have refused a tenant, as the end of a phrase. It is empty if none has.
func refusedBy(u tenant.Use) string {
	var names []string
	for _, limit := range tenant.AllLimits {
		if u.RefusedBy.Of(limit) > 0 {
			names = append(names, string(limit))
		}
	}
	if names == nil {
		return ""
	}
	return " by " + strings.Join(names, ", ")
}
