package status

import (
	"encoding/json"
	"slices"
	"testing"

	"nova/prod/auditlog"
)

func TestLikeObjectionsAreOneLine(t *testing.T) {
	var w auditlog.Work
	const page = `{"process": "a", "objections": {"jobs": 9, "refused": true, "first": [{"text": "denorm of x: rule 3: why", "incident": "f", "alike": 6}]}}`
	if err := json.Unmarshal([]byte(page), &w); err != nil {
		t.Fatal(err)
	}
	want := []string{
		"the guard of auditor a objects to the denorm of x: rule 3: why. The same rule is broken by 6 more jobs of this queue. " +
			"It is refused and retried, so nothing is lost. nova incident get f saves the evidence",
		"the guard of auditor a objects to 2 other jobs",
	}
	if got := objectionsOf(&w, nil); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
