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

// namedLogs returns the log objects after a key that the metastore or one of the listed objects names.
func (s *scrub) namedLogs(ctx context.Context, listed []string, after string) (named []string, err error) {
	const prefix = keys.ChangePrefix + keys.LogsPrefix
	if _, err := s.c.Rows(ctx, 0, prefix, keys.PrefixEnd(prefix), func(r core.Row) error {
		named = append(named, strings.TrimPrefix(r.Key, keys.ChangePrefix))
		return nil
	}); err != nil {
		return nil, err
	}
	for page := range slices.Chunk(listed, scrubPage()) {
		var reads core.Group[backup.Read]
		if err := s.host.Run(ctx, func(t core.Turn) bool {
			return reads.Run(t, len(page), scrubWidth, func(i int, read *backup.Read, t core.Turn) bool {
				object, v := read.Log(t, s.c.Stores.ByClass[core.Standard], page[i]) // Its own check reports an unreadable one.
				for _, name := range object.Earlier {
					named = append(named, name.Key)
				}
				return v != core.Working
			})
		}); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(named, func(key string) bool { return key < after }), nil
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
