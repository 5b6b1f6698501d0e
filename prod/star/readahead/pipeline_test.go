package readahead

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/serve"
	"nova/prod/s2"
	"nova/prod/star/records"
)

// countInFlight makes a store take a time for each fetch. peak returns the most requests at once.
func (s *fakeStore) countInFlight(takes time.Duration) (peak func() int) {
	var mu sync.Mutex
	now, most := 0, 0
	add := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		now += n
		most = max(most, now)
		return most
	}
	s.Fetch = func(ctx context.Context, extents []serve.Extent, until core.Ms) ([][]byte, error) {
		add(len(extents))
		defer add(-len(extents))
		time.Sleep(takes - latency)
		return s.fetch(ctx, extents, until)
	}
	return func() int { return add(0) }
}

func TestMoreRequestsAreSentOnlyToAQuickStore(t *testing.T) {
	for takes, want := range map[time.Duration]int{latency: 2 * Width, slowWindow: Width} {
		withStore(t, 1, func(t *testing.T, s *fakeStore) {
			peak := s.countInFlight(takes)
			if s.read(t.Context(), 1, 0, 10*Width); peak() != want {
				t.Errorf("with answers after %v, %d requests are in flight, want %d", takes, peak(), want)
			}
		})
	}
}

// Cached chunks come at once, which says nothing about the store.
func TestCachedChunksDoNotCountAsQuick(t *testing.T) {
	withStore(t, 64<<20, func(t *testing.T, s *fakeStore) {
		s.read(t.Context(), 1, 0, 5*Width)
		peak := s.countInFlight(slowWindow)
		if s.read(t.Context(), 1, 0, 10*Width); peak() != Width {
			t.Errorf("%d requests are in flight", peak())
		}
	})
}

// bulk is a stream of slots with one record of half a MiB each, in plans of 32 MiB.
type bulk struct {
	*fakeStore
	take func(*records.Record) error
}

const bulkSlots = 200

func newBulk(s *fakeStore, take func(*records.Record) error) bulk {
	slot := records.Append([]byte{records.ChunkVersion}, &s2.SequencedRecord{Record: s2.Record{Body: make([]byte, 512<<10)}}, 0)
	s.Fetch = func(_ context.Context, extents []serve.Extent, _ core.Ms) (all [][]byte, _ error) {
		s.gets.Add(int64(len(extents)))
		if time.Sleep(latency); extents[0].First == 20 && s.stallNext.Load() {
			time.Sleep(10 * latency)
		}
		for range extents {
			all = append(all, slot)
		}
		return all, nil
	}
	return bulk{s, take}
}

func (b bulk) part(_ context.Context, from uint64) Part {
	p := Part{Take: b.take}
	for seq := from; seq < min(from+64, bulkSlots); seq++ {
		p.Extents = append(p.Extents, serve.Extent{First: seq, Count: 1, At: []core.Obj{{Key: fmt.Sprint(seq)}}, Len: 512 << 10})
	}
	return p
}

func (b bulk) replay(ctx context.Context) (next uint64, err error) {
	return b.FollowParts(ctx, b.part(ctx, 0), b.part, 0, bulkSlots, math.MaxUint64)
}

func TestAFastReaderNeedsFewRoundTrips(t *testing.T) {
	withStore(t, 1, func(t *testing.T, s *fakeStore) {
		began, want, held := time.Now(), uint64(0), int64(0)
		next, err := newBulk(s, func(r *records.Record) error {
			if held = max(held, s.Memory.UsedBytes()); r.SeqNum != want {
				return fmt.Errorf("record %d comes for %d", r.SeqNum, want)
			}
			want++
			return nil
		}).replay(t.Context())
		if trips := time.Since(began) / latency; next != bulkSlots || err != nil || trips > 6 || held > 28<<20 {
			t.Errorf("the read gets to %d in %d round trips, with %d MiB: %v", next, trips, held>>20, err)
		}
		s.expectGets("100 MiB", bulkSlots)
	})
}

func TestALateChunkDelaysOnlyThoseBehindIt(t *testing.T) {
	withStore(t, 1, func(t *testing.T, s *fakeStore) {
		s.stallNext.Store(true)
		began := time.Now()
		_, err := newBulk(s, func(r *records.Record) error {
			if took := time.Since(began); (r.SeqNum < 20) != (took <= 2*latency) {
				return fmt.Errorf("record %d comes after %v", r.SeqNum, took)
			}
			return nil
		}).replay(t.Context())
		if err != nil {
			t.Error(err)
		}
	})
}

// What a slow reader holds may have to be fetched again, so it holds little.
func TestASlowReaderFetchesLittleAhead(t *testing.T) {
	withStore(t, 1, func(t *testing.T, s *fakeStore) {
		gone := errors.New("the client has left")
		_, err := newBulk(s, func(r *records.Record) error {
			if r.SeqNum == 40 {
				return gone
			} else if r.SeqNum >= 8 { // The buffers of its connection are full.
				time.Sleep(time.Second)
			}
			return nil
		}).replay(t.Context())
		if ahead := s.gets.Load() - 40; !errors.Is(err, gone) || ahead > 32 {
			t.Errorf("%d MiB were fetched ahead: %v", ahead/2, err)
		}
	})
}

func TestAFastReaderYieldsMemoryToOthers(t *testing.T) {
	withStore(t, 1, func(t *testing.T, s *fakeStore) {
		var waited time.Duration
		var other sync.WaitGroup
		other.Go(func() {
			time.Sleep(5 * latency / 2)
			began := time.Now()
			loan, err := s.Memory.Borrow(t.Context(), 48<<20, 0)
			if waited = time.Since(began); err == nil {
				loan.Return()
			}
		})
		_, err := newBulk(s, func(*records.Record) error { return nil }).replay(t.Context())
		if other.Wait(); err != nil || waited == 0 || waited > latency {
			t.Errorf("another has waited %v for most of the memory: %v", waited, err)
		}
	})
}
