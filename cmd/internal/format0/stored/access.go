package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/retry"
	"nova/prod/cluster"
	"nova/prod/driver"
	"nova/prod/meta"
	"nova/prod/store"
)

const (
	tries         = 5
	requestWithin = 2 * time.Minute
	pageRows      = 1000
)

// ErrAbsent says that a store has answered that it lacks an object.
var ErrAbsent = errors.New("no such object")

// IsLoss reports whether an error says that stored bytes are gone or damaged. Any other error may pass.
func IsLoss(err error) bool { return errors.Is(err, ErrAbsent) || errors.Is(err, format.ErrDamaged) }

// Retry sends an idempotent request, with a timeout, until it has a definite answer or has failed a few times.
func Retry(ctx context.Context, request func(context.Context) error) error {
	policy := retry.Policy{Tries: tries, Backoff: 100 * time.Millisecond, Within: requestWithin}
	return policy.Do(ctx, func(ctx context.Context) (bool, error) {
		err := request(ctx)
		return err == nil || IsLoss(err), err
	})
}

// Rows reads a metastore in which nobody else writes.
type Rows struct{ Meta meta.Database }

// Each calls f for the rows of [from, end). Every page is read at the newest revision, so f may
// take longer than etcd keeps its history.
func (r Rows) Each(ctx context.Context, from, end string, f func(core.Row) error) error {
	for page := (core.Reply{More: true}); page.More; {
		if err := Retry(ctx, func(ctx context.Context) (err error) {
			page, err = r.Meta.Rows(ctx, 0, from, end, pageRows)
			return err
		}); err != nil {
			return err
		}
		for _, row := range page.Rows {
			if err := f(row); err != nil {
				return err
			}
			from = row.Key + "\x00"
		}
	}
	return nil
}

// Get reads a row. An absent row has revision 0.
func (r Rows) Get(ctx context.Context, key string) (row core.Row, err error) {
	row.Key = key
	err = r.Each(ctx, key, key+"\x00", func(found core.Row) error { row = found; return nil })
	return row, err
}

// Number reads a row that holds a number. An absent row counts as 0.
func (r Rows) Number(ctx context.Context, key string) (uint64, error) {
	row, err := r.Get(ctx, key)
	if err != nil || row.Rev == 0 {
		return 0, err
	}
	return format.DecodeNumber(row.Val)
}

// Buckets reaches the objects of one cluster, in whichever bucket a row names.
type Buckets struct {
	config   cluster.Config
	endpoint *store.Endpoint
	mu       sync.Mutex
	stores   map[core.Store]*store.Store
}

// Connect reaches the objects of a cluster. Those of the zero Cluster are at the buckets' roots.
func Connect(c cluster.Config, owner format.Cluster) (*Buckets, error) {
	c.S3.Cluster, c.S3.Log = owner, c.Log
	endpoint, err := store.Connect(c.S3)
	return &Buckets{config: c, endpoint: endpoint, stores: map[core.Store]*store.Store{}}, err
}

// Close drops the connections.
func (b *Buckets) Close() { b.endpoint.Close() }

// Home returns the store of a class's settled objects.
func (b *Buckets) Home(c core.Class) core.Store { return core.Store(b.config.Buckets[c][0]) }

// Store returns a store by name.
func (b *Buckets) Store(name core.Store) (s *store.Store, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stores[name] == nil {
		b.stores[name], err = b.endpoint.Store(name, b.config.Bucket(name))
	}
	return b.stores[name], err
}

// Do performs an idempotent operation, with retries. Exists counts as success.
func (b *Buckets) Do(ctx context.Context, op core.Op, body *driver.Body) (reply core.Reply, err error) {
	s, err := b.Store(op.Store)
	if err != nil {
		return reply, err
	}
	err = Retry(ctx, func(ctx context.Context) (err error) {
		op.Until = cluster.WallClock() + core.Ms(requestWithin.Milliseconds())
		reply, err = s.Do(ctx, op, body)
		return outcomeError(op.Store, op.Key, reply.Outcome, err)
	})
	return reply, err
}

func outcomeError(s core.Store, key string, o core.Outcome, err error) error {
	switch o {
	case core.OK, core.Exists:
		return nil
	case core.Absent:
		err = ErrAbsent
	default:
	}
	return fmt.Errorf("%s in bucket %s: %w", key, s, cmp.Or(err, errors.New(o.String())))
}

// read reads n bytes of an object.
func (b *Buckets) read(ctx context.Context, o core.Obj, off, n int64) (string, error) {
	s, err := b.Store(o.Store)
	if err != nil {
		return "", err
	}
	var bytes []byte
	err = Retry(ctx, func(ctx context.Context) error {
		body, reply, err := s.Open(ctx, o.Key, off, n)
		if reply.Outcome != core.OK {
			return outcomeError(o.Store, o.Key, reply.Outcome, err)
		}
		bytes, err = io.ReadAll(body)
		return errors.Join(err, body.Close())
	})
	if IsLoss(err) || err == nil && int64(len(bytes)) == n {
		return string(bytes), err
	}
	if stat, failed := b.Do(ctx, core.Stat(o), nil); failed == nil && stat.Size < off+n {
		return "", fmt.Errorf("%s in bucket %s is cut short: %w", o.Key, o.Store, format.ErrDamaged)
	}
	return "", cmp.Or(err, io.ErrUnexpectedEOF)
}

// fromAny returns the first copy that can be read. The error is a loss only if it is one in every store.
func fromAny[T any](stores []core.Store, read func(core.Store) (T, error)) (found T, err error) {
	var errs []error
	for _, s := range stores {
		if found, err = read(s); err == nil {
			return found, nil
		}
		errs = append(errs, err)
	}
	if i := slices.IndexFunc(errs, func(err error) bool { return !IsLoss(err) }); i >= 0 {
		return found, errs[i]
	}
	return found, cmp.Or(errors.Join(errs...), damaged("a bucket set"))
}
