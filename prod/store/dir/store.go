// Package dir keeps objects as plain files, DIR/local/KEY. It is the store.Backend of a
// nova serve without a bucket. Uploading the files makes a bucket of the same cluster.
//
// # Power cuts
//
// No answer rests on something that a power cut can take back:
//
//   - A file is synced under a temporary name, and then linked to its key. The temporary name goes
//     only after the key's folders are synced. So a file with two links may not be durable yet, and
//     whoever finds one syncs the folders first. This works across processes.
//   - A deletion syncs its folder before it answers. An answer that something is missing waits for
//     the deletion that its process is performing.
//   - After a failed sync of a folder nothing is answered, because a retry can succeed falsely.
//
// # Processes
//
// One server owns the directory: it alone removes folders and abandoned temporary files, and
// watches the disk. Operators' commands may read and write beside it.
package dir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"nova/core"
	"nova/internal/vfs"
	"nova/prod/driver"
	"nova/prod/store"
)

// Name is the name of the store in its cluster, and of the folder with its objects.
const Name = "local"

// Store is a directory of objects. All methods may be called from many goroutines.
type Store struct {
	dir, root, tmp string
	readOnly       error // why this process may not write
	fs             vfs.FS
	clock          clock
	folders        folders
	space          space

	deleting chan struct{}         // holds a token from the removal of files until their folder is synced
	failed   atomic.Pointer[error] // of a sync of a folder
}

var _ store.Backend = (*Store)(nil)

func newStore(in vfs.FS, dir string, now func() core.Ms) *Store {
	dir = filepath.Clean(dir)
	s := &Store{fs: in, dir: dir, root: filepath.Join(dir, Name), tmp: filepath.Join(dir, ".tmp"), deleting: make(chan struct{}, 1)}
	if now == nil {
		now = func() core.Ms { return core.Ms(time.Now().UnixMilli()) }
	}
	boot, _ := in.Boot()
	sinceBoot := func() core.Ms { _, since := in.Boot(); return core.Ms(since.Milliseconds()) }
	s.clock.start(machine{now, sinceBoot, boot, isSynchronised}, in, filepath.Join(dir, ".clock"))
	if info, err := in.Stat(s.root); err == nil && int(statOf(info).Uid) != os.Geteuid() {
		s.readOnly = fmt.Errorf("%s belongs to user %d, who could not use the files of user %d: run nova as that user, or change the owner of the whole directory",
			s.root, statOf(info).Uid, os.Geteuid())
	}
	return s
}

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// Open opens the directory of a server, for a command. It changes nothing.
func Open(dir string) (*Store, error) { return OpenIn(system{}, dir) }

// OpenIn is Open in a given file system.
func OpenIn(in vfs.FS, dir string) (*Store, error) {
	s := newStore(in, dir, nil)
	if _, err := in.Stat(s.root); err != nil {
		return nil, fmt.Errorf("open the objects: %w", err)
	}
	return s, nil
}

// Location implements store.Backend.
func (s *Store) Location() (bucket, address string) { return Name, s.dir }

// CheckWritable implements store.Backend.
func (s *Store) CheckWritable() error { return s.readOnly }

// Copies implements driver.ObjectStore.
func (*Store) Copies(core.Store) bool { return false }

// Do implements driver.ObjectStore. There are no multipart uploads.
func (s *Store) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	switch op.Kind {
	case core.KCreate:
		return s.answer(core.Reply{}, s.create(ctx, op.Key, body, op.Until))
	case core.KStat, core.KReadRange, core.KReadTail:
		return s.answer(s.read(ctx, &op))
	case core.KList:
		return s.answer(s.list(ctx, op.Key, op.End, int(op.Num)))
	case core.KDelete:
		replies, err := s.Delete(ctx, []string{op.Key})
		return replies[0], err
	case core.KListUploads, core.KAbort:
		return s.answer(core.Reply{}, nil)
	default:
		return s.answer(core.Reply{}, because(core.Refused, "a directory has no operation %s", op.Kind))
	}
}

// definite is an error with a definite outcome. That of any other error is Unknown.
type definite struct {
	error
	outcome core.Outcome
}

func because(outcome core.Outcome, format string, args ...any) error {
	return definite{fmt.Errorf(format, args...), outcome}
}

// answer turns the result of an operation into its reply.
func (s *Store) answer(reply core.Reply, err error) (core.Reply, error) {
	if failed := s.failed.Load(); failed != nil {
		err = *failed
	}
	if known, ok := errors.AsType[definite](err); ok {
		return core.Reply{Outcome: known.outcome}, err
	}
	if err != nil {
		return core.Reply{Outcome: core.Unknown}, err
	}
	return reply, nil
}

// pathOf returns the file of a key.
func (s *Store) pathOf(key string) (string, error) {
	if !fs.ValidPath(key) || key == "." {
		return "", because(core.Refused, "the key %q is not the name of a file", key)
	}
	return s.root + "/" + key, nil
}
