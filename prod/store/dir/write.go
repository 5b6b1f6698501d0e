package dir

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"nova/core"
	"nova/internal/sizes"
	"nova/prod/driver"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// create writes an object unless its key exists.
func (s *Store) create(ctx context.Context, key string, body *driver.Body, notAfter core.Ms) error {
	path, err := s.pathOf(key)
	if err != nil {
		return err
	}
	done, err := s.space.admit(key, body.N)
	if err != nil {
		return err
	}
	defer done()
	return s.withTemporary(body, func(temporary string) error {
		err := s.inFolder(filepath.Dir(path), func() error {
			if late := s.clock.now() - notAfter; late > 0 {
				return because(core.Refused, "the write of %s is %d ms past its expiry", key, late)
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			return s.fs.Link(temporary, path)
		})
		if errors.Is(err, fs.ErrExist) { // Its writer may not have synced it yet.
			return cmp.Or(s.syncName(path), because(core.Exists, "%s exists", path))
		}
		if err != nil {
			return err
		}
		s.space.count(key, body.N)
		return s.syncNewName(path, temporary)
	})
}

// Replace implements store.Backend.
func (s *Store) Replace(key string, body *driver.Body) error {
	path, err := s.pathOf(key)
	if err != nil {
		return err
	}
	return s.withTemporary(body, func(temporary string) error {
		err := s.inFolder(filepath.Dir(path), func() error { return s.fs.Link(temporary, path) })
		if errors.Is(err, fs.ErrExist) {
			return s.renameOver(path, temporary)
		}
		if err != nil {
			return err
		}
		return s.syncNewName(path, temporary)
	})
}

// renameOver gives a temporary file a name that exists. The old file loses a link by that, and a reader that has
// it open takes a file with one link for durable. So a name from a link is synced first, and a file that gets its
// name by a rename has a spare link until it is durable, which covers any number of replacers.
func (s *Store) renameOver(path, temporary string) error {
	spare, renamed := temporary+"-spare", temporary+"-renamed" // After a failure, a sweep removes them.
	if err := s.syncName(path); err != nil {
		return err
	}
	for _, name := range []string{spare, renamed} {
		if err := s.fs.Link(temporary, name); err != nil {
			return err
		}
	}
	if err := s.inFolder(filepath.Dir(path), func() error { return s.fs.Rename(renamed, path) }); err != nil {
		return err
	}
	if err := s.syncNewName(path, temporary); err != nil {
		return err
	}
	_ = s.fs.Unlink(spare) // A sweep removes it otherwise.
	return nil
}

// errUnsynced keeps a temporary file, whose link tells readers to sync.
var errUnsynced = errors.New("it is linked, and may not be durable")

func (s *Store) syncNewName(path, temporary string) error {
	if err := s.syncName(path); err != nil {
		return fmt.Errorf("%s: %w: %w", temporary, errUnsynced, err)
	}
	return nil
}

// withTemporary calls publish with a synced file that holds a body. The file is locked meanwhile,
// which keeps a sweep from removing it.
func (s *Store) withTemporary(body *driver.Body, publish func(path string) error) (err error) {
	if s.readOnly != nil {
		return definite{s.readOnly, core.Refused}
	}
	if failed := s.failed.Load(); failed != nil {
		return *failed
	}
	f, err := s.fs.CreateTemp(s.tmp)
	if err != nil {
		return err
	}
	defer func() {
		if !errors.Is(err, errUnsynced) {
			_ = s.fs.Unlink(f.Name()) // A sweep removes what stays.
		}
		_ = f.Close() // The sync has reported errors.
	}()
	if err := f.TryLock(); err != nil {
		return err
	}
	if err := copyChecked(io.NewOffsetWriter(f, 0), body); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	if failed := s.failed.Load(); failed != nil { // After a failure meanwhile, that success may be false.
		return *failed
	}
	return publish(f.Name())
}

// writeBytes is the size of one write to a file, at most.
const writeBytes = 256 << 10

func copyChecked(to io.Writer, body *driver.Body) error {
	from, sum := body.Open(), crc32.New(castagnoli)
	defer func() { _ = from.Close() }()
	buffered := bufio.NewWriterSize(io.MultiWriter(to, sum), int(min(body.N+1, sizes.Limit[int64](writeBytes, 256)))) // A body has many small pieces.
	n, err := buffered.ReadFrom(from)
	switch err = cmp.Or(err, buffered.Flush()); {
	case err != nil:
		return err
	case n != body.N:
		return because(core.Damaged, "a body of %d bytes was announced with %d", n, body.N)
	case body.HasCRC && sum.Sum32() != body.CRC:
		return because(core.Damaged, "a body of %d bytes does not have its checksum", n)
	}
	return nil
}

// deletedTogether bounds the files that share a sync, and so how long others wait for a deletion.
const deletedTogether = 64

// Delete implements driver.ObjectStore.
func (s *Store) Delete(ctx context.Context, keys []string) (replies []core.Reply, first error) {
	for len(keys) > 0 {
		n := 1
		for n < min(len(keys), sizes.Limit(deletedTogether, 2)) && filepath.Dir(keys[n]) == filepath.Dir(keys[0]) {
			n++
		}
		for _, failed := range s.deleteNeighbours(ctx, keys[:n]) {
			reply, err := s.answer(core.Reply{}, failed)
			replies, first = append(replies, reply), cmp.Or(first, err)
		}
		keys = keys[n:]
	}
	return replies, first
}

// deleteNeighbours deletes keys of one folder, and returns the error of each.
func (s *Store) deleteNeighbours(ctx context.Context, keys []string) []error {
	errs := make([]error, len(keys))
	shared := s.whileNobodyDeletes(ctx, func() error {
		if s.readOnly != nil {
			return definite{s.readOnly, core.Refused}
		}
		path, err := s.pathOf(keys[0])
		if err != nil {
			return err
		}
		folder, err := s.fs.OpenFile(filepath.Dir(path), os.O_RDONLY) // First, since this may fail and the sync must follow.
		if err != nil {
			return unlessMissing(err)
		}
		defer func() { _ = folder.Close() }()
		for i, key := range keys {
			errs[i] = unlessMissing(s.unlink(key))
		}
		if err := s.syncOpenFolder(folder); err != nil {
			return err
		}
		s.removeEmpty(folder.Name())
		return nil
	})
	for i := range errs {
		errs[i] = cmp.Or(errs[i], shared)
	}
	return errs
}

func (s *Store) unlink(key string) error {
	path, err := s.pathOf(key)
	if err != nil {
		return err
	}
	info, err := s.fs.Stat(path)
	if err != nil {
		return err
	}
	if err := s.fs.Unlink(path); err != nil {
		return fmt.Errorf("delete %s: %w", path, err)
	}
	s.space.count(key, -info.Size())
	return nil
}

func (s *Store) whileNobodyDeletes(ctx context.Context, f func() error) error {
	select {
	case s.deleting <- struct{}{}:
		defer func() { <-s.deleting }()
		return f()
	case <-ctx.Done():
		return fmt.Errorf("wait for a deletion in %s: %w", s.root, ctx.Err())
	}
}

// awaitDeletions returns once all files that this process has removed are gone for good.
func (s *Store) awaitDeletions(ctx context.Context) error {
	return s.whileNobodyDeletes(ctx, func() error { return nil })
}

func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
