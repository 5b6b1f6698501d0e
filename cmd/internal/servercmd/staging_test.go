package servercmd

import (
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"nova/prod/auditor"
)

func TestTheDefaultStagingFileFollowsTheDisk(t *testing.T) {
	for _, c := range []struct {
		flags            string
		freeMiB, wantMiB int64
	}{{"", 4000, 2048}, {"", 40_000, 10_000}, {"", 1 << 20, 16384}, {"--staging-mib=2048", 40_000, 2048}, {"--staging-mib=0", 40_000, 0}} {
		var staging StagingFlags
		var cfg auditor.Config
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		staging.Register(f, "")
		if err := errors.Join(f.Parse(strings.Fields(c.flags)), staging.Apply(&cfg)); err != nil {
			t.Fatal(err)
		}
		staging.followDisk(&cfg, func(string) (int64, error) { return c.freeMiB << 20, nil })
		if cfg.StagingBytes != c.wantMiB<<20 {
			t.Errorf("%+v: the file has %d MiB", c, cfg.StagingBytes>>20)
		}
	}
}

func TestTheStagingFileFitsTheFreeSpace(t *testing.T) {
	for _, c := range []struct {
		askedMiB, freeMiB, wantMiB int64
		plannedMiB                 int64
		share                      stagingShare
		err                        error
		isQuiet                    bool
	}{
		{askedMiB: 2048, freeMiB: 3072, wantMiB: 2048},
		{askedMiB: 2304, freeMiB: 3072, wantMiB: 2304},
		{askedMiB: 2305, freeMiB: 3072, wantMiB: 2304},
		{askedMiB: 2048, freeMiB: 683, wantMiB: 512},
		{askedMiB: 2048, freeMiB: 682, wantMiB: 511, plannedMiB: 2048},
		{askedMiB: 2048, freeMiB: 0, wantMiB: 1, plannedMiB: 2048},
		{askedMiB: 0, freeMiB: 0, wantMiB: 0},
		{askedMiB: 2048, err: fs.ErrNotExist, wantMiB: 2048},
		{share: stagingInData, askedMiB: 2048, freeMiB: 8192, wantMiB: 2048},
		{share: stagingInData, askedMiB: 2048, freeMiB: 8191, wantMiB: 2047, isQuiet: true},
		{share: stagingInData, askedMiB: 2048, freeMiB: 7200, wantMiB: 1800},
		{share: stagingBesideRecords, askedMiB: 2048, freeMiB: 65536, wantMiB: 2048},
		{share: stagingBesideRecords, askedMiB: 2048, freeMiB: 8192, wantMiB: 256, plannedMiB: 2048},
	} {
		var log strings.Builder
		cfg := auditor.Config{StagingDir: "/staging", StagingBytes: c.askedMiB << 20}
		fitStaging(&cfg, cmp.Or(c.share, stagingApart), func(string) (int64, error) { return c.freeMiB << 20, c.err }, slog.New(slog.NewTextHandler(&log, nil)))
		if warned := strings.Contains(log.String(), "dir=/staging"); cfg.StagingBytes != c.wantMiB<<20 || warned != (c.wantMiB < c.askedMiB && !c.isQuiet) {
			t.Errorf("%+v: the file has %d MiB, and the log says %q", c, cfg.StagingBytes>>20, &log)
		}
		if cfg.PlannedStaging != c.plannedMiB<<20 {
			t.Errorf("%+v: rounds are planned for %d MiB", c, cfg.PlannedStaging>>20)
		}
	}
}
