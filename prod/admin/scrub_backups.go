package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/keys"
	corescrub "nova/core/scrub"
	"nova/prod/cluster"
)

// readBackups checks the objects of the retained backups, and of the change log since the older one.
func (s *scrub) readBackups(ctx context.Context) error {
	s.checkGeneration(ctx)
	retained := s.retainedBackups(ctx)
	if len(retained) == 0 { // nova status says so.
		return ctx.Err()
	}
	objects, err := s.logObjects(ctx, retained[len(retained)-1])
	if err != nil {
		return fmt.Errorf("read the change log: %w", err)
	}
	absent := s.absentManifests(ctx, retained)
	objects = slices.Concat(objects, absent, s.termObject(ctx))
	for _, b := range retained {
		objects = append(objects, b.Manifest())
		manifest, err := s.c.ReadManifest(ctx, b) // The check reports a damaged one.
		if err != nil && !errors.Is(err, cluster.ErrNoIntactCopy) {
			s.Unchecked++
		}
		for i := range manifest.Parts {
			objects = append(objects, b.Part(i))
		}
	}
	stores := s.c.Stores.ByClass[core.Standard]
	needed := func(key string) bool {
		return slices.Contains(absent, key) || s.isRetained(ctx, key) || slices.Contains(s.termObject(ctx), key)
	}
	slices.Sort(objects)
	for page := range slices.Chunk(slices.Compact(objects), scrubPage()) {
		copies := make([][]core.Obj, len(page))
		for i, key := range page {
			for _, store := range stores {
				copies[i] = append(copies[i], core.Obj{Store: store, Key: key})
			}
		}
		if err := s.checkCopies(ctx, copies, needed); err != nil {
			return fmt.Errorf("read the backups: %w", err)
		}
	}
	return nil
}

// checkGeneration lists its finding, and records none: no auditor would clear it.
func (s *scrub) checkGeneration(ctx context.Context) {
	stores := s.c.StoreNames()
	if bad := cluster.LackingGeneration(ctx, s.host, stores); bad != nil {
		key := keys.GenerationObject(s.c.Generation)
		s.Copies = append(s.Copies, DamagedObject{Object: key, Kind: "generation", Bad: bad, Stores: stores, Since: cluster.WallClock()})
	}
}

// logObjects returns the objects that the change log has since a backup, or should have.
func (s *scrub) logObjects(ctx context.Context, since keys.Backup) ([]string, error) {
	after := keys.LogEnd(since.Generation, since.Rev)
	log, complete := s.listOwn(ctx, keys.LogsPrefix, after)
	if !complete {
		return log, nil
	}
	named, err := s.namedLogs(ctx, log, after)
	return append(log, named...), err
}

// listOwn returns the keys under a prefix in any standard store, ascending.
func (s *scrub) listOwn(ctx context.Context, prefix, start string) (all []string, complete bool) {
	all, unanswered := s.host.ListAll(ctx, s.c.Stores.ByClass[core.Standard], prefix, start)
	s.Unanswered += unanswered
	if int(unanswered) == len(s.c.Stores.ByClass[core.Standard]) {
		s.Unchecked++
	}
	return all, unanswered == 0
}

// retainedBackups counts the backups as unchecked if no store lists them.
func (s *scrub) retainedBackups(ctx context.Context) []keys.Backup {
	list, err := s.c.ListBackups(ctx)
	if err != nil {
		s.Unchecked++
	}
	return list.Restorable()
}

// isRetained reports whether a restore may still need an object of a backup or of the change log.
func (s *scrub) isRetained(ctx context.Context, key string) bool {
	return corescrub.Needs(s.retainedBackups(ctx), key)
}
