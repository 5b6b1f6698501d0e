package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"

	"nova/core"
	"nova/prod/store/provider"
)

// headObject asks for an object's size.
func (s *Store) headObject(ctx context.Context, key string) (core.Reply, error) {
	o, err := s.objects.Stat(ctx, s.http, key)
	if err == nil && o.Size < 0 {
		o.Size, err = measure(ctx, s.http, s.objects, key)
	}
	if err != nil {
		return failed(core.KStat, err)
	}
	return core.Reply{Size: o.Size}, nil
}

// readRange reads bytes of an object; past its end there are fewer.
func (s *Store) readRange(ctx context.Context, key string, off, n int64) (core.Reply, error) {
	r, reply, err := s.medium.openObject(ctx, core.KReadRange, key, off, n)
	if reply.Outcome != core.OK {
		return reply, err
	}
	reply.Val, err = readExactly(r, min(n, reply.Size-off))
	if err != nil {
		return unknown("read %d bytes of %s/%s: %w", n, s.name, key, err)
	}
	return reply, nil
}

// readTail reads the last n bytes of an object, or all of a shorter one. An empty
// object has none: OutOfRange.
func (s *Store) readTail(ctx context.Context, key string, n int64) (core.Reply, error) {
	if n <= 0 {
		return refuse("read the last %d bytes of %s/%s", n, s.name, key)
	}
	r, err := s.objects.Get(ctx, s.http, provider.Read{Key: key, Len: n, Tail: true})
	if err != nil && faultOf(core.KReadTail, err).Status == 416 {
		// Only an empty object has no last byte: be sure that it is one (C41). Some
		// servers want no suffix that is longer than the object.
		reply, serr := s.headObject(ctx, key)
		switch {
		case reply.Outcome != core.OK:
			return reply, serr
		case reply.Size == 0:
			return core.Reply{Outcome: core.OutOfRange}, nil
		case reply.Size < n:
			return s.readTail(ctx, key, reply.Size)
		}
		return unknown("read the tail of %s/%s: refused, but it has %d bytes: %w", s.name, key, reply.Size, err)
	}
	if err != nil {
		return failed(core.KReadTail, err)
	}
	if r.Size == 0 {
		_ = r.Body.Close()
		return core.Reply{Outcome: core.OutOfRange}, nil
	}
	want := min(n, r.Size)
	if r.Size < 0 || r.Off != r.Size-want && r.Off != 0 {
		_ = r.Body.Close()
		return unknown("read the tail of %s/%s: the answer begins at %d of %d", s.name, key, r.Off, r.Size)
	}
	if err := skipBytes(r.Body, r.Size-want-r.Off); err != nil {
		return unknown("read the tail of %s/%s: %w", s.name, key, err)
	}
	val, err := readExactly(r.Body, want)
	if err != nil {
		return unknown("read the tail of %s/%s: %w", s.name, key, err)
	}
	return core.Reply{Val: val, Size: r.Size}, nil
}

// Open begins to read a range, or all of an object for n < 0; see
// driver.ObjectStore.
func (s *Store) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	var body io.ReadCloser
	reply, err := repeatOp(ctx, func(ctx context.Context) (reply core.Reply, err error) {
		body, reply, err = s.openOnce(ctx, key, off, n)
		return reply, err
	})
	return body, reply, err
}

func (s *Store) openOnce(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	strays, err := s.guard.admitRequest(ctx)
	if err != nil {
		reply, err := unsure(err)
		return nil, reply, err
	}
	answered := s.guard.expectAnswer()
	r, reply, err := s.medium.openObject(ctx, core.KFetch, s.e.prefix+key, off, n)
	answered()
	if missing(core.KFetch, reply.Outcome) {
		if err := s.guard.confirm(ctx, strays); err != nil {
			reply, err = unsure(err)
			return nil, reply, err
		}
	}
	return r, reply, err
}

func (s remote) openObject(ctx context.Context, kind core.Kind, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	if n == 0 { // a range of no bytes cannot be written down
		reply, err := s.headObject(ctx, key)
		if reply.Outcome == core.OK && off >= reply.Size {
			reply = core.Reply{Outcome: core.OutOfRange}
		}
		return io.NopCloser(strings.NewReader("")), reply, err
	}
	if n < 0 && off != 0 {
		reply, err := refuse("read %s/%s: the whole of it begins at 0, not at %d", s.name, key, off)
		return nil, reply, err
	}
	r, err := s.objects.Get(ctx, s.http, provider.Read{Key: key, Off: off, Len: max(n, 0)})
	if err != nil {
		reply, err := failed(kind, err)
		return nil, reply, err
	}
	switch {
	case r.Size < 0:
		err = errors.New("the answer does not say how long the object is")
	case r.Off > off:
		err = fmt.Errorf("the answer begins at %d, not at %d", r.Off, off)
	case off >= r.Size && n > 0:
		_ = r.Body.Close() // a server that ignores ranges
		return nil, core.Reply{Outcome: core.OutOfRange}, fmt.Errorf("%s/%s has %d bytes, not %d", s.name, key, r.Size, off)
	default:
		err = skipBytes(r.Body, off-r.Off)
	}
	if err != nil {
		_ = r.Body.Close()
		reply, err := unknown("read %s/%s: %w", s.name, key, err)
		return nil, reply, err
	}
	want := r.Size - off
	if n > 0 {
		want = min(n, want)
	}
	return &exactly{r: r.Body, left: want}, core.Reply{Size: r.Size}, nil
}

// skipBytes drops bytes that were not asked for, from a server that ignores ranges. It closes the
// body if that fails.
func skipBytes(body io.ReadCloser, n int64) error {
	if n == 0 {
		return nil
	}
	_, err := io.CopyN(io.Discard, body, n)
	if err != nil {
		_ = body.Close()
	}
	return err
}

// exactly reads a known number of bytes: an earlier end is an error, and what the
// server sends beyond it is not read.
type exactly struct {
	r    io.ReadCloser
	left int64
}

func (e *exactly) Read(p []byte) (int, error) {
	if e.left == 0 {
		return 0, io.EOF
	}
	if int64(len(p)) > e.left {
		p = p[:e.left]
	}
	n, err := e.r.Read(p)
	e.left -= int64(n)
	if err == io.EOF && e.left > 0 {
		err = io.ErrUnexpectedEOF
	} else if e.left == 0 && err != nil {
		err = nil // all of it is here: how the connection ended is nobody's concern
	}
	return n, err
}

func (e *exactly) Close() error { return e.r.Close() }

// readExactly reads n bytes, no fewer, and closes r.
func readExactly(r io.ReadCloser, n int64) (string, error) {
	defer func() { _ = r.Close() }()
	var b strings.Builder
	b.Grow(int(n))
	got, err := io.Copy(&b, io.LimitReader(r, n))
	if err == nil && got < n {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return "", fmt.Errorf("%d of %d bytes came: %w", got, n, err)
	}
	return b.String(), nil
}

// stringPointer is a pointer for the SDK's inputs.
func stringPointer(s string) *string { return aws.String(s) }
