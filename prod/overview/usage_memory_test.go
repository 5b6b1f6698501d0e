package overview

import (
	"strings"
	"testing"

	"nova/core"
	"nova/prod/internal/usage"
)

func TestAStatusWarnsBeforeTheRowsOutgrowTheMemory(t *testing.T) {
	const week = 7 * 24 * 60 * minute
	for _, c := range []struct {
		mostRows                int64
		streams, spans, markers float64
		window                  core.Ms
		want                    string
	}{
		{0, 5000, 0, 0, 10 * minute, ""},
		{1000, 399, 300, 100, week, ""},
		{1000, 400, 300, 100, week, "streams: raise --memory-mib, delete streams"},
		{1000, 100, 400, 300, week, "raise --memory-mib, shorten --undo-window"},
		{1000, 100, 400, 300, 10 * minute, "spans: raise --memory-mib, check that no duty"},
	} {
		u := usageOf(nil, []usage.Report{{MostRows: c.mostRows}}, 1<<30)
		u.window = c.window
		u.addRows("streams", rowSum{c.streams, 1})
		u.addRows("spans", rowSum{c.spans, 1})
		u.addRows("markers", rowSum{c.markers, 1})
		if got := strings.Join(u.problems(&Config{}), "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
