package overview

import (
	"strings"
	"testing"

	"nova/prod/internal/usage"
)

func TestADirectoryHasNoCostEvenBeforeItsFirstReport(t *testing.T) {
	u := usageOf(nil, nil, 0)
	u.unbilled = true
	for _, line := range u.lines(etcdName) {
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
		lines := u.lines(etcdName)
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
