package admincmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cmdio"
	"nova/core"
	"nova/core/admin"
)

// Spec C24.
func TestADecommissionPrintsForeignKeys(t *testing.T) {
	report := &admin.Report{Foreign: 2, Named: []core.Obj{{Store: "std", Key: "chain/s1/backup.tar"}}}
	var text, json strings.Builder
	c := &cmdio.Call{Command: &cobra.Command{}}
	c.SetOut(&text)
	err := decommissionText(c, "s1", true, report, nil)
	if got := text.String(); err != nil || !strings.Contains(got, "backup.tar") || !strings.Contains(got, "foreign: and 1 more") {
		t.Errorf("as text: %v\n%s", err, got)
	}
	err = decommissionJSON(&json, "s1", true, report, nil)
	if got := json.String(); err != nil || !strings.Contains(got, "backup.tar") || !strings.Contains(got, `"foreign": 2`) {
		t.Errorf("as JSON: %v\n%s", err, got)
	}
}
