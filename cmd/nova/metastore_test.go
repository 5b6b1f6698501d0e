package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestEveryCommandForEtcdTakesPostgres(t *testing.T) {
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		if f := c.Flags(); f.Lookup("etcd") != nil && (f.Lookup("postgres") == nil || f.Lookup("bucket") == nil) {
			t.Errorf("%s lacks --postgres or --bucket", c.CommandPath())
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(newRoot())
}

// No case reaches a server: the URL names a socket in a folder that does not exist.
func TestTheChoiceOfAMetastore(t *testing.T) {
	url := "postgres://nova:hunter2@/nova?host=" + filepath.Join(t.TempDir(), "none")
	for _, c := range []struct{ variable, command, says string }{
		{"", "status --no-stores --postgres URL", "PostgreSQL (nova@"},
		{"NOVA_POSTGRES=URL", "node ls", "no answer"},
		{"NOVA_ETCD=etcd.invalid:2379", "node ls --postgres URL", "PostgreSQL (nova@"},
		{"NOVA_DATA=none", "verify --postgres URL", "PostgreSQL (nova@"},
		{"NOVA_POSTGRES=URL", "status --etcd etcd.invalid:2379 --etcd-cert x", "go together"},
		{"NOVA_POSTGRES=URL", "serve --data none", "both set"},
		{"", "status --postgres URL --etcd etcd.invalid:2379", "both set"},
		{"", "status --postgres URL --etcd-prefix other/", "--etcd-prefix does not apply"},
		{"", "status --etcd= --postgres-schema other", "--postgres-schema needs --postgres"},
		{"", "status --etcd= --bucket some", "--bucket needs --postgres"},
		{"", "status --postgres URL --postgres-schema=", "is empty"},
		{"", "status --postgres URL --postgres-history 0", "give 1s to 1h"},
		{"", "status --postgres URL --postgres-quota-mib 0", "give 1 to"},
		{"", "node ls --postgres URL --postgres-password-file none", "--postgres-password-file"},
		{"", "status URL", "postgres://nova:xxxxx@"},
		{"", "serve --postgres URL", "give --bucket"},
	} {
		t.Run(c.variable+" "+c.command, func(t *testing.T) {
			if name, value, set := strings.Cut(c.variable, "="); set {
				t.Setenv(name, strings.ReplaceAll(value, "URL", url))
			}
			code, out, errs := nova(t, "", strings.Fields(strings.ReplaceAll(c.command, "URL", url))...)
			if all := out + errs; code == 0 || !strings.Contains(all, c.says) || strings.Contains(all, "hunter2") {
				t.Errorf("exit code %d; want %q and no password in:\n%s", code, c.says, all)
			}
		})
	}
}
