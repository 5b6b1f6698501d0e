package admin

import (
	"context"
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
)

// A listing cannot show an object that is gone. This file finds those under nova/ by what else
// proves that they existed.

// absentManifests returns the manifests of backups that have left their parts, if too few backups
// remain. Otherwise such parts are of an attempt that has not finished.
func (s *scrub) absentManifests(ctx context.Context, retained []keys.Backup) (absent []string) {
	if len(retained) >= backup.Retained {
		return nil
	}
	parts, _ := s.listOwn(ctx, keys.PartsPrefix, "")
	for _, key := range parts {
		if b, _, err := keys.ParsePart(key); err == nil && !slices.Contains(retained, b) {
			absent = append(absent, b.Manifest())
		}
	}
	absent = slices.Compact(absent)
	return absent[:min(len(absent), backup.Retained-len(retained))]
}

// loggedRows returns the rows of etcd that have changed since a backup, and whose change was in the
// log before this call.
func (s *scrub) loggedRows(ctx context.Context, since keys.Backup) (logged map[core.Version]bool, err error) {
	if since.Generation != s.c.Generation {
		return nil, nil
	}
	logged = map[core.Version]bool{}
	var rev int64
	for _, prefix := range []string{"basin/", "chain/", "stream/", "token/", keys.ChangePrefix} {
		rev, err = s.c.Rows(ctx, rev, prefix, keys.PrefixEnd(prefix), func(r core.Row) error {
			if key, waits := strings.CutPrefix(r.Key, keys.ChangePrefix); waits {
				delete(logged, core.Version{Key: key, Rev: r.Rev})
			} else if _, copied := backup.Amend([]core.Write{core.Put(r.Key, r.Val)}); copied && r.Rev > since.Rev {
				logged[r.Version] = true
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return logged, nil
}

// absentLogs returns a key for each revision of which the whole log lacks a row. The lost object's own
// key may have had a later revision, and another last field.
func (s *scrub) absentLogs(ctx context.Context, log []string, logged map[core.Version]bool) (absent []string, err error) {
	for page := range slices.Chunk(log, scrubPage()) {
		if len(logged) == 0 {
			break
		}
		var reads core.Group[backup.Read]
		if err := s.host.Run(ctx, func(t core.Turn) bool {
			return reads.Run(t, len(page), scrubWidth, func(i int, read *backup.Read, t core.Turn) bool {
				rows, v := read.Rows(t, s.c.Stores.ByClass[core.Standard], page[i])
				if v == core.Again || v == core.Broken { // It may have any row, and its own check reports it.
					clear(logged)
				}
				for _, row := range rows {
					change, _ := backup.ChangeOf(row)
					delete(logged, change.Version)
				}
				return v != core.Working
			})
		}); err != nil {
			return nil, err
		}
	}
	for row := range logged {
		absent = append(absent, keys.Log(s.c.Generation, row.Rev, 1))
	}
	return absent, nil
}

// termObject returns the object of etcd's term, unless there is none or the next is being taken.
func (s *scrub) termObject(ctx context.Context) []string {
	row, err := s.c.Row(ctx, keys.TermKey)
	if err != nil {
		s.Unchecked++
	}
	if term, err := format.DecodeTerm(row.Val); err == nil && term.Current > 0 && term.Current == term.Proposed {
		return []string{keys.TermObject(s.c.Generation, term.Current)}
	}
	return nil
}
