package conformance

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/internal/shipped"
	"nova/prod/driver"
	"nova/prod/meta"
	"nova/prod/store"
)

// recorded is a store that remembers the keys that it was asked to create.
type recorded struct {
	*store.Store
	folder string

	mu   sync.Mutex
	keys []string
}

func (s *recorded) Do(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error) {
	if op.Kind == core.KCreate {
		s.mu.Lock()
		s.keys = append(s.keys, op.Key)
		s.mu.Unlock()
	}
	return s.Store.Do(ctx, op, body)
}

func (s *recorded) written() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(s.keys)))
}

func now() core.Ms { return core.Ms(time.Now().UnixMilli()) }

// suite is the host of the conformance cases.
type suite struct {
	meta.Metastore // The store cases use none.
	perform        func(core.Op) core.Reply
	blob           []byte
	running        string
	failures       []error
	unanswered     atomic.Bool // an operation of the running case
	refuted        bool        // a case has failed although each of its operations was answered
}

func (s *suite) Do(op core.Op) core.Reply   { return s.perform(op) }
func (s *suite) Blob(uint64) ([]byte, bool) { return s.blob, true }
func (*suite) Put(int, []byte) error        { return nil }
func (*suite) Helper()                      {}

func (s *suite) Errorf(format string, args ...any) {
	s.failures = append(s.failures, fmt.Errorf("%q: %s", s.running, fmt.Sprintf(format, args...)))
}

// runCases runs the store cases through the driver of production.
func (c *qualification) runCases(ctx context.Context) error {
	s := &suite{blob: make([]byte, BlobSize)}
	_, _ = rand.Read(s.blob) // It never fails.
	first, second := c.stores[0], c.stores[1]
	driver, err := driver.New(driver.Options{
		Dials: shipped.Dials(), Meta: s, Blobs: s, Sinks: s, Log: slog.New(slog.DiscardHandler),
		Stores: map[core.Store]driver.ObjectStore{first.Name(): first, second.Name(): second},
	})
	if err != nil {
		return err
	}
	defer driver.Close()
	s.perform = func(op core.Op) core.Reply {
		r := driver.Do(ctx, op)
		if r.Outcome == core.Unknown {
			s.unanswered.Store(true)
		}
		return r
	}
	for i, one := range StoreCases {
		if first.MarkersBlock() && strings.HasSuffix(one.Name, "the key is free") { // Nova reuses no key.
			continue
		}
		s.run(one, fmt.Sprintf("c%02d", i), [2]core.Store{first.Name(), second.Name()})
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	if len(s.failures) > 0 && !s.refuted {
		return undecided{errors.Join(s.failures...)}
	}
	return errors.Join(s.failures...)
}

// run repeats a case, with new keys, that has failed after an operation got no answer. One stall must not
// condemn a store.
func (s *suite) run(one Case, folder string, stores [2]core.Store) {
	const tries = 3
	s.running = one.Name
	earlier := len(s.failures)
	for try := range tries {
		s.failures = s.failures[:earlier]
		s.unanswered.Store(false)
		one.Run(s, Setting{
			Host: s, Stores: stores, Prefix: fmt.Sprintf("%s-%d/", folder, try), Now: now,
			Blob: func(off, n int64) string { return string(s.blob[off : off+n]) },
		})
		if len(s.failures) == earlier || !s.unanswered.Load() {
			s.refuted = s.refuted || len(s.failures) > earlier
			return
		}
	}
}

// Latency is how long one kind of request takes for a small object.
type Latency struct {
	Request  string  `json:"request"`
	MedianMs float64 `json:"median_ms"`
	MaxMs    float64 `json:"max_ms"`
}

// measure sends requests one after the other. A listing and a delete include the read of the cluster's
// object that confirms them, as in a server. A few requests of each kind may go without an answer.
func measure(ctx context.Context, s *recorded) (all []Latency, err error) {
	const requests, mostSkipped, size = 15, 3, 4 << 10
	objects := make([]core.Obj, requests)
	for i := range objects {
		objects[i] = core.Obj{Store: s.Name(), Key: fmt.Sprint("latency/", i)}
	}
	text := strings.Repeat("n", size)
	body := &driver.Body{N: size, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(text)) }}
	for _, kind := range []struct {
		name string
		op   func(core.Obj) core.Op
	}{
		{"put", func(o core.Obj) core.Op { return core.Create(o, nil, now()+60_000) }},
		{"get", func(o core.Obj) core.Op { return core.ReadRange(o, 0, size) }},
		{"list", func(o core.Obj) core.Op { return core.List(o.Store, "latency/", o.Key, 1) }},
		{"delete", core.Delete},
	} {
		var took []float64
		var answered []core.Obj
		for i, o := range objects {
			began := time.Now()
			switch r, err := s.Do(ctx, kind.op(o), body); {
			case r.Outcome == core.OK:
				took, answered = append(took, float64(time.Since(began).Microseconds())/1000), append(answered, o)
			case r.Outcome != core.Unknown || i-len(answered) == mostSkipped:
				return all, fmt.Errorf("a %s was answered %s: %w", kind.name, r.Outcome, err)
			}
		}
		slices.Sort(took)
		objects, all = answered, append(all, Latency{kind.name, took[len(took)/2], took[len(took)-1]})
	}
	return all, nil
}
