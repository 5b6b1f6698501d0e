package servercmd

import (
	"testing"

	"nova/cmd/internal/cmdio"
	"nova/internal/datadir"
	"nova/internal/shipped"
)

func TestPebblesQuotaIsHalfOfTheDiskWithinItsLimits(t *testing.T) {
	const gib = 1 << 30
	for disk, want := range map[int64]int64{
		0: 2 * gib, 4*gib - 2: 2 * gib, 4 * gib: 2 * gib, 4*gib + 2: 2*gib + 1,
		32*gib - 2: 16*gib - 1, 32 * gib: 16 * gib, 32*gib + 2: 16 * gib,
	} {
		if got := shipped.PebbleQuota(disk); got != want {
			t.Errorf("a disk of %d bytes gets %d, want %d", disk, got, want)
		}
	}
}

func TestAGivenQuotaReplacesPebblesDefault(t *testing.T) {
	dir := t.TempDir()
	disk, err := datadir.DiskBytes(dir)
	noError(t, err)
	if free, _ := datadir.FreeBytes(dir); free <= 0 || disk < free {
		t.Errorf("the disk has %d bytes, of which %d are free", disk, free)
	}
	for _, c := range []struct {
		flags    []string
		variable string
		wantMiB  int64
	}{
		{wantMiB: shipped.PebbleQuota(disk) >> 20},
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
			noError(t, s.served.(*directory).chooseQuota())
			if got := s.served.Quota() >> 20; got != c.wantMiB {
				t.Errorf("%+v: the quota is %d MiB", c, got)
			}
		})
	}
}
