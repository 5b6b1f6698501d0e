package restore

import (
	"strings"
	"testing"
)

func TestARestoreWithoutABucketDoesNotRuleOutLosses(t *testing.T) {
	var out strings.Builder
	var o Options
	o.Lost = append(o.Lost, "gone")
	err := reportOf(&Restored{}, &o, nil).print(&out, "")
	if err != nil || strings.Contains(out.String(), "nothing") || !strings.Contains(out.String(), `only ["gone"] held`) {
		t.Errorf("error %v, report:\n%s", err, &out)
	}
}
