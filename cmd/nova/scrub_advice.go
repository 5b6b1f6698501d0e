package main

import (
	"slices"

	"nova/prod/daemon"
)

// adviceForCopies is by daemon.DamagedObject.Kind.
var adviceForCopies = map[string]string{
	"slot":       "for a slot's copy: after nova verify --report an auditor rewrites the slot's intact records at once",
	"backup":     "for a backup: run nova backup now twice",
	"change log": "for the change log: run nova backup now twice",
	"generation": "for a generation: run nova bucket repair",
}

// adviceFor says what to do about the findings of a scrub, the most urgent first.
func adviceFor(found *daemon.Scrubbed) (lines []string) {
	if slices.ContainsFunc(found.Missing, func(m daemon.MissingRange) bool { return m.Slots.Star == "" }) {
		lines = append(lines, "for a settled object: run nova pause all --for 1h --reason rebuild at once, "+
			"then nova verify --report, nova bucket repair --rebuild and nova resume all")
	}
	if len(found.Missing) > 0 {
		lines = append(lines, "for records that stay in nova lost ls: put their objects back, or give them up with nova lost accept --all")
	}
	for _, d := range found.Copies {
		if advice := adviceForCopies[d.Kind]; advice != "" && !slices.Contains(lines, advice) {
			lines = append(lines, advice)
		}
	}
	return lines
}
