package daemon

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/guard"
	"nova/prod/auditlog"
)

func TestObjectionsAreGroupedByDutyAndRule(t *testing.T) {
	objection := func(job string, duty core.Branch, rule guard.Rule) guard.Objection {
		return guard.Objection{Job: job, Rule: rule, Why: "why", Effect: core.Effect{Path: core.Path{}.Then(duty)}}
	}
	got := firstOfEachKind([]guard.Objection{
		objection("a", 1, 3), objection("b", 1, 3), objection("c", 1, 2), objection("d", 2, 3), objection("e", 3, 3), objection("f", 1, 3),
	}, nil)
	want := []auditlog.Objection{{Text: "a: rule 3: why", Alike: 2}, {Text: "c: rule 2: why"}, {Text: "d: rule 3: why"}}
	if !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
