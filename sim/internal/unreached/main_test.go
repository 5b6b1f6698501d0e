package main

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlyUnreachedDecisionsFail(t *testing.T) {
	source := fstest.MapFS{"core/duty/a.go": {Data: []byte(`func (d *A) Step() {
	if dead { send(core.Delete(object)) }
	if foreign { continue }
	if failed { return } // Do not continue.
}`)}}
	const deletes, skips, returns = "nova/core/duty/a.go:2.10,2.39 1 ", "\nnova/core/duty/a.go:3.13,3.25 1 ", "\nnova/core/duty/a.go:4.12,5.1 1 0"
	for _, c := range []struct {
		profile string
		exempt  int
		want    string
	}{
		{deletes + "1" + skips + "1" + returns, 0, ""},
		{deletes + "0" + skips + "1", 0, "core/duty/a.go Step, line 2"},
		{deletes + "1" + skips + "0", 0, "core/duty/a.go Step, line 3"},
		{deletes + "1" + skips + "0", 1, ""},
		{deletes + "0" + skips + "0", 1, "line 2"},
		{deletes, 0, "no line of a coverage profile"},
		{"mode: set", 0, "no branch of the core"},
	} {
		err := check(strings.NewReader(c.profile), source, map[string]exemption{"core/duty/a.go Step": {branches: c.exempt}})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q with %d exempt: %v, want %q", c.profile, c.exempt, err, c.want)
		}
	}
}

func TestExemptFunctionsExist(t *testing.T) {
	for place, exempt := range exemptions {
		file, name, _ := strings.Cut(place, " ")
		text, err := os.ReadFile("../../../" + file)
		if !slices.ContainsFunc(function.FindAllStringSubmatch(string(text), -1), func(m []string) bool { return m[1] == name }) {
			t.Errorf("%s is exempt (%s), and does not exist: %v", place, exempt.why, err)
		}
	}
}
