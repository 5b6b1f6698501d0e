package status

import (
	"strings"
	"testing"

	"nova/core/plan"
	"nova/prod/auditlog"
	"nova/prod/usage"
)

func TestADirectoryHasNoCostEvenBeforeItsFirstReport(t *testing.T) {
	u := usageOf(nil, nil, 0)
	u.unbilled, u.Revisions = true, 1
	for _, line := range (&Status{Usage: u}).usageLines() {
		if strings.HasPrefix(line.Name, "S3") {
			t.Error(line)
		}
	}
}

func TestTheMonthlyCostOfRequests(t *testing.T) {
	type rates = map[string]float64
	for _, c := range []struct {
		name      string
		processes []rates
		prices    *Prices
		want      string
	}{
		{"one append a second", []rates{{"put": 1}}, nil, "$12.96 a month"},
		{"three busy stars", []rates{{"put": 39}, {"put": 39}, {"put": 39}}, nil, "$1516.32 a month"},
		{"every kind", []rates{{"put": 1, "copy": 2, "post": 4, "list": 8, "get": 10, "head": 20, "delete": 1000}}, nil, "$225.50 a month"},
		{"other prices", []rates{{"put": 1, "get": 100}}, &Prices{Put: 0.001, Get: 0.0001}, "$28.51 a month for requests at the last minute's rate, at $0.001 for 1,000 PUTs or LISTs and $0.0001 for"},
		{"a free store", []rates{{"put": 1}}, &Prices{}, "$0.00 a month"},
		{"no report", nil, nil, "not known"},
	} {
		var reports []usage.Report
		for _, r := range c.processes {
			reports = append(reports, usage.Report{Requests: r, Observed: 2 * minute})
		}
		u := usageOf(nil, reports, 0)
		u.Revisions = 1
		u.price(c.prices)
		lines := (&Status{Usage: u}).usageLines()
		if last := lines[len(lines)-1]; last.Name != "S3 cost" || !strings.HasPrefix(last.Text, c.want) {
			t.Errorf("%s: %v, want %s", c.name, last, c.want)
		}
	}
}

func TestNoCostIsForecastFromTheStart(t *testing.T) {
	young := usage.Report{Requests: map[string]float64{"put": 1}, Observed: 15_000}
	for want, other := range map[string]usage.Report{"not known yet": {Observed: 2*minute - 1}, "$12.96 a month": {Observed: 2 * minute}} {
		u := usageOf(nil, []usage.Report{young, other, {}}, 0)
		u.price(nil)
		if got := u.costLine(); !strings.HasPrefix(got, want) || u.MonthlyCost == 0 {
			t.Errorf("after %d ms, the JSON has %v and the text %s", other.Observed, u.MonthlyCost, got)
		}
	}
}

// One process is in a round of rewrites. The other has just started, or is of an earlier release.
func TestTheCostIsAveragedWhereAProcessKnowsItsPast(t *testing.T) {
	u := usageOf(nil, []usage.Report{
		{Requests: map[string]float64{"put": 250}, Averaged: map[string]float64{"put": 9}, AveragedFor: 5 * 60 * minute, Observed: 60 * minute},
		{Requests: map[string]float64{"put": 1}},
	}, 0)
	u.price(nil)
	if got := u.costLine(); !strings.HasPrefix(got, "$129.60 a month for requests at the average rate of the last 5h") || u.Requests["put"] != 251 {
		t.Errorf("%s, with the requests %v", got, u.Requests)
	}
}

func TestTheStatusNamesTheSettingAgainstTheCommonestCause(t *testing.T) {
	type rounds = map[plan.Cause]int64
	const rest = ", 1000000 objects written; 7 uncompacted appends wait"
	for want, counted := range map[string]rounds{
		"0 full compactions in 24 hours" + rest:                       nil,
		"2 full compactions in 24 hours (by cause: restart 2)" + rest: {plan.CauseRestart: 2},
		"42 full compactions in 24 hours (by cause: deletion 39, staging 3)" + rest + ". For fewer full compactions, raise --erasure-delay": {plan.CauseStaging: 3, plan.CauseDeletion: 39},
		"51 full compactions in 24 hours (by cause: slots 48, staging 3)" + rest + ". For fewer full compactions, raise --staging-mib, " +
			"or give the staging file a disk with more free space": {plan.CauseStaging: 3, plan.CauseSlots: 48},
	} {
		u := Usage{Rows: []RowUsage{{Kind: "spans", Rows: 7}}}
		u.price(nil)
		u.explainRewrites(auditlog.Rewrites{Rounds: counted, Objects: 1_000_000}, &Config{})
		if got := u.Rewrites.line(); got != want {
			t.Errorf("the line is\n%s, want\n%s", got, want)
		}
	}
}
