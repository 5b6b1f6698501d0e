package status

import (
	"strings"
	"testing"

	"nova/prod/admin"
)

func TestNoStarOfServeIsToBeDecommissioned(t *testing.T) {
	for name, advised := range map[string]bool{"star-a": true, "serve-standard": false} {
		if line := starLine(&admin.Node{Name: name, Unsettled: 1}, nil); strings.Contains(line, "decommission") != advised {
			t.Error(line)
		}
	}
}
