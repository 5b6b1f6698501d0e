package tree

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"nova/core"
)

// A switch is a line that asks whether a dial is zero. Each makes tests run code that production
// does not, so their number must not grow. The rule is in core/doc.go.
func TestTheCoreHasFewSwitches(t *testing.T) {
	t.Chdir(root)
	const most = 13
	var tests []string
	for field := range reflect.TypeFor[core.Dials]().Fields() {
		tests = append(tests, field.Name+` ((>|==|!=|<=) 0|(<|>=) 1)\b`)
	}
	for method := range reflect.TypeFor[*core.Dials]().Methods() {
		if method.Type == reflect.TypeFor[func(*core.Dials) bool]() {
			tests = append(tests, method.Name+`\(\)`)
		}
	}
	isSwitch := regexp.MustCompile(`\b(d|[dD]ials)\.(` + strings.Join(tests, "|") + `)`)
	var found []string
	sources(t, func(file, _ string, src []byte) {
		if !strings.HasPrefix(file, "core/") || strings.HasSuffix(file, "_test.go") || file == "core/dials.go" {
			return
		}
		for i, line := range strings.Split(string(src), "\n") {
			if isSwitch.MatchString(line) {
				found = append(found, fmt.Sprintf("%s:%d", file, i+1))
			}
		}
	})
	t.Logf("%d switches: %s", len(found), found)
	if len(found) == 0 || len(found) > most {
		t.Errorf("want 1 to %d: make the new behaviour unconditional", most)
	}
}
