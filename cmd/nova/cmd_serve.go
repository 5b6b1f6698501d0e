package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/cmd/internal/defaults"
	"nova/cmd/internal/initfile"
	"nova/core"
	"nova/internal/datadir"
	"nova/prod/daemon"
)

// server is the flags of nova serve.
type server struct {
	cluster clusterFlags
	shared  *pflag.FlagSet // those of cluster, which other commands get through --data
	clients clientFlags
	slots   slotFlags
	memory  memoryFlag
	staging stagingFlags
	metrics metricsFlag
	record  journalFlags
	logs    logFlags

	dir, bucket, initFile, etcd string
	which                       string // the cluster to restore
	restore, acceptLoss         bool
	lost                        []string // buckets
	history                     time.Duration

	copied   bool // see datadir.IsCopy
	declared initfile.File
	auditor  daemon.AuditorConfig
}

func newServe() *cobra.Command {
	s := &server{shared: pflag.NewFlagSet("cluster", pflag.ContinueOnError)}
	c := &cobra.Command{
		Use:   "serve (--data DIR | --postgres URL) --bucket NAME",
		Short: "Run Nova in one process, on a real bucket",
		Long: `Runs etcd, a star and an auditor with production settings. The first start makes a
cluster in the bucket, which must exist.

Every acknowledged record is in the bucket. The directory holds only etcd: if it is
lost, start once with --restore, which takes about five minutes. That gives no failover.

Operators' commands reach the running server with the same --data, as in
nova status --data DIR.

With --postgres the metadata is in PostgreSQL, and there is neither etcd nor a directory.
For failover, start several servers with the same flags: each serves every stream, and
they must reach each other. Operators' commands take the same --postgres and --bucket.`,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			log, err := s.logs.logger()
			if err == nil {
				err = s.check()
			}
			if err != nil {
				return usage(c, err)
			}
			if s.cluster.postgres.chosen() {
				return s.runOnPostgres(ctx, c, log)
			}
			return s.run(ctx, c, log)
		}),
	}
	s.cluster.registerWithoutEtcd(s.shared)
	s.cluster.prices = registerPrices(s.shared)
	s.shared.Int64Var(&s.cluster.quotaMiB, "etcd-quota-mib", 2048, "size of etcd's file, at most, in MiB")
	s.shared.Lookup("standard-bucket").DefValue, s.shared.Lookup("express-bucket").DefValue = "[]", "[]"
	f := c.Flags()
	f.AddFlagSet(s.shared)
	f.StringVar(&s.dir, "data", "", "directory for etcd, on a disk that outlasts the process")
	f.Lookup("data").Annotations = map[string][]string{ofServe: nil}
	f.DurationVar(&s.history, "etcd-history", datadir.KeepHistory, "how long etcd keeps old revisions while it is less than half full; that of a running backup is always kept")
	f.StringVar(&s.bucket, "bucket", "", "bucket of both storage classes, unless --standard-bucket or --express-bucket names others")
	f.StringVar(&s.initFile, "init-file", "", "JSON file of basins and streams to create or configure at each start")
	f.BoolVar(&s.restore, "restore", false, "if the directory or schema is empty and the bucket holds a cluster, restore it first")
	f.StringVar(&s.which, "cluster", "", "with --restore: "+aboutWhichCluster)
	f.StringSliceVar(&s.lost, "lost-bucket", nil, "with --restore: buckets that are gone for good; what only they held is lost")
	f.BoolVar(&s.acceptLoss, "accept-loss", false, aboutAcceptLoss)
	f.StringVar(&s.etcd, "etcd", "", "refused: nova serve runs its own etcd")
	f.Lookup("etcd").Hidden = true
	s.cluster.postgres.register(f)
	s.clients.register(f)
	s.slots.register(f, 20)
	s.memory.register(f, 1024)
	s.staging.register(f, "--data, up to a quarter of its free space; with --postgres, $TMPDIR, /var/tmp or /tmp")
	registerDeletes(f, &s.auditor)
	s.metrics.register(f)
	s.record.register(f)
	s.logs.register(f, "info")
	return c
}

// check completes the flags, and reads the init file. It changes nothing.
func (s *server) check() (err error) {
	switch {
	case s.etcd != "":
		return errors.New("--etcd or NOVA_ETCD is set, and nova serve runs its own etcd: unset it, or run nova star and nova auditor")
	case s.dir == "" && !s.cluster.postgres.chosen():
		return errors.New("give --data, a directory for etcd, or --postgres")
	case s.bucket == "" && !s.shared.Changed("standard-bucket"):
		return errors.New("give --bucket, the name of a bucket that exists")
	case s.acceptLoss && !s.restore:
		return errors.New("--accept-loss needs --restore")
	case s.history < 10*time.Second || s.history > time.Hour:
		return fmt.Errorf("--etcd-history is %v: give 10s to 1h", s.history)
	case s.memory.mib < 512:
		return fmt.Errorf("--memory-mib is %d: give at least 512, since the star gets half", s.memory.mib)
	case s.cluster.quotaMiB < 1:
		return fmt.Errorf("--etcd-quota-mib is %d: give a size in MiB, such as 2048", s.cluster.quotaMiB)
	}
	err = defaultBuckets(s.shared, s.bucket)
	if s.initFile != "" && err == nil {
		s.declared, err = initfile.Read(s.initFile)
	}
	s.cluster.etcd, s.cluster.prefix = []string{"in this process"}, defaults.Prefix
	_, badDials := s.cluster.chosenDials()
	s.auditor.ID, s.auditor.Cache = "serve", s.memory.mib<<20/8
	return errors.Join(err, badDials, s.staging.apply(&s.auditor), checkDeletes(&s.auditor),
		s.slots.check(), s.clients.check(), s.memory.checkShare(s.slots.mib, s.memory.mib/2), s.record.check())
}

// stageInData puts the staging file on the one path that is known to be a disk. It leaves room there,
// because etcd ends when its disk is full.
func (s *server) stageInData(log *slog.Logger) {
	if s.staging.dir != "" {
		return
	}
	s.auditor.StagingDir = s.dir
	if free, err := datadir.FreeBytes(s.dir); err == nil && free/4 < s.auditor.StagingBytes {
		s.auditor.StagingBytes = free / 4 >> 20 << 20
		log.Info("the free space of --data lowers --staging-mib", "mib", s.auditor.StagingBytes>>20)
	}
}

func (s *server) run(ctx context.Context, c *cobra.Command, log *slog.Logger) (err error) {
	if s.dir, err = filepath.Abs(s.dir); err != nil {
		return err
	}
	if _, err := os.Stat(filepath.Join(s.dir, "s3")); err == nil {
		return fmt.Errorf("%s is the directory of a nova dev or nova demo: give another --data", s.dir)
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return fmt.Errorf("make the directory of --data: %w", err)
	}
	lock, err := datadir.Lock(s.dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // The process's end frees it as well.
	s.memory.limit(log, 11)             // Less than a star's heap gets: etcd maps its file into the process.
	starting, err := s.serveProbes(log)
	if err != nil {
		return err
	}
	defer starting()
	if s.copied, err = datadir.IsCopy(s.dir); err != nil {
		return err
	}
	etcd, err := s.startEtcd(ctx, log)
	if err != nil {
		return err
	}
	defer etcd.Close()
	s.stageInData(log)
	on, err := s.open(ctx, c, log)
	if err != nil {
		return err
	}
	defer func() { _ = on.close() }() // It reports the client's own cancellation.
	unmark, err := datadir.MarkInUse(s.dir)
	if err != nil {
		return err
	}
	defer unmark()
	return s.runRoles(ctx, on, log, starting, etcd.Lost(), slog.String("data", s.dir))
}

// runRoles stops the probes of the start, and runs the auditor and the stars, which are named after it.
func (s *server) runRoles(ctx context.Context, on *cluster, log *slog.Logger, stopProbes func(), lost <-chan error, metastore slog.Attr) error {
	console, done, err := s.metrics.console(ctx, &s.cluster)
	if err != nil {
		return err
	}
	defer done()

	// The rest of the memory is for the auditor's work and for etcd's index.
	on.Memory, on.Dials.MinReplicas = daemon.NewMemory(s.memory.mib<<20/2), s.slots.minReplicas
	r := roles{
		stars:    []daemon.StarConfig{s.slots.star(s.auditor.ID+"-standard", core.Standard)},
		auditors: []daemon.AuditorConfig{s.auditor},
		clients:  &s.clients, metrics: s.metrics, console: console, journal: s.record.config(), declared: s.declared, lost: lost,
		started: func(url string) { log.Info("serving", "url", url, metastore) },
	}
	if !slices.Equal(s.cluster.express, s.cluster.standard) {
		r.stars = append(r.stars, s.slots.star(s.auditor.ID+"-express", core.Express))
	}
	stopProbes()
	return s.withRemedy(r.run(ctx, on.Cluster, log))
}

// startEtcd starts etcd, and tells other commands how they reach the cluster.
func (s *server) startEtcd(ctx context.Context, log *slog.Logger) (*datadir.Etcd, error) {
	socket, err := datadir.MakeSocketDir(s.dir)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{"etcd": socket.String(), "etcd-prefix": s.cluster.prefix}
	s.shared.VisitAll(func(f *pflag.Flag) {
		if f.Changed && f.Value.Type() == "stringSlice" { // It prints itself in brackets.
			settings[f.Name] = strings.TrimSuffix(strings.TrimPrefix(f.Value.String(), "["), "]")
		} else if f.Changed {
			settings[f.Name] = f.Value.String()
		}
	})
	if err := datadir.WriteSettings(s.dir, settings); err != nil {
		return nil, err
	}
	etcd, err := datadir.StartEtcd(ctx, datadir.EtcdConfig{Dir: s.dir, Listen: socket, QuotaBytes: s.cluster.quotaMiB << 20, History: s.history, Log: log})
	if err != nil {
		return nil, err
	}
	if err := etcd.EndLeases(ctx); err != nil {
		etcd.Close()
		return nil, err
	}
	s.cluster.inProcess = etcd.NewClient
	return etcd, nil
}
