package status

import (
	"encoding/json"
	"strings"
	"testing"

	"nova/core"
	"nova/prod/admin"
	"nova/prod/auditlog"
)

func TestAGrowingBacklogIsNotPromisedToClear(t *testing.T) {
	dials := core.SpecDials()
	for _, c := range []struct {
		growth         string
		clears, behind bool
	}{
		{`"rising":false`, true, false},
		{`"rising":true`, false, false},
		{`"behind":true`, false, false},
		{`"grown":900,"grown_for_ms":180000`, false, true},
	} {
		var works []auditlog.Work
		page := `[{"process":"a","duties":{"retention":{"lately":60,"lately_for_ms":60000,` + c.growth + `}}}]`
		if err := json.Unmarshal([]byte(page), &works); err != nil {
			t.Fatal(err)
		}
		s := Status{Stars: []admin.Node{{Alive: true}}, Auditors: []Auditor{{Name: "a"}}, Duties: []Duty{{Name: "retention", Due: 1000}}}
		s.Duties[0].follow(1, works, s.Auditors, nil, &dials)
		s.judge(&Config{})
		var table strings.Builder
		if err := s.printDuties(&table); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(table.String(), "clear in") != c.clears || (s.Verdict == Look) != c.behind {
			t.Errorf("%s: %s %q\n%s", c.growth, s.Verdict, s.Reasons, &table)
		}
		if c.behind {
			reasonWith(t, &s, "the background job retention falls behind: its backlog has grown by 900 tasks")
		}
	}
}

func TestABacklogWithoutTimesHasNoOldestMarker(t *testing.T) {
	s := Status{Duties: []Duty{{Name: "retention", Due: 2}}}
	if got := s.behind(); got != "2 tasks are past due." {
		t.Error(got)
	}
}

func TestADutyThatWaitsForBackupsIsNotStalled(t *testing.T) {
	const hour = 3_600_000
	dials := core.SpecDials()
	dials.BackupEvery = hour
	for _, c := range []struct {
		duty   string
		oldest core.Ms
		want   DutyState
	}{
		{"trimcheck", 2 * hour, AtWork}, {"reap", 2 * hour, AtWork}, {"orphan", 2 * hour, AtWork},
		{"trimcheck", 5 * hour, Still}, {"denorm", 2 * hour, Still},
	} {
		d := Duty{Name: c.duty, Due: 1, Oldest: c.oldest}
		if d.follow(100*hour, nil, []Auditor{{Name: "a"}}, nil, &dials); d.State != c.want {
			t.Errorf("%s, due for %d ms: %s, want %s", c.duty, c.oldest, d.State, c.want)
		}
	}
}
