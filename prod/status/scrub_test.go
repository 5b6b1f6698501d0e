package status

import (
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/scrub"
	"nova/prod/auditor"
)

func TestStatusOfTheScrub(t *testing.T) {
	const day = core.Ms(24 * 3600 * 1000)
	const now = 100 * day
	stalled := scrub.Summary{Ended: now - 13*day, Since: now - 13*day, RunningSince: now - 7*day}
	leaks := scrub.Summary{Findings: []format.Finding{{Kind: format.Unwatched, Object: "data/x"}}, Unlisted: 1}
	for _, c := range []struct {
		summary      scrub.Summary
		pauses       []auditor.Pause
		line, reason string
	}{
		{line: "no scrub has finished yet"},
		{summary: scrub.Summary{Ended: now - day, Since: now - day, Objects: 3, Bytes: 2048}, line: "it checked 3 objects, and read 2.0 KiB"},
		{summary: scrub.Summary{Ended: now - 9*day, Since: now - 9*day}, line: "OVERDUE"}, // The server was stopped.
		{summary: stalled, line: "OVERDUE; a pass is running", reason: "does not finish its pass"},
		{summary: stalled, pauses: []auditor.Pause{{}}, line: "stopped by the pause"},
		{summary: leaks, reason: "at least 1 object that nothing would ever delete, such as data/x. nova reclaim"},
	} {
		s := Status{At: now, Pauses: c.pauses, Scrub: scrubOf(&c.summary, &core.Dials{ScrubEvery: 6 * day}, now)}
		reasons := strings.Join(s.scrubProblems(), "\n")
		if !strings.Contains(s.scrubLine(), c.line) || !strings.Contains(reasons, c.reason) || (reasons == "") != (c.reason == "") {
			t.Errorf("%+v: the line is %q, and the reasons are %q", c.summary, s.scrubLine(), reasons)
		}
	}
}
