package servercmd

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/spf13/pflag"

	"nova/internal/shipped"
	"nova/prod/auditor"
	"nova/prod/datadir"
)

// StagingFlags are those of an auditor's temporary file.
type StagingFlags struct {
	dir  string
	mib  int64
	size *pflag.Flag
}

func (s *StagingFlags) Register(f *pflag.FlagSet, byDefault string) {
	f.StringVar(&s.dir, "staging-dir", "", "directory on a disk for the staging file, which caches shared objects (default: "+byDefault+")")
	f.Int64Var(&s.mib, "staging-mib", shipped.StagingBytes>>20, "size of the staging file, which caches the shared objects that compaction reads, in MiB; with a larger one, small streams are compacted less often (0: no file)")
	s.size = f.Lookup("staging-mib")
	s.size.DefValue += fmt.Sprintf("; in --staging-dir, or in --data with a bucket, a quarter of the free space up to %d", shipped.MostStagingBytes>>20)
}

// Apply checks the flags, and sets them in an auditor's configuration.
func (s *StagingFlags) Apply(cfg *auditor.Config) error {
	if s.mib < 0 || s.mib > 1<<20 {
		return fmt.Errorf("--staging-mib is %d: give 1 to %d, or 0 for no file", s.mib, 1<<20)
	}
	cfg.StagingDir, cfg.StagingBytes = cmp.Or(s.dir, os.Getenv("TMPDIR")), s.mib<<20
	if _, err := os.Stat("/var/tmp"); err == nil && cfg.StagingDir == "" { // /tmp is in memory on many systems.
		cfg.StagingDir = "/var/tmp"
	}
	if s.dir != "" {
		s.followDisk(cfg, datadir.FreeBytes)
	}
	return nil
}

// followDisk raises the default size of the file to a quarter of the free space in its directory. It is not for
// temporary directories, which in a container report the node's disk.
func (s *StagingFlags) followDisk(cfg *auditor.Config, freeBytes func(dir string) (int64, error)) {
	if free, err := freeBytes(cfg.StagingDir); err == nil && !s.size.Changed {
		cfg.StagingBytes = max(cfg.StagingBytes, min(free/4>>20<<20, shipped.MostStagingBytes))
	}
}

// stagingShare is how much of the free space a staging file may take, and how it is logged that this is too little.
type stagingShare struct {
	parts, of int64
	level     slog.Level
}

// The shares. A server ends when its --data is full, and without a bucket the records need the room.
var (
	stagingApart         = stagingShare{3, 4, slog.LevelWarn}
	stagingInData        = stagingShare{1, 4, slog.LevelInfo}
	stagingBesideRecords = stagingShare{1, 32, slog.LevelInfo}
)

// fitStaging lowers the size of an auditor's staging file to its share of the free space in its
// directory. The auditor plans its rounds by that size, unless it is under a quarter of what was asked for. With
// many streams, so many more rounds would cost more than fetching again what the file cannot take.
func fitStaging(cfg *auditor.Config, share stagingShare, freeBytes func(dir string) (int64, error), log *slog.Logger) {
	dir := cmp.Or(cfg.StagingDir, os.TempDir())
	free, err := freeBytes(dir) // The auditor reports a directory that it cannot use.
	if fits := max(free/share.of*share.parts>>20, 1) << 20; err == nil && fits < cfg.StagingBytes {
		if fits < cfg.StagingBytes/4 {
			cfg.PlannedStaging = max(cfg.PlannedStaging, cfg.StagingBytes)
		}
		if share == stagingApart || fits < cfg.StagingBytes/10*9 { // Nobody has chosen the place in --data, so a small difference is no news.
			log.Log(context.Background(), share.level, "the disk has room only for a smaller staging file, so compacting small streams costs more: "+
				"free some space, or name another disk with --staging-dir, and restart", "dir", dir, "mib", fits>>20)
		}
		cfg.StagingBytes = fits
	}
}
