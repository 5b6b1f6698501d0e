package dir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"nova/core"
	"nova/internal/vfs"
)

// open opens the file of a durable object.
func (s *Store) open(ctx context.Context, key string) (_ vfs.File, size int64, err error) {
	if strings.HasSuffix(key, "/") {
		return nil, 0, because(core.Absent, "%s names a folder", key)
	}
	path, err := s.pathOf(key)
	if err != nil {
		return nil, 0, err
	}
	f, err := s.fs.OpenFile(path, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, cmp.Or[error](s.awaitDeletions(ctx), definite{err, core.Absent})
	} else if err != nil {
		return nil, 0, err
	}
	info, err := f.Stat()
	if err == nil {
		err = s.makeDurable(path, info)
	}
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, info.Size(), nil
}

// makeDurable syncs the name of a file whose writer has not finished.
func (s *Store) makeDurable(path string, info fs.FileInfo) error {
	switch {
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a plain file: put the object in its place, or move it out of %s", path, s.root)
	case statOf(info).Nlink > 1:
		return s.syncName(path)
	}
	return nil
}

// read performs a Stat, a ReadRange or a ReadTail.
func (s *Store) read(ctx context.Context, op *core.Op) (core.Reply, error) {
	f, size, err := s.open(ctx, op.Key)
	if err != nil {
		return core.Reply{}, err
	}
	defer func() { _ = f.Close() }()
	if op.Kind == core.KStat {
		return core.Reply{Size: size}, nil
	}
	off := op.Off
	if op.Kind == core.KReadTail {
		off = max(size-op.Len, 0)
	}
	r, err := newRange(f, size, off, op.Len)
	if err != nil {
		return core.Reply{}, err
	}
	val := make([]byte, r.left)
	_, err = io.ReadFull(r, val)
	return core.Reply{Val: string(val), Size: size}, err
}

// Open implements driver.ObjectStore.
func (s *Store) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	var r *fileRange
	f, size, err := s.open(ctx, key)
	if err == nil {
		r, err = newRange(f, size, off, n)
	}
	reply, err := s.answer(core.Reply{Size: size}, err)
	if err != nil {
		if f != nil {
			_ = f.Close() // Nothing was written to it.
		}
		return nil, reply, err
	}
	return r, reply, nil
}

// fileRange reads a part of a file. Unlike io.SectionReader, it fails if the file ends early.
type fileRange struct {
	file      vfs.File
	off, left int64
}

// newRange reads to the end of the file if n is negative.
func newRange(f vfs.File, size, off, n int64) (*fileRange, error) {
	if off < 0 || off > size || off == size && n >= 0 {
		return nil, because(core.OutOfRange, "%s has %d bytes, and none at %d", f.Name(), size, off)
	}
	if n < 0 {
		n = size
	}
	return &fileRange{f, off, min(n, size-off)}, nil
}

func (r *fileRange) Read(p []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	n, err := r.file.ReadAt(p[:min(int64(len(p)), r.left)], r.off)
	r.off, r.left = r.off+int64(n), r.left-int64(n)
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (r *fileRange) Close() error { return r.file.Close() }

// Written implements store.Backend.
func (s *Store) Written(key string) (core.Ms, error) {
	path, err := s.pathOf(key)
	if err != nil {
		return 0, err
	}
	info, err := s.fs.Stat(path)
	if err != nil {
		return 0, err
	}
	return core.Ms(info.ModTime().UnixMilli()), nil
}
