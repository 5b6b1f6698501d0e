package admincmd

import (
	"strings"
	"testing"

	"nova/prod/mirror"
)

func TestACopyIsNamedAsCommandsTakeIt(t *testing.T) {
	for place, want := range map[string]string{"directory /kept/objects": "directory /kept ", "s3://b/objects": "s3://b/objects "} {
		for _, line := range []string{describeCopy(mirror.Result{Done: mirror.Done{To: place}}, "")[1], describeVerdict(mirror.Verdict{Place: place, OK: true}, false)[0]} {
			if !strings.HasPrefix(line, want) {
				t.Errorf("%s, want %s", line, want)
			}
		}
	}
}
