package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/locks"
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/prod/daemon"
	"nova/prod/exec"
	"nova/prod/pgmeta"
)

// runOnPostgres runs one of any number of servers with the same flags. Each takes the lowest free
// number as its name, because the metastore keeps rows for every name, and a pod's is new each time.
func (s *server) runOnPostgres(ctx context.Context, c *cobra.Command, log *slog.Logger) error {
	s.memory.limit(log, 11)
	starting, err := s.serveProbes(log)
	if err != nil {
		return err
	}
	defer starting()
	if err := s.awaitPostgres(ctx, log); err != nil {
		return err
	}
	db := s.cluster.postgres.db
	on, err := s.open(ctx, c, log)
	if err != nil {
		return err
	}
	defer func() { _ = on.close() }() // It cannot fail.
	s.awaitPredecessor(ctx)
	lock, name, err := takeName(ctx, db, log)
	if err != nil {
		return err
	}
	defer lock.Release()
	s.auditor.ID = name
	return s.runRoles(ctx, on, log, starting, lock.Lost(), slog.String("postgres", db.String()))
}

// takeName passes over the names that have a decommissioned star, which could not register.
func takeName(ctx context.Context, db exec.Database, log *slog.Logger) (*locks.Lock, string, error) {
	from, end := keys.DecommissionsRange()
	decommissioned := map[string]bool{}
	for more := true; more; {
		page, err := db.Rows(ctx, 0, from, end, 1000)
		if err != nil {
			return nil, "", fmt.Errorf("read which stars are decommissioned: %w", err)
		}
		for _, row := range page.Rows {
			decommissioned[row.Key], from = true, row.Key+"\x00"
		}
		more = page.More
	}
	name := func(number int) string { return fmt.Sprint("serve-", number) }
	lock, number, err := locks.TakeNumber(ctx, db, log, func(n int) bool {
		return decommissioned[keys.Decommission(name(n)+"-standard")] || decommissioned[keys.Decommission(name(n)+"-express")]
	})
	return lock, name(number), err
}

// awaitPostgres connects. It waits for a database that does not answer, which may be starting too.
func (s *server) awaitPostgres(ctx context.Context, log *slog.Logger) error {
	s.cluster.postgres.creates = true
	for pause := time.Second; ; pause = min(2*pause, 8*time.Second) {
		err := s.cluster.postgres.connect(ctx, log)
		if !errors.Is(err, pgmeta.ErrUnavailable) {
			return err
		}
		log.Warn("PostgreSQL does not answer: waiting for it", "err", err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return err
		}
	}
}

// prepareInTurn is prepare, by one server at a time. Two with --restore would otherwise take the
// restore over from each other at every restart.
func (s *server) prepareInTurn(ctx context.Context, c *cobra.Command, cfg daemon.Config) error {
	if s.cluster.postgres.chosen() {
		turn, err := locks.TakeTurn(ctx, cfg.Meta, cfg.Log)
		if err != nil {
			return err
		}
		defer turn.Release()
	}
	return s.prepare(ctx, c, cfg)
}

// predecessorWithin is a little longer than a killed star stays registered.
const predecessorWithin = 8 * time.Second

// awaitPredecessor waits while a star is registered with this server's URL, since the server would
// forward that star's requests to itself. If the star stays, it lives, and nova status reports the two.
func (s *server) awaitPredecessor(ctx context.Context) {
	url, err := s.clients.ownURL(s.clients.listen, s.clients.cert != "")
	if err != nil {
		return // The start of the stars reports it.
	}
	hasURL := func(r core.Row) bool {
		star, err := format.DecodeStar(r.Val)
		return err == nil && star.URL == url
	}
	ctx, cancel := context.WithTimeout(ctx, predecessorWithin)
	defer cancel()
	for from, end := keys.StarsRange(); ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		stars, err := s.cluster.postgres.db.Rows(ctx, 0, from, end, 1000)
		if err == nil && !slices.ContainsFunc(stars.Rows, hasURL) {
			return
		}
	}
}
