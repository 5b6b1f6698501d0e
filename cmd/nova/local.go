//go:build !server

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"nova/cmd/internal/simcli"
	"nova/cmd/internal/upgrade"
	"nova/cmd/nova/demo"
	"nova/core"
	"nova/prod/daemon"
	"nova/prod/embedded"
	"nova/prod/etcdmeta"
	"nova/prod/overview"
)

// localCommands returns the commands that the server-only build lacks.
func localCommands() []*cobra.Command {
	return []*cobra.Command{newDemo(), untilStopped(newDev()), simcli.New()}
}

// devDials are the local dials with fewer periodic requests, because nova dev is mostly idle. A new
// marker wakes the auditors, so work does not wait for a poll. What processes must agree on is unchanged.
func devDials() core.Dials {
	d := daemon.Local()
	d.PollEvery, d.BackoffMax, d.SessionTTL = 4000, 15_000, 4000
	d.LiveHeadProbe = 2 * d.PollEvery // A living star's marker would wake the auditors if it were due before their next poll.
	return d
}

// startStores starts the embedded stack on a directory.
func startStores(ctx context.Context, cfg embedded.Config) (*embedded.Stack, error) {
	dir, err := filepath.Abs(cfg.Dir)
	if err != nil {
		return nil, fmt.Errorf("make data directory %s absolute: %w", cfg.Dir, err)
	}
	cfg.Dir, cfg.Buckets = dir, demo.AllBuckets()
	ctx, cancel := context.WithTimeout(ctx, openWithin)
	defer cancel()
	stack, err := embedded.Start(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("start the stores: %w", err)
	}
	return stack, nil
}

// dataConfig starts the stores of an existing data directory. done stops them.
func dataConfig(ctx context.Context, c *cobra.Command, dir string, log *slog.Logger) (cfg daemon.Config, done func() error, err error) {
	if _, err := os.Stat(filepath.Join(dir, "etcd")); err != nil {
		return cfg, nil, usage(c, fmt.Errorf("--data %s holds no cluster: give the directory of a nova serve, nova dev or nova demo: %w", dir, err))
	}
	stack, err := startStores(ctx, embedded.Config{Dir: dir})
	if err != nil {
		return cfg, nil, err
	}
	cfg = demo.LocalConfig(stack, daemon.Local(), log)
	cfg.Spell = spellerOf(c.Flags())
	// The directory may have other dials, or a cluster that was left half made.
	if _, err := daemon.Init(ctx, cfg, daemon.InitOptions{Name: upgrade.LocalName}); err != nil && !errors.Is(err, daemon.ErrFormat0) {
		return cfg, nil, errors.Join(withLocalRemedy(err, stack.Dir), stack.Close())
	}
	return cfg, stack.Close, nil
}

// openDataDirectory starts the embedded stack on a directory, upgrades the cluster there, and opens it.
// If restore is not nil, etcd is restored first.
func openDataDirectory(ctx context.Context, c *cobra.Command, cfg embedded.Config, log *slog.Logger, restore *daemon.RestoreOptions) (*cluster, *embedded.Stack, error) {
	stack, err := startStores(ctx, cfg)
	if err != nil {
		return nil, nil, err
	}
	local := demo.LocalConfig(stack, devDials(), log)
	if restore != nil {
		err = runRestore(ctx, c, local, *restore, false)
	}
	if err == nil {
		err = withLocalRemedy(upgrade.Local(ctx, local, reportUpgrade(c)), stack.Dir)
	}
	if err != nil {
		return nil, nil, errors.Join(err, stack.Close())
	}
	on, err := openConfig(ctx, local, stack.Close)
	return on, stack, err
}

// withLocalRemedy replaces an error whose remedy is nova restore by one that fits a data directory.
func withLocalRemedy(err error, dir string) error {
	switch {
	case errors.Is(err, daemon.ErrOnlyInBucket), errors.Is(err, daemon.ErrRestoring):
		return fmt.Errorf("%s has the buckets of a cluster, but not its etcd: nova dev --restore --data %s rebuilds that from them", dir, shellWord(dir))
	case errors.Is(err, daemon.ErrSetBack), errors.Is(err, daemon.ErrSuperseded):
		return fmt.Errorf("%s is older than the buckets: move it away, and run nova dev --restore --data %s", filepath.Join(dir, "etcd"), shellWord(dir))
	}
	return err
}

// localOverview says where the cluster of an embedded stack is.
func localOverview(stack *embedded.Stack) overview.Config {
	return overview.Config{
		Meta:    etcdmeta.Database{Client: stack.Client(), Prefix: demo.Prefix},
		S3:      demo.LocalConfig(stack, daemon.Local(), nil).S3,
		Buckets: demo.Buckets, Dials: devDials(),
	}
}

// serveConsole serves the console at the address for clients, and returns the URL that it has there.
// With tokens, clients may not see everything, and the console asks for none: then it has an
// address of its own, on loopback.
func (c *clientFlags) serveConsole(w *web, console *overview.Console, beside *http.ServeMux) (url string, err error) {
	if c.tokens == "" {
		beside.Handle("GET "+overview.ConsolePath, console)
		return "", nil
	}
	address, err := w.serve("127.0.0.1:0", "the console", console)
	return "http://" + address, err
}
