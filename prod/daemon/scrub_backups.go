package daemon

import (
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/keys"
)

// readBackups checks the objects of the retained backups, and of the change log since the older one.
func (s *scrub) readBackups(ctx context.Context) error {
	list, err := s.c.listBackups(ctx)
	retained := list.Restorable()
	if err != nil || len(retained) == 0 { // nova status says so.
		return ctx.Err()
	}
	var objects []string
	for _, b := range retained {
		objects = append(objects, b.Manifest())
		manifest, _ := s.c.readManifest(ctx, b) // The check reports a manifest that cannot be read.
		for i := range manifest.Parts {
			objects = append(objects, b.Part(i))
		}
	}
	stores, oldest := s.c.Stores.ByClass[core.Standard], retained[len(retained)-1]
	for _, store := range stores {
		for after, more := keys.LogEnd(oldest.Generation, oldest.Rev), true; more; {
			page := s.host.driver.Do(ctx, core.List(store, keys.LogsPrefix, after, 1000))
			if more = page.More; page.Outcome != core.OK {
				s.Unanswered++
			}
			for _, item := range page.Items {
				objects, after = append(objects, item.Key), item.Key
			}
		}
	}
	slices.Sort(objects)
	for page := range slices.Chunk(slices.Compact(objects), scrubPage) {
		copies := make([][]core.Obj, len(page))
		for i, key := range page {
			for _, store := range stores {
				copies[i] = append(copies[i], core.Obj{Store: store, Key: key})
			}
		}
		if err := s.checkCopies(ctx, copies, func(key string) bool { return s.c.isRetained(ctx, key) }); err != nil {
			return fmt.Errorf("read the backups: %w", err)
		}
	}
	return nil
}

// isRetained reports whether a restore may still need an object of a backup or of the change log.
func (c *Cluster) isRetained(ctx context.Context, key string) bool {
	list, _ := c.listBackups(ctx) // Without a listing nothing is known to be needed.
	return slices.ContainsFunc(list.Restorable(), func(b keys.Backup) bool {
		of, _, _ := keys.ParsePart(key)
		_, _, notLog := keys.ParseLog(key)
		return key == b.Manifest() || of == b || notLog == nil && key >= keys.LogEnd(b.Generation, b.Rev)
	})
}
