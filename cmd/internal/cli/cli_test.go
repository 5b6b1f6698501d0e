package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestErrorsHaveNoPasswords(t *testing.T) {
	for _, given := range []string{
		"postgres://u:SECRET@host/db", "postgresql://u@server:SECRET@host/db", "postgres://u:a@b/ SECRET@host",
		"postgres://u@host:5432/db?password=a@SECRET&sslpassword=SECRET", `postgres://u:a"SECRET@host`,
		"host=h password=SECRET", `host=h password = 'a \' SECRET'`, `host=h password=a\ SECRET`, "host PGPASSWORD=SECRET",
	} {
		var out strings.Builder
		root := &cobra.Command{Use: "nova", Args: cobra.NoArgs, Run: func(*cobra.Command, []string) {}}
		root.SetErr(&out)
		root.SetArgs([]string{given})
		Execute(t.Context(), root, 1)
		_ = Fail(root, fmt.Errorf("no stream %s", given))
		if got := out.String(); strings.Contains(got, "SECRET") || strings.Count(got, "host") != 2 {
			t.Errorf("%s is printed as %s", given, got)
		}
	}
}
