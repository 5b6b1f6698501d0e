package dir

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"nova/core"
)

// list returns at most limit objects under a prefix, after a key. There is no index: each page reads
// the whole of the folders that it touches.
func (s *Store) list(ctx context.Context, prefix, after string, limit int) (reply core.Reply, err error) {
	if limit < 1 {
		return reply, because(core.Refused, "list %s*: a limit of %d", prefix, limit)
	}
	err = s.Walk(ctx, prefix, after, func(item core.Item) error {
		if len(reply.Items) == limit {
			reply.More = true
			return fs.SkipAll
		}
		reply.Items = append(reply.Items, item)
		return nil
	})
	if err != nil && !reply.More {
		return reply, err
	}
	return reply, s.awaitDeletions(ctx)
}

// Walk visits the objects under a prefix, after a key, in the order of their keys, until an error.
func (s *Store) Walk(ctx context.Context, prefix, after string, visit func(core.Item) error) error {
	folder, _ := path.Split(prefix)
	keys, err := s.keysIn(folder, func(key string) bool {
		return strings.HasPrefix(key, prefix) && (key > after || isFolder(key) && strings.HasPrefix(after, key))
	})
	for i := 0; i < len(keys) && err == nil; i++ {
		switch {
		case ctx.Err() != nil:
			err = ctx.Err()
		case isFolder(keys[i]):
			err = s.Walk(ctx, keys[i], after, visit)
		default:
			err = s.visitFile(keys[i], visit)
		}
	}
	return err
}

func (s *Store) visitFile(key string, visit func(core.Item) error) error {
	file := s.root + "/" + key
	info, err := s.fs.Stat(file)
	if err == nil {
		err = s.makeDurable(file, info)
	}
	if err != nil {
		return unlessMissing(err)
	}
	return visit(core.Item{Key: key, Size: info.Size()})
}

// Folders implements store.Backend.
func (s *Store) Folders(folder string) ([]string, error) { return s.keysIn(folder, isFolder) }

func isFolder(key string) bool { return strings.HasSuffix(key, "/") }

// keysIn returns the wanted entries of a folder, sorted. The key of a folder ends in a slash. Hidden
// files are those of other programs: keys escape a leading dot.
func (s *Store) keysIn(folder string, wanted func(key string) bool) (keys []string, err error) {
	if _, err := s.pathOf(folder + "name"); err != nil {
		return nil, err
	}
	f, err := s.fs.OpenFile(s.root+"/"+folder, os.O_RDONLY)
	if err != nil {
		return nil, unlessMissing(err)
	}
	defer func() { _ = f.Close() }()
	for err == nil {
		var entries []fs.DirEntry
		entries, err = f.ReadDir(1024)
		for _, entry := range entries {
			key := folder + entry.Name()
			if entry.IsDir() {
				key += "/"
			}
			if entry.Name()[0] != '.' && wanted(key) {
				keys = append(keys, key)
			}
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, unlessMissing(err) // It was emptied and removed meanwhile.
	}
	slices.Sort(keys)
	return keys, nil
}
