package servercmd

import (
	"testing"

	"nova/cmd/internal/cmdio"
	"nova/internal/shipped"
)

func TestAGivenQuotaReplacesPebblesDefault(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		flags    []string
		variable string
		wantMiB  int64
	}{
		{wantMiB: shipped.PebbleQuota >> 20},
		{flags: []string{"--etcd-quota-mib=100"}, wantMiB: 100},
		{flags: []string{"--etcd-quota-mib=2048"}, wantMiB: 2048},
		{variable: "300", wantMiB: 300},
	} {
		t.Run("", func(t *testing.T) {
			if c.variable != "" {
				t.Setenv("NOVA_ETCD_QUOTA_MIB", c.variable)
			}
			var s Server
			command := s.command()
			noError(t, command.Flags().Parse(append(c.flags, "--data", dir)))
			call, err := cmdio.Resolve(command)
			noError(t, err)
			noError(t, s.Check(call))
			if got := s.served.Quota() >> 20; got != c.wantMiB {
				t.Errorf("%+v: the quota is %d MiB", c, got)
			}
		})
	}
}
