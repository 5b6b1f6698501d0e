package mirror

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/sizes"
	"nova/prod/driver"
	"nova/prod/store"
)

const (
	page      = 1000
	abreast   = 32
	heldBytes = 64 << 20 // of objects in memory, unless one alone is larger
)

var (
	errGone      = errors.New("it is not there")
	errDamaged   = errors.New("it is damaged")
	errOvertaken = errors.New("another nova backup copy, or a server, has begun to use it")
)

// Limits are sizes that only tests change. 0 is the default.
type Limits struct {
	PartBytes  int64 // a larger object is read and written in parts of this size
	CheckBytes int64 // a copy up to this size is read back whole by each run; see mirror.Fits
	PageKeys   int   // of a listing of a bucket
}

// patientStore is a source or a target.
type patientStore struct {
	*store.Store
	limits   Limits
	patience *patience // nil: each request gets a few tries
}

func (s patientStore) isDirectory() bool { return !s.Endpoint().About().Networked }

func (s patientStore) obj(key string) core.Obj { return core.Obj{Store: s.Name(), Key: key} }

// do sends one request, once.
func (s patientStore) do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	reply, err := s.Do(ctx, op, body)
	if err != nil && reply.Outcome == core.Unknown {
		err = undecided{err}
	}
	return reply, err
}

func (s patientStore) lister() lister {
	// A store asks for one more key, which would take a second request after a full page.
	limit := cmp.Or(s.limits.PageKeys, page-1)
	if s.isDirectory() { // Each page would read whole folders.
		limit = math.MaxInt32
	}
	l := lister{requests: make(chan struct{}, abreast)}
	l.page = func(ctx context.Context, prefix, after string) (reply core.Reply, err error) {
		err = s.retry(ctx, 0, func(ctx context.Context) (err error) {
			reply, err = s.do(ctx, core.List(s.Name(), prefix, after, limit), nil)
			return err
		})
		if err != nil {
			err = fmt.Errorf("list %s: %w", s.Place(), err)
		}
		return reply, err
	}
	return l
}

func (s patientStore) list(ctx context.Context, prefixes ...string) (all []core.Item, err error) {
	l := s.lister()
	for _, prefix := range prefixes {
		listed, err := l.list(ctx, keyRange{prefix: prefix})
		if err != nil {
			return nil, err
		}
		all = append(all, listed...)
	}
	return all, nil
}

// listAll lists everything that a cluster stores, in the order of the keys.
func (s patientStore) listAll(ctx context.Context) ([]core.Item, error) {
	return s.list(ctx, keys.SlotsPrefix, "data/", keys.OwnPrefix)
}

// read returns a range of an object. If no read finds it intact, it returns the last together with errDamaged.
func (s patientStore) read(ctx context.Context, key string, off, n int64, intact func(string) bool) (text string, err error) {
	err = s.retry(ctx, n, func(ctx context.Context) error {
		var reply core.Reply
		var err error
		if n > 0 {
			reply, err = s.do(ctx, core.ReadRange(s.obj(key), off, n), nil)
		}
		switch text = reply.Val; {
		case reply.Outcome == core.Absent:
			return errGone
		case reply.Outcome == core.OutOfRange, err == nil && !intact(text):
			return errDamaged
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("read %s in %s: %w", key, s.Place(), err)
	}
	return text, err
}

// unseal reads a sealed object, which a listing has found.
func (s patientStore) unseal(ctx context.Context, listed []core.Item, key string) (val string, err error) {
	i := slices.IndexFunc(listed, func(item core.Item) bool { return item.Key == key })
	if i < 0 {
		return "", fmt.Errorf("%s lacks %s: %w", s.Place(), key, errDamaged)
	}
	_, err = s.read(ctx, key, 0, listed[i].Size, func(object string) bool {
		val, err = format.Unseal(key, object)
		return err == nil
	})
	return val, err
}

func bodyOf(text string) *driver.Body {
	return &driver.Body{N: int64(len(text)), CRC: format.CRC([]byte(text)), HasCRC: true, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(text)) }}
}

// write sends a mutation, which expires when its try ends. The outcome Exists is no error, and may be the
// work of an earlier try. The body may be nil.
func (s patientStore) write(ctx context.Context, op core.Op, body *driver.Body) (reply core.Reply, err error) {
	err = s.retry(ctx, cmp.Or(body, &driver.Body{}).N, func(ctx context.Context) (err error) {
		op.Until = expiryOf(ctx)
		if reply, err = s.do(ctx, op, body); reply.Outcome == core.Exists {
			return nil
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("write %s to %s: %w", op.Key, s.Place(), err)
	}
	return reply, err
}

func expiryOf(try context.Context) core.Ms {
	deadline, _ := try.Deadline()
	return core.Ms(deadline.UnixMilli())
}

// create writes an object, and reports whether its key existed.
func (s patientStore) create(ctx context.Context, key, object string) (existed bool, err error) {
	reply, err := s.write(ctx, core.Create(s.obj(key), nil, 0), bodyOf(object))
	return reply.Outcome == core.Exists, err
}

// createSealed writes a value as JSON under a new key.
func createSealed[T Done | Failure](ctx context.Context, s patientStore, key string, value T) error {
	val, err := json.Marshal(value)
	if err == nil {
		_, err = s.create(ctx, key, format.Seal(key, string(val)))
	}
	return err
}

func (s patientStore) delete(ctx context.Context, keys ...string) error {
	for batch := range slices.Chunk(keys, sizes.Limit(page, 5)) {
		if err := s.retry(ctx, 0, func(ctx context.Context) error {
			replies, err := s.Delete(ctx, batch)
			if err != nil && slices.ContainsFunc(replies, func(r core.Reply) bool { return r.Outcome == core.Unknown }) {
				return undecided{err}
			}
			return err
		}); err != nil {
			return fmt.Errorf("delete from %s: %w", s.Place(), err)
		}
	}
	return nil
}

// keysUnder returns the keys of a listing that have a prefix.
func keysUnder(listed []core.Item, prefix string) (found []string) {
	for _, item := range listed {
		if strings.HasPrefix(item.Key, prefix) {
			found = append(found, item.Key)
		}
	}
	return found
}

// each calls f for several objects at a time, until one call fails.
func each(ctx context.Context, items []core.Item, f func(context.Context, core.Item) error) error {
	memory := semaphore.NewWeighted(heldBytes)
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(abreast)
	for _, item := range items {
		all.Go(func() error {
			if err := memory.Acquire(ctx, min(item.Size, heldBytes)); err != nil {
				return err
			}
			defer memory.Release(min(item.Size, heldBytes))
			return f(ctx, item)
		})
	}
	return all.Wait()
}
