package readahead

import (
	"bytes"
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/serve"
	"nova/internal/testkit/steptest"
	"nova/prod/budget"
	"nova/prod/driver"
	"nova/prod/star/records"
)

// Readers share little memory and a small cache, while requests fail, replicas are damaged and clients stall or
// leave. Each gets the stream's records in order, up to the first that no replica has.
//
// Spec R50.
func TestSeedsOfReads(t *testing.T) {
	coverage := steptest.Cover(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c)
		steptest.Options(coverage, c, s.reader)
		watch := steptest.NewWatch(c, s.reader, "len(cursors.all)", "cursor.stream", "cursor.next", "cursor.pages", "cursor.refillAt")
		c.Step("read", 6, s.read)
		c.Pauses(6, time.Millisecond, 10*time.Millisecond, 100*time.Millisecond, joinTimeout, life/2, life)
		c.Step("read a footer", 3, s.readFooter)
		c.Faults(2, "get", "get a", "plan", "footer")
		c.Delays(1, "client")
		c.Step("damage", c.Below("damage", 3), s.damage)
		c.Run(s.checkCache)
		time.Sleep(cursorLife + 2*life)
		watch.CheckAsNew(s.reader)
	}))
}

type seed struct {
	*steptest.Case
	reader     *Reader
	stores     map[core.Store]driver.ObjectStore // behind the cache
	objects    map[core.Obj][]byte
	streams    [2]storedStream
	planChunks int
}

func newSeed(c *steptest.Case) *seed {
	s := &seed{Case: c, objects: map[core.Obj][]byte{}, planChunks: steptest.Pick(c, "chunks of a plan", 1000, 2*windowObjects, 3)}
	c.Latency = steptest.Pick(c, "latency", 0, time.Millisecond, latency)
	s.reader = &Reader{
		Memory: budget.NewPool(steptest.Pick[int64](c, "memory", 64<<20, 1<<20, 100<<10)), Plan: s.plan, Fetch: s.fetch,
		Cache: NewCache(steptest.Pick[int64](c, "cache", 64<<20, 100<<10, 3000), life),
	}
	s.stores = s.reader.Cache.Stores(map[core.Store]driver.ObjectStore{
		"a": remoteStore{seed: s, name: "a"}, "b": remoteStore{seed: s, name: "b"},
	})
	for i := range steptest.Pick(c, "objects", 2, 8, 20, 70) {
		s.addObject(i)
	}
	return s
}

func (s *seed) pickStream() uint64 { return uint64(s.Below("stream", len(s.streams))) }

var errPageFull = errors.New("the page is full")

// client reads [next, end) of a stream, in pages.
type client struct {
	*seed
	stream, next, end uint64
	page, expected    uint64 // records, and bytes
}

func (s *seed) read() {
	c := &client{seed: s, stream: s.pickStream()}
	size := len(s.streams[c.stream].bodies)
	c.next = uint64(s.Below("from", size+1))
	c.end = min(c.next+steptest.Pick[uint64](s.Case, "records", 1, 4, 20, 1000), uint64(size))
	c.page = max((c.end-c.next)/steptest.Pick[uint64](s.Case, "pages", 1, 1, 4), 1)
	c.expected = steptest.Pick[uint64](s.Case, "expected bytes", math.MaxUint64, math.MaxUint64, 1000)
	ctx, cancel := context.WithTimeout(s.Context(), steptest.Pick(s.Case, "patience", 24*time.Hour, 24*time.Hour, 3*latency, time.Second))
	s.Go(func() {
		defer cancel()
		for goesOn := true; goesOn && c.next < c.end; {
			goesOn = c.readPage(ctx)
		}
	})
}

func (c *client) readPage(ctx context.Context) (goesOn bool) {
	m, from, began := &c.streams[c.stream], c.next, time.Now()
	take := func(r *records.Record) error {
		if c.next == from+c.page && c.next < c.end {
			return errPageFull
		}
		if c.next == from+1 {
			c.Delay(ctx, "client")
		}
		c.Lock()
		defer c.Unlock()
		if r.SeqNum != c.next || c.next >= c.end || !bytes.Equal(r.Body, m.bodies[c.next]) {
			c.Errorf("a read of [%d, %d) gets a wrong record %d", c.next, c.end, r.SeqNum)
		} else if since := m.from(c.next)[0].unreadable; !since.IsZero() && began.Sub(since) >= life {
			c.Errorf("record %d is read %v after the stores last had it", c.next, began.Sub(since))
		}
		c.next++
		return nil
	}
	plan := func(ctx context.Context, from uint64) Part {
		p, _ := c.plan(ctx, c.stream, from, c.end-from) // After an error it has no extents.
		return Part{Extents: p.Extents, Take: take}
	}
	first := plan(ctx, from)
	if first.Extents == nil {
		return false
	}
	next, err := c.reader.FollowParts(ctx, first, plan, from, c.end, c.expected)
	c.Lock()
	defer c.Unlock()
	switch reason := records.Reason(err); {
	case next != c.next:
		c.Errorf("a read has got to %d, and returns %d", c.next, next)
	case errors.Is(err, errPageFull):
		c.reader.PageRead(context.WithoutCancel(ctx), c.stream, from, next)
		return true
	case err == nil && next >= min(c.end, first.Extents[len(first.Extents)-1].End()):
		return true
	case reason == serve.Damaged || reason == serve.Missing:
		if rest := m.from(next); rest == nil || rest[0].unreadable.IsZero() {
			c.Errorf("a read from %d stops at record %d, which is intact: %v", from, next, err)
		}
	case err == nil || ctx.Err() == nil && !c.DisturbedSince(began):
		c.Errorf("a read of [%d, %d) stops at %d without a fault: %v", from, c.end, next, err)
	}
	return false
}

func (s *seed) readFooter() {
	at := core.Obj{Store: steptest.Pick[core.Store](s.Case, "store", "a", "b"), Key: steptest.Pick(s.Case, "key", "x", "y", "damaged")}
	op, ctx, began := core.ReadRange(at, 0, 100), s.Context(), time.Now()
	s.Go(func() {
		reply, err := s.stores[at.Store].Do(ctx, op, nil)
		s.Lock()
		defer s.Unlock()
		age := began.Sub(time.Unix(0, reply.Rev))
		isRight := reply.Val == footerOf(op) && age < life || at.Key == "damaged" && age <= 0
		if !isRight && (err == nil || ctx.Err() == nil && !s.DisturbedSince(began)) {
			s.Errorf("the footer of %v is %q, read %v ago: %v", at, reply.Val, age, err)
		}
	})
}

func (s *seed) checkCache() {
	c := s.reader.Cache
	c.mu.Lock()
	defer c.mu.Unlock()
	var held int64
	for _, q := range []queue{c.chunks, c.blocks} {
		for e := q.oldest; e != nil; e = e.next {
			held += e.cost()
		}
	}
	if held != c.used || held != c.chunks.used+c.blocks.used || held > c.size {
		s.Fatalf("a cache of %d bytes holds %d, and counts %d", c.size, held, c.used)
	}
}
