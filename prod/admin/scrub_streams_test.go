package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/backlog"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/cluster"
	"nova/prod/meta"
	"nova/prod/mirror"
	"nova/prod/store"
)

// slottedCluster is a read-only metastore and store. Each record has a ref, and shares its slot with
// those of neighbouring streams.
type slottedCluster struct {
	meta.Unmeasured
	rows, slots  map[string]string
	sorted       []string // keys of rows
	getTakes     time.Duration
	takesNoProbe atomic.Bool // so the store is not admitted

	mu                 sync.Mutex
	reads              map[string]int // by first key, of rows and of slots
	reading, mostReads int            // of rows, at the same time
}

func slottedName(id int) string { return fmt.Sprintf("%05d", id) }

func newSlottedCluster(streams, records, perSlot int) *slottedCluster {
	c := &slottedCluster{
		rows: map[string]string{}, slots: map[string]string{}, reads: map[string]int{},
		getTakes: 26 * time.Millisecond,
	}
	for id := 1; id <= streams; id++ {
		c.rows[keys.Name("b", slottedName(id))] = format.Name{ID: uint64(id)}.Encode()
		c.rows[keys.Stream(uint64(id))] = format.Stream{Bucket: "b", Name: slottedName(id)}.Encode()
	}
	for record := range uint64(records) {
		for first := 1; first <= streams; first += perSlot {
			c.addSlot(first, perSlot, record)
		}
	}
	c.sorted = slices.Sorted(maps.Keys(c.rows))
	return c
}

func (c *slottedCluster) addSlot(firstStream, streams int, record uint64) {
	chunks := make([]format.Chunk, streams)
	for i := range chunks {
		chunks[i] = format.Chunk{
			Stream: uint64(firstStream + i), First: record, Count: 1,
			Off: int64(i), Len: 1, CRC: format.CRC([]byte("x")),
		}
	}
	slot := uint64(len(c.slots))
	tail, footer := format.EncodeTail(format.SlotObject, int64(streams), chunks)
	c.slots[keys.Slot("s", 1, slot)] = strings.Repeat("x", streams) + tail
	for _, chunk := range chunks {
		c.rows[keys.Ref(chunk.Stream, record)] = format.Ref{
			Kind: format.SpanRow, First: record, End: record + 1, Star: "s", Epoch: 1,
			Stores: []core.Store{vastStore}, Spans: []format.Span{{Slot: slot, Footer: footer, Chunk: chunk}},
		}.Encode()
	}
}

// open opens the store as a directory that holds the slots.
func (c *slottedCluster) open(t *testing.T) *cluster.Cluster {
	identity := format.Cluster{ID: store.NewID(), Name: "test"}
	var objects sync.Mutex
	bucket := &memstores.Directory{Name: string(vastStore), Objects: map[string]string{}}
	bucket.Call = func(_ context.Context, name string, effect func() core.Reply) (core.Reply, error) {
		_, key, _ := strings.Cut(name, identity.ID+"/")
		if strings.HasPrefix(key, store.ProbePrefix) && c.takesNoProbe.Load() {
			return core.Reply{Outcome: core.Unknown}, memstores.ErrLost
		}
		if !strings.HasPrefix(key, keys.OwnPrefix) {
			c.mu.Lock()
			c.reads[key]++
			c.mu.Unlock()
			time.Sleep(c.getTakes)
		}
		objects.Lock()
		defer objects.Unlock()
		return effect(), nil
	}
	for key, content := range c.slots {
		bucket.Objects[identity.ID+"/"+key] = content
	}
	config := cluster.Config{Dials: core.SpecDials(), Log: slog.New(slog.DiscardHandler), S3: store.Config{Backend: bucket}, Unprobed: !c.takesNoProbe.Load()}
	config.Buckets[core.Standard] = []string{bucket.Name}
	home, err := mirror.Connect(config.S3, vastStore)
	if err == nil {
		defer home.Endpoint().Close()
		err = home.WriteCluster(t.Context(), identity, format.Newest())
	}
	if err != nil {
		t.Fatal(err)
	}
	b, err := cluster.OpenBuckets(t.Context(), config, identity)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b.WithRows(c)
}

func (c *slottedCluster) scrub(t *testing.T, o ScrubOptions, state *Scrubbed) error {
	o.Basin = "b"
	return Scrub(t.Context(), c.open(t), o, state)
}

func (c *slottedCluster) between(from, end string) []string {
	i, _ := slices.BinarySearch(c.sorted, from)
	n, _ := slices.BinarySearch(c.sorted[i:], end)
	return c.sorted[i : i+n]
}

func (c *slottedCluster) Count(_ context.Context, from, end string) (int64, error) {
	return int64(len(c.between(from, end))), nil
}

// Rows takes up to 4 ms, so that lookups overtake each other.
func (c *slottedCluster) Rows(_ context.Context, _ int64, from, end string, limit int) (core.Reply, error) {
	c.mu.Lock()
	c.reads[from]++
	c.reading++
	c.mostReads = max(c.mostReads, c.reading)
	c.mu.Unlock()
	time.Sleep(time.Duration(1+format.CRC([]byte(from))%4) * time.Millisecond)
	c.mu.Lock()
	c.reading--
	c.mu.Unlock()
	found := c.between(from, end)
	page := core.Reply{Rev: 1, More: len(found) > limit}
	for _, key := range found[:min(limit, len(found))] {
		page.Rows = append(page.Rows, core.Row{Version: core.Version{Key: key, Rev: 1}, Val: c.rows[key]})
	}
	return page, nil
}

func (c *slottedCluster) Session(core.Ms, *slog.Logger) (meta.Session, error) {
	return slottedSession{c: c}, nil
}

type slottedSession struct {
	meta.Session
	c *slottedCluster
}

func (slottedSession) Close(context.Context) error { return nil }

func (s slottedSession) Scan(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	return s.c.Rows(ctx, 0, from, end, limit)
}

func (s slottedSession) Get(_ context.Context, wanted []string) (replies []core.Reply, _ error) {
	for _, key := range wanted {
		reply := core.Reply{Outcome: core.Absent}
		if val, exists := s.c.rows[key]; exists {
			reply = core.Reply{Val: val, Rev: 1}
		}
		replies = append(replies, reply)
	}
	return replies, nil
}

func TestAScrubTakesManyStreamsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams, records = 2000, 2
		c, began := newSlottedCluster(streams, records, 20), time.Now()
		var found Scrubbed
		err := c.scrub(t, ScrubOptions{}, &found)
		if err != nil || !found.Intact() || found.Streams != streams || found.Bytes != streams*records {
			t.Fatalf("%+v, %v", found, err)
		}
		took := time.Since(began)
		t.Logf("%v of simulated time", took)
		if took > streams*time.Millisecond || c.mostReads > scrubWidth {
			t.Errorf("it takes %v, with %d reads of rows at once", took, c.mostReads)
		}
		for key := range c.slots {
			if c.reads[key] != 2 {
				t.Fatalf("%d GETs of %s, want one for its footer and one for its chunks", c.reads[key], key)
			}
		}
	})
}

func TestAScrubReportsInOrderWhereverItIsStopped(t *testing.T) {
	tier.Long(t)
	for _, shape := range []struct{ streams, records int }{{200, 3}, {4, scrubAhead + 100}} {
		synctest.Test(t, func(t *testing.T) {
			const perSlot, lostEvery = 2, 37
			c := newSlottedCluster(shape.streams, shape.records, perSlot)
			var want, got []string
			for i := range shape.streams {
				for record := range shape.records {
					if slot := (record*shape.streams + i) / perSlot; slot%lostEvery == 0 {
						delete(c.slots, keys.Slot("s", 1, uint64(slot)))
						want = append(want, fmt.Sprint(i+1, record))
					}
				}
			}
			stopped := errors.New("stopped")
			for _, stop := range []error{nil, stopped} {
				var found Scrubbed
				err := stopped
				for before := int64(-1); errors.Is(err, stopped) && found.Bytes > before; {
					before = found.Bytes
					err = c.scrub(t, ScrubOptions{Progress: func(*Scrubbed) error { return stop }}, &found)
				}
				got = nil
				for _, m := range found.Missing {
					got = append(got, fmt.Sprint(m.ID, m.First))
				}
				if !errors.Is(err, stop) || !slices.Equal(got, want) {
					t.Errorf("%+v: %v, and %q are missing, want %q", shape, err, got, want)
				}
				if int(found.Streams) != shape.streams || int(found.Bytes) != shape.streams*shape.records {
					t.Errorf("%+v, %v: %d streams, %d bytes", shape, stop, found.Streams, found.Bytes)
				}
			}
		})
	}
}

func TestAScrubLooksAheadNeitherFarNorLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlottedCluster(2, 2*scrubAhead, 2)
		c.getTakes = time.Second
		first, _ := keys.RefRange(2, 0)
		far, _ := keys.RefRange(2, scrubAhead)
		err := c.scrub(t, ScrubOptions{}, new(Scrubbed))
		if err != nil || c.reads[first] != 2 || c.reads[far] != 1 {
			t.Errorf("the first refs are read %d times, and later ones %d times: %v", c.reads[first], c.reads[far], err)
		}
	})
}

// A rewrite may move records while the scrub is still at earlier ones of the same stream.
func TestASlowScrubReadsAStreamsRefsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := 4 * scrubPage()
		c := newSlottedCluster(1, records, 1)
		c.getTakes = scrubFresh / 2
		last, _ := keys.RefRange(1, uint64(records-scrubPage()))
		var found Scrubbed
		err := c.scrub(t, ScrubOptions{}, &found)
		if err != nil || found.Bytes != int64(records) || c.reads[last] < 2 {
			t.Errorf("%d bytes, and the last refs are read %d times: %v", found.Bytes, c.reads[last], err)
		}
	})
}

func TestAScrubWithARateLooksUpOneStreamAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlottedCluster(40, 1, 20)
		var found Scrubbed
		err := c.scrub(t, ScrubOptions{BytesPerSecond: 1 << 20}, &found)
		if err != nil || found.Bytes != 40 || c.mostReads != 1 {
			t.Errorf("%d bytes, with %d reads of rows at once: %v", found.Bytes, c.mostReads, err)
		}
	})
}

func backloggedCluster(b backlog.Backlog) *slottedCluster {
	c := newSlottedCluster(0, 0, 1)
	b.Basin, b.Stores, b.Shards = "b", []core.Store{vastStore}, 1
	b.Rows(func(key, value string) { c.rows[key] = value })
	c.sorted = slices.Sorted(maps.Keys(c.rows))
	for slot := range b.Slots() {
		key, content := b.Slot(slot)
		c.slots[key] = content
	}
	for id := range b.Streams {
		key, content := b.Object(id + 1)
		c.slots[key] = content
	}
	return c
}

// A slot has appends of streams whose names are far apart. A run that resumes reads it again, but only once.
func TestAScrubSendsTwoGETsForEachSlotAndObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const streams = 60
		c := backloggedCluster(backlog.Backlog{Streams: streams, PerSlot: 10, Settled: 3, Batches: 12})
		stopped := errors.New("stopped")
		var found Scrubbed
		stopEarly := func(at *Scrubbed) error {
			if at.Streams > streams/4 {
				return stopped
			}
			return nil
		}
		read := map[string]bool{}
		for _, run := range []struct {
			progress func(*Scrubbed) error
			want     error
		}{{stopEarly, stopped}, {nil, nil}} {
			clear(c.reads)
			if err := c.scrub(t, ScrubOptions{Progress: run.progress}, &found); !errors.Is(err, run.want) {
				t.Fatal(err)
			}
			for key := range c.slots {
				if n := c.reads[key]; n == 2 {
					read[key] = true
				} else if n != 0 {
					t.Fatalf("%d GETs of %s, want one for its footer and one for its chunks", n, key)
				}
			}
		}
		if !found.Intact() || found.Streams != streams || len(read) != len(c.slots) {
			t.Errorf("%d of %d objects were read: %+v", len(read), len(c.slots), found)
		}
	})
}

// A store that was unavailable at the start may turn out to be an incomplete copy.
func TestAScrubBelievesAStoreOnlyOnceItIsAdmitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlottedCluster(1, 1, 1)
		clear(c.slots)
		c.takesNoProbe.Store(true)
		on := c.open(t)
		var before, after Scrubbed
		if err := Scrub(t.Context(), on, ScrubOptions{Basin: "b"}, &before); err != nil || len(before.Missing)+len(before.Copies) > 0 || before.Unchecked == 0 {
			t.Errorf("before the store is admitted: %+v, %v", before, err)
		}
		c.takesNoProbe.Store(false)
		time.Sleep(time.Minute)
		if err := Scrub(t.Context(), on, ScrubOptions{Basin: "b"}, &after); err != nil || len(after.Missing) != 1 {
			t.Errorf("once the store is admitted: %+v, %v", after, err)
		}
	})
}
