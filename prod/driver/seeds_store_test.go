package driver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing/iotest"
	"time"

	"nova/core"
	"nova/internal/testkit/steptest"
)

// seedStore is a store of an objectSeed. It judges each write that lands.
type seedStore struct {
	*objectSeed
	name core.Store
}

func (s seedStore) call(ctx context.Context, what string, effect func() core.Reply) (core.Reply, error) {
	reply, err := steptest.Call(ctx, s.Case, what+" "+string(s.name), effect)
	if err != nil {
		return unknown, s.failure
	}
	return reply, nil
}

func (s seedStore) Copies(core.Store) bool { return false }

func (s seedStore) read(key string, off, n int64) core.Reply {
	text, exists := s.stored[core.Obj{Store: s.name, Key: key}]
	switch size := int64(len(text)); {
	case !exists:
		return core.Reply{Outcome: core.Absent}
	case off >= size:
		return core.Reply{Outcome: core.OutOfRange}
	case n < 0:
		return core.Reply{Val: text[off:], Size: size}
	default:
		return core.Reply{Val: text[off:min(off+n, size)], Size: size}
	}
}

func (s seedStore) Do(ctx context.Context, op core.Op, body *Body) (core.Reply, error) {
	if body == nil {
		return s.call(ctx, "read", func() core.Reply { return s.read(op.Key, op.Off, op.Len) })
	}
	isLate, r := wallClock() >= op.Until, body.Open()
	text, err := io.ReadAll(io.LimitReader(r, body.N)) // A store keeps a body that has its length.
	_ = r.Close()
	if err != nil {
		return unknown, err
	}
	return s.call(ctx, "write", func() core.Reply {
		w := s.writes[op.Key]
		if string(text) != w.want || body.HasCRC && body.CRC != checksum(text) || w.refused || (w.landed || isLate) && !isSlot(op.Obj()) {
			s.Errorf("%s lands with the right bytes: %t; after a refusal: %t; again: %t; sent late: %t",
				op.Key, string(text) == w.want, w.refused, w.landed, isLate)
		}
		switch {
		case isLate:
			return core.Reply{Outcome: core.Refused}
		case w.landed:
			return core.Reply{Outcome: core.Exists}
		}
		w.landed = true
		return core.Reply{}
	})
}

func (s seedStore) Open(ctx context.Context, key string, off, n int64) (io.ReadCloser, core.Reply, error) {
	reply, err := s.call(ctx, "open", func() core.Reply { return s.read(key, off, n) })
	if reply.Outcome != core.OK {
		return nil, reply, err
	}
	s.Lock()
	defer s.Unlock()
	readsFooter := slices.ContainsFunc(s.originals, func(o original) bool { return o.key == key && off+n > o.footer.Off })
	text, end := []byte(reply.Val), io.EOF
	switch {
	case s.nextBody == "breaks":
		text, end = text[:len(text)/2], io.ErrUnexpectedEOF
		s.Disturb()
	case s.nextBody == "is garbled" && readsFooter: // Only the cache reads so, and its damage excuses nothing.
		text[0]++
		text[len(text)*19/20]++
	}
	s.nextBody = ""
	s.openBodies.Add(1)
	return countedBody{io.MultiReader(bytes.NewReader(text), iotest.ErrReader(end)), s.objectSeed}, reply, nil
}

type countedBody struct {
	io.Reader
	of *objectSeed
}

func (b countedBody) Close() error {
	b.of.openBodies.Add(-1)
	return nil
}

// Delete answers no key behind one that has failed.
func (s seedStore) Delete(ctx context.Context, keys []string) (replies []core.Reply, _ error) {
	for _, key := range keys {
		o := core.Obj{Store: s.name, Key: key}
		reply, err := s.call(ctx, "delete", func() core.Reply {
			if !slices.Contains(s.doomed, o) {
				s.Errorf("%v is deleted unasked", o)
			}
			delete(s.stored, o)
			return core.Reply{}
		})
		replies = append(replies, reply)
		if err != nil {
			return replies, err
		}
	}
	return replies, nil
}

// memoryFile is a StagingFile of a fixed size.
type memoryFile struct {
	mu    sync.Mutex
	bytes []byte
}

func newMemoryFile(size int64) *memoryFile { return &memoryFile{bytes: make([]byte, size)} }

func (f *memoryFile) ReadAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return copy(p, f.bytes[off:]), nil
}

func (f *memoryFile) WriteAt(p []byte, off int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return copy(f.bytes[off:off+int64(len(p))], p), nil
}

func (*memoryFile) Close() error { return nil }

func wallClock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

func refuseDeletesIn(guarded core.Store) DeleteCheck {
	return func(_ context.Context, store core.Store, _ []string) error {
		if store == guarded {
			return errors.New("the store is not the cluster's")
		}
		return nil
	}
}
