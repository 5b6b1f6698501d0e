package readahead

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/serve"
	"nova/prod/budget"
	"nova/prod/driver"
	"nova/prod/s2"
	"nova/prod/star/records"
)

const (
	latency = 15 * time.Millisecond
	life    = time.Minute
)

// fakeStore holds endless streams. Each record is a chunk, and perObject chunks share an object.
type fakeStore struct {
	*Reader
	t         *testing.T
	perObject uint64
	gets      atomic.Int64
	stallNext atomic.Bool
}

func body(object string, seq uint64) []byte { return fmt.Appendf(nil, "%500s%500d", object, seq) }

func chunk(object string, seq uint64) []byte {
	return records.Append([]byte{records.ChunkVersion}, &s2.SequencedRecord{Record: s2.Record{Body: body(object, seq)}}, 0)
}

func (s *fakeStore) object(stream, seq uint64) string {
	return fmt.Sprint(stream, "/", seq/s.perObject)
}

func withStore(t *testing.T, cacheBytes int64, test func(*testing.T, *fakeStore)) {
	synctest.Test(t, func(t *testing.T) {
		s := &fakeStore{t: t, perObject: 1}
		s.Reader = &Reader{Memory: budget.NewPool(64 << 20), Cache: NewCache(cacheBytes, life), Plan: s.plan, Fetch: s.fetch}
		test(t, s)
		time.Sleep(2 * life)
		c := s.Cache
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.used != 0 || len(c.entries) != 0 || len(c.flights) != 0 || s.Memory.UsedBytes() != 0 {
			t.Errorf("at rest: %d bytes in %d entries, %d flights, %d bytes reserved", c.used, len(c.entries), len(c.flights), s.Memory.UsedBytes())
		}
	})
}

func (s *fakeStore) plan(_ context.Context, stream, from, limit uint64) (p serve.ReadPlan, _ error) {
	size := int64(len(chunk("", 0)))
	for seq := from; seq < from+limit; seq++ {
		p.Extents = append(p.Extents, serve.Extent{First: seq, Count: 1, At: []core.Obj{{Key: s.object(stream, seq)}}, Off: int64(seq%s.perObject) * size, Len: size})
	}
	return p, nil
}

func (s *fakeStore) fetch(ctx context.Context, extents []serve.Extent, _ core.Ms) ([][]byte, error) {
	if s.stallNext.Swap(false) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	s.gets.Add(int64(len(extents)))
	time.Sleep(latency)
	all := make([][]byte, len(extents))
	for i, x := range extents {
		if x.Lost {
			return all, records.ReasonError(serve.Lost)
		}
		for seq := x.First; seq < x.End(); seq++ {
			all[i] = append(all[i], chunk(x.At[0].Key, seq)...)
		}
	}
	return all, nil
}

// read reads n records, checks them, and says how long that took.
func (s *fakeStore) read(ctx context.Context, stream, from, n uint64) time.Duration {
	began, want := time.Now(), from
	p, _ := s.plan(ctx, stream, from, n)
	_, err := s.Follow(ctx, p, from, from+n, math.MaxUint64, func(r *records.Record) error {
		if r.SeqNum != want || !bytes.Equal(r.Body, body(s.object(stream, want), want)) {
			return fmt.Errorf("record %d is %d: %s", want, r.SeqNum, bytes.Fields(r.Body))
		}
		want++
		return nil
	})
	if ctx.Err() == nil && (err != nil || want != from+n) {
		s.t.Errorf("read to %d of %d: %v", want, from+n, err)
	}
	return time.Since(began)
}

func (s *fakeStore) expectGets(when string, want int64) {
	s.t.Helper()
	if got := s.gets.Swap(0); got != want {
		s.t.Errorf("%s: %d GETs, want %d", when, got, want)
	}
}

func TestReadersShareChunks(t *testing.T) {
	withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
		s.perObject = 10
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() { s.read(t.Context(), 1, 0, 95) })
		}
		readers.Wait()
		s.expectGets("eight readers at once", 10)
		s.read(t.Context(), 1, 3, 107)
		s.expectGets("an overlapping read", 2)
		time.Sleep(life / 2)
		s.read(t.Context(), 1, 0, 110)
		s.expectGets("within the life", 0)
		time.Sleep(life / 2)
		s.read(t.Context(), 1, 0, 110)
		s.expectGets("after the life, which a hit does not extend", 11)
		s.read(t.Context(), 2, 0, 12_000)
		s.gets.Store(0)
		s.read(t.Context(), 1, 0, 110)
		s.expectGets("after others filled the cache", 11)
	})
}

func TestAnotherReadersFetchIsNotReliedOn(t *testing.T) {
	for _, givesUpAfter := range []time.Duration{time.Second, life} {
		withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
			ctx, cancel := context.WithTimeout(t.Context(), givesUpAfter)
			defer cancel()
			s.stallNext.Store(true)
			go s.read(ctx, 1, 0, 10)
			synctest.Wait()
			if took := s.read(t.Context(), 1, 0, 10); took != min(givesUpAfter, joinTimeout)+latency {
				t.Errorf("behind a fetch that stalls for %v, a read takes %v", givesUpAfter, took)
			}
		})
	}
}

func TestASmallPageFetchesLittle(t *testing.T) {
	withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
		p, _ := s.plan(t.Context(), 1, 0, 100)
		full := errors.New("the page is full")
		if _, err := s.Follow(t.Context(), p, 0, 100, 2500, func(*records.Record) error { return full }); !errors.Is(err, full) {
			t.Error(err)
		}
		s.PageRead(t.Context(), 1, 0, 2)
		s.PageRead(t.Context(), 1, 50, 52)
		synctest.Wait()
		s.expectGets("pages that do not follow each other", 4)
		if next, err := s.Follow(t.Context(), p, 0, 100, 2500, func(*records.Record) error { return nil }); next != 100 || err != nil {
			t.Errorf("a reader who takes more than expected gets to %d: %v", next, err)
		}
	})
}

// From the third page on no client waits for the store, and no chunk is fetched twice, although
// the cache holds a fraction of what is read.
func TestPagesAreReadAhead(t *testing.T) {
	const clients, pages, page = 8, 50, 10
	withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
		var readers sync.WaitGroup
		for stream := range uint64(clients) {
			readers.Go(func() {
				for i := range uint64(pages) {
					if took := s.read(t.Context(), stream, i*page, page); i >= 2 && took > 0 {
						t.Errorf("page %d of stream %d took %v", i, stream, took)
					}
					s.PageRead(t.Context(), stream, i*page, (i+1)*page-stream%2)
					time.Sleep(2 * latency)
				}
			})
		}
		readers.Wait()
		if gets := s.gets.Load(); gets > clients*(pages+5)*page {
			t.Errorf("%d GETs for %d chunks", gets, clients*pages*page)
		}
	})
}

func TestRecordsBeforeALossAreDelivered(t *testing.T) {
	withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
		p, _ := s.plan(t.Context(), 1, 0, 10)
		p.Extents[7].Lost = true
		if next, err := s.Follow(t.Context(), p, 0, 10, math.MaxUint64, func(*records.Record) error { return nil }); next != 7 || records.Reason(err) != serve.Lost {
			t.Errorf("the read gets to %d: %v", next, err)
		}
	})
}

// footerSource has one footer under the key "good", and other bytes elsewhere.
type footerSource struct {
	driver.ObjectStore
	gets *atomic.Int64
}

func (s footerSource) Do(_ context.Context, op core.Op, _ *driver.Body) (core.Reply, error) {
	s.gets.Add(1)
	time.Sleep(latency)
	if op.Key != "good" {
		return core.Reply{Val: "damaged"}, nil
	}
	return core.Reply{Val: string(format.EncodeFooter([]format.Chunk{{Stream: 1, Count: 1, Len: 1}}))}, nil
}

func TestReadersShareIntactFooters(t *testing.T) {
	withStore(t, 1<<20, func(t *testing.T, s *fakeStore) {
		store := s.Cache.Stores(map[core.Store]driver.ObjectStore{"a": footerSource{gets: &s.gets}})["a"]
		for key, gets := range map[string]int64{"good": 1, "bad": 8} {
			var readers sync.WaitGroup
			for range 8 {
				readers.Go(func() {
					if r, err := store.Do(t.Context(), core.ReadRange(core.Obj{Store: "a", Key: key}, 0, 100), nil); err != nil || r.Val == "" {
						t.Errorf("%+v, %v", r, err)
					}
				})
			}
			readers.Wait()
			s.expectGets(key, gets)
		}
	})
}
