package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"nova/core/format"
	"nova/internal/remedy"
	"nova/internal/wait"
	"nova/prod/daemon"
	"nova/prod/pgmeta"
)

// recovers reports whether the server restores a database that was set back or emptied, as its own
// failover can do. That happens to a directory only by a person's hand.
func (s *server) recovers() bool { return s.restore && s.dir == "" }

// runAndRecover starts the server again in this process when its database has changed under it. That
// start decides whether to restore.
func (s *server) runAndRecover(ctx context.Context, c *cobra.Command, log *slog.Logger) error {
	for failures := 0; ; {
		s.opened = ""
		err := s.run(ctx, c, log)
		takenOver := errors.Is(err, daemon.ErrForked) || errors.Is(err, daemon.ErrSuperseded)
		changed := takenOver || errors.Is(err, daemon.ErrSetBack) || errors.Is(err, daemon.ErrReplaced)
		switch {
		case !s.recovers() || ctx.Err() != nil:
			return err
		case s.opened != "" && changed: // It may be another server's restore of this database.
			s.recovering, failures = s.opened, 0
		case s.opened == "" && s.recovering != "" && !takenOver && failures < recoveryFailures:
			failures++
		default:
			return err
		}
		log.Warn("the server starts again, to restore its database", "why", err.Error())
		if wait.Sleep(ctx, time.Duration(failures)*time.Second) != nil {
			return err
		}
	}
}

// recoveryFailures is how often a recovery is repeated. A database is unsteady after its failover, and a
// server that notices it late still answers that the cluster runs.
const recoveryFailures = 5

// restoreEmptied brings back the cluster that the server has served. It neither joins nor makes another.
// Like restoreSetBack it ignores --accept-loss and --lost-bucket, which were given for an earlier loss.
func (s *server) restoreEmptied(ctx context.Context, c *cobra.Command, cfg daemon.Config, found format.Membership) error {
	if found.ID != "" {
		return fmt.Errorf("the database now holds another cluster, %s: check where --postgres leads", found.Cluster)
	}
	return runRestore(ctx, c, cfg, daemon.RestoreOptions{Cluster: s.recovering, RefuseAlive: true}, false)
}

// restoreSetBack replaces outdated rows. A start that has found the cluster running bars later starts:
// under a supervisor, a server on an old clone would ask again until the original is silent for a minute.
func (s *server) restoreSetBack(ctx context.Context, c *cobra.Command, cfg daemon.Config, m format.Membership) error {
	db := cfg.Meta.(*pgmeta.Database) // See recovers.
	copied, err := db.IsKnownCopy(ctx)
	if err != nil {
		return err
	}
	if copied && s.recovering == "" {
		return remedy.Restore.After("use that one. If it is gone,").Errorf("%w, and its cluster was seen to run on another database", daemon.ErrSetBack)
	}
	cfg.Log.Warn("the database is older than the buckets: restoring it from them")
	err = runRestore(ctx, c, cfg, daemon.RestoreOptions{Cluster: cmp.Or(s.which, m.ID), ReplaceSetBack: true}, false)
	if errors.Is(err, daemon.ErrAlive) {
		return remedy.Restore.After("use their database. To go on with this one,").Errorf("%w", errors.Join(db.MarkCopy(ctx), err))
	}
	return err
}
