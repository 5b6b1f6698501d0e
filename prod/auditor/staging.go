package auditor

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/time/rate"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/driver"
)

// newStaging returns nil if the auditor has no staging file. It works without one, at a higher cost.
func newStaging(cfg *Config, log *slog.Logger) *driver.Staging {
	if cfg.StagingBytes <= 0 {
		return nil
	}
	rarely := rate.Sometimes{Interval: 10 * time.Minute}
	warn := func(err error) {
		rarely.Do(func() {
			log.Warn("the staging file cannot be used, so the compaction of small streams sends more requests: give --staging-dir a writable directory with room for --staging-mib", "err", err)
		})
	}
	if cfg.StagingFile != nil {
		return driver.NewStagingIn(cfg.StagingFile, cfg.StagingBytes, warn)
	}
	staging, err := driver.NewStaging(cfg.StagingDir, cfg.StagingBytes, warn)
	if err != nil {
		warn(err)
	}
	return staging
}

// keepErasing erases the slots of the staging file before any auditor deletes them from a bucket, until ctx ends.
// A slot is dead for a read grace before that. If the metastore does not answer for a quarter of that, all slots are erased.
func keepErasing(ctx context.Context, rows *cluster.Metadata, file *driver.Staging) {
	grace := min(time.Duration(rows.Dials.ReadGrace)*time.Millisecond, 10*time.Minute) // Only erasing makes room for new copies.
	for answered := time.Now(); file != nil && retry.Sleep(ctx, grace/10) == nil; {
		asking, cancel := context.WithTimeout(ctx, grace/10)
		began := time.Now()
		chains, err := readCursors(asking, rows, file.Chains())
		cancel()
		switch {
		case err == nil:
			answered = began
			file.Erase(ctx, grace/4, func(chain driver.Chain, slot uint64) bool { return chains[chain].isDead(slot) })
		case ctx.Err() == nil && time.Since(answered) > grace/4:
			file.Erase(ctx, grace/4, func(driver.Chain, uint64) bool { return true })
		}
	}
}

// cursors says which slots of a chain are dead. By the zero value none is.
type cursors struct {
	gone bool // the chain has no head that can be read
	head format.ChainHead
	trim format.ChainTrim
}

func (c cursors) isDead(slot uint64) bool {
	isRewritten := slot < c.trim.Rewritten || (c.trim.Ahead.Trimmed <= slot && slot < c.trim.Ahead.Rewritten)
	isAboveCut := c.head.State >= format.ChainCut && slot >= c.head.Cut
	return c.gone || isRewritten || isAboveCut
}

func readCursors(ctx context.Context, rows *cluster.Metadata, chains []driver.Chain) (map[driver.Chain]cursors, error) {
	all := map[driver.Chain]cursors{}
	for _, chain := range chains {
		head, headErr := rows.Row(ctx, keys.ChainHead(chain.Star, chain.Epoch))
		trim, trimErr := rows.Row(ctx, keys.ChainTrim(chain.Star, chain.Epoch))
		if err := errors.Join(headErr, trimErr); err != nil {
			return nil, err
		}
		var c cursors
		c.head, headErr = format.DecodeChainHead(head.Val)
		c.trim, trimErr = format.DecodeChainTrim(trim.Val)
		c.gone = headErr != nil || (trimErr != nil && trim.Rev != 0)
		all[chain] = c
	}
	return all, nil
}
