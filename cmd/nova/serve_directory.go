package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"nova/cmd/internal/defaults"
	"nova/internal/datadir"
	"nova/prod/daemon"
)

// directory is the etcd that nova serve runs in --data.
type directory struct {
	*etcdFlags
	server  *server
	running *datadir.Etcd
	copied  bool       // see datadir.IsCopy
	lost    chan error // has room for the failures of etcd and of the objects
}

// check has nothing to refuse: nova serve lacks the flags for reaching an etcd.
func (*directory) check() error { return nil }

func (d *directory) start(ctx context.Context, log *slog.Logger, serveProbes func(time.Duration) error, undo *cleanup) (err error) {
	s := d.server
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
	undo.add(func() { _ = lock.Close() }) // The process's end frees it as well.
	if err := serveProbes(0); err != nil {
		return err
	}
	s.stageInData(log)
	if err := d.openObjects(ctx, log, undo); err != nil {
		return err
	}
	if d.copied, err = datadir.IsCopy(s.dir); err != nil {
		return err
	}
	if d.running, err = s.startEtcd(ctx, log); err != nil {
		return err
	}
	undo.add(d.running.Close)
	d.etcd, d.prefix, d.inProcess = []string{s.dir}, defaults.Prefix, d.running.NewClient
	go func() {
		select {
		case err := <-d.running.Lost():
			d.lost <- err
		case <-ctx.Done():
		}
	}()
	return d.running.EndLeases(ctx)
}

// inTurn need not wait, since the directory is locked.
func (*directory) inTurn(_ context.Context, _ *slog.Logger, prepare func() error) error {
	return prepare()
}

func (d *directory) refuseCopy(ctx context.Context, cfg daemon.Config) error {
	m, err := storedMembership(ctx, cfg.Meta)
	if m.ID == "" {
		return err
	}
	if err := d.server.refuseOtherUpload(ctx, cfg, m); err != nil || !d.copied {
		return err
	}
	if cfg.S3.Backend != nil { // The original has its own objects.
		return d.server.refuseTorn(ctx, cfg)
	}
	cfg.Log.Warn("the directory was copied or moved while it was in use: asking through the bucket whether its original runs")
	running, err := daemon.FindRunning(ctx, cfg, m)
	if len(running) > 0 {
		return fmt.Errorf("%s is a copy, and its original still runs as %s: use that server, or stop it first", d.server.dir, running[0])
	}
	d.copied = err != nil
	return err
}

func (d *directory) join(_ context.Context, _ *slog.Logger, undo *cleanup) (member, error) {
	unmark, err := datadir.MarkInUse(d.server.dir)
	undo.add(unmark)
	return member{"serve", d.lost, slog.String("data", d.server.dir)}, err
}

// stageInData puts the staging file on the one path that is known to be a disk. It leaves room there,
// because etcd ends when its disk is full.
func (s *server) stageInData(log *slog.Logger) {
	if s.staging.dir != "" {
		return
	}
	s.auditor.StagingDir = s.dir
	share := int64(4)
	if s.cluster.objectsDir != "" { // The records need the room.
		share = 32
	}
	if free, err := datadir.FreeBytes(s.dir); err == nil && free/share < s.auditor.StagingBytes {
		s.auditor.StagingBytes = max(free/share>>20, 1) << 20
		log.Info("the free space of --data lowers --staging-mib", "mib", s.auditor.StagingBytes>>20)
	}
}

// startEtcd starts etcd, and tells other commands how they reach the cluster.
func (s *server) startEtcd(ctx context.Context, log *slog.Logger) (*datadir.Etcd, error) {
	socket, err := datadir.MakeSocketDir(s.dir)
	if err != nil {
		return nil, err
	}
	settings := map[string]string{"etcd": socket.String(), "etcd-prefix": defaults.Prefix}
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
	return datadir.StartEtcd(ctx, datadir.EtcdConfig{Dir: s.dir, Listen: socket, QuotaBytes: s.cluster.quotaMiB << 20, History: s.history, Log: log})
}
