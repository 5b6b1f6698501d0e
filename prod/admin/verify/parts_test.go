package verify

import (
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/sizes"
	"nova/internal/testkit/backlog"
	"nova/internal/testkit/tier"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The heap is measured while chunks are read, which is when a judge has all that it is given.
func TestMemoryIsBoundedByWhatIsJudgedTogether(t *testing.T) {
	tier.Long(t)
	const together, most = 128 << 10, 12 << 20
	for name, b := range map[string]backlog.Backlog{
		"many batches":           {Streams: 1000, PerSlot: 100, Batches: 60},
		"one large batch":        {Streams: 20_000, PerSlot: 100, Batches: 1},
		"slots that no row has":  {Streams: 100, PerSlot: 100, Batches: 1, Unabsorbed: 500},
		"objects of many chunks": {Streams: 200, PerSlot: 100, Settled: 800},
	} {
		b.Stores = []core.Store{"a"}
		s := storeBacklog(b)
		var mu sync.Mutex
		var opens, peak int64
		s.opens = func() {
			mu.Lock()
			defer mu.Unlock()
			if opens++; opens%100 == 1 {
				peak = max(peak, liveHeap())
			}
		}
		c := s.cluster(together)
		before := liveHeap()
		v, err := c.Verify(t.Context(), Options{})
		if want := int64(b.Streams*(b.Settled+b.Batches*backlog.SpansPerRow)) * 104; err != nil || !v.OK || v.Summed != want {
			t.Fatalf("%s: %+v, %v; want %d bytes read", name, v, err, want)
		}
		if peak-before > most {
			t.Errorf("%s: %d MiB are held", name, (peak-before)>>20)
		}
	}
}

func TestTheFooterOfABusySlotTakesOneRead(t *testing.T) {
	for appends, reads := range map[uint64]int64{200: 1, 250: 2} {
		s := storeBacklog(backlog.Backlog{Streams: appends, PerSlot: appends, Batches: 1, Stores: []core.Store{"a"}})
		v, err := s.cluster(0).Verify(t.Context(), Options{Quick: true})
		if want := reads * int64(s.Slots()); err != nil || !v.OK || s.tails.Load() != want {
			t.Errorf("slots of %d appends: %d reads, want %d; %+v, %v", appends, s.tails.Load(), want, v, err)
		}
	}
}

// However a cluster is divided, its verdict is that of one judge of the whole.
func TestSeedsOfParts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		if rapid.Bool().Draw(t, "small size limits") {
			defer sizes.Shrink()()
		}
		perSlot := rapid.Uint64Range(1, 3).Draw(t, "appends in a slot")
		s := storeBacklog(backlog.Backlog{
			Streams: perSlot * rapid.Uint64Range(1, 3).Draw(t, "slots for all streams"), PerSlot: perSlot,
			Settled: rapid.Uint64Range(0, 2).Draw(t, "settled appends"), Batches: rapid.Uint64Range(1, 4).Draw(t, "batches"),
			Unabsorbed: rapid.Uint64Range(0, 1).Draw(t, "unabsorbed batches"),
			Stores:     []core.Store{"a", "b"}[:rapid.IntRange(1, 2).Draw(t, "stores")],
		})
		changes := rapid.SliceOfN(rapid.SampledFrom(slices.Sorted(maps.Keys(changesOfClusters))), 0, 5).Draw(t, "changes")
		for _, name := range changes {
			changesOfClusters[name](t, s)
		}
		o := Options{Quick: rapid.Bool().Draw(t, "quick"), Again: time.Nanosecond}
		verdict := func(together int64) Verdict {
			v, err := s.cluster(together).Verify(t.Context(), o)
			if err != nil {
				t.Fatal(err)
			}
			v.Seconds = 0
			if slices.Contains(changes, "copy a span") { // Its bytes are read for each row.
				v.Summed = 0
			}
			return v
		}
		whole := verdict(1 << 40)
		if len(changes) == 0 && !whole.OK {
			t.Fatalf("an intact cluster violates %v", whole.Breaches)
		}
		together := rapid.SampledFrom([]int64{1, 500, 20_000, 50_000}).Draw(t, "judged together")
		if d := cmp.Diff(whole, verdict(together)); d != "" {
			t.Fatalf("the parts (+) differ from the whole (-):\n%s", d)
		}
	})
}

// drawKey returns a key with a prefix. If there is none, it returns one that no part has.
func drawKey(t *rapid.T, among map[string]string, prefix string) string {
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(among)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
	if len(all) == 0 {
		return "other"
	}
	return rapid.SampledFrom(all).Draw(t, "key")
}

func drawRow(t *rapid.T, s *stored) string {
	return drawKey(t, s.rows, rapid.SampledFrom([]string{"", "chain/", "due/", "ref/", "stream/", "trim/"}).Draw(t, "kind"))
}

func drawStore(t *rapid.T, s *stored) map[string]string {
	return s.objects[rapid.SampledFrom(s.Stores).Draw(t, "store")]
}

func drawStream(t *rapid.T, s *stored) uint64 {
	return rapid.Uint64Range(1, s.Streams).Draw(t, "stream")
}

// changeSpans changes a row, if the one that is drawn has spans.
func changeSpans(change func(s *stored, id uint64, ref *format.Ref)) func(*rapid.T, *stored) {
	return func(t *rapid.T, s *stored) {
		key := drawKey(t, s.rows, "ref/")
		if ref, err := format.DecodeRef(s.rows[key]); err == nil && ref.Kind == format.SpanRow {
			id, _, _ := keys.ParseRef(key)
			change(s, id, &ref)
			s.rows[key] = ref.Encode()
		}
	}
}

var changesOfClusters = map[string]func(*rapid.T, *stored){
	"delete a row": func(t *rapid.T, s *stored) { delete(s.rows, drawRow(t, s)) },
	"damage a row": func(t *rapid.T, s *stored) { s.rows[drawRow(t, s)] = "?" },
	"copy a row":   func(t *rapid.T, s *stored) { s.rows[drawKey(t, s.rows, "ref/")] = s.rows[drawKey(t, s.rows, "ref/")] },
	"move a span":  changeSpans(func(_ *stored, _ uint64, ref *format.Ref) { ref.Spans[len(ref.Spans)-1].Slot += 5 }),
	"move a row":   changeSpans(func(_ *stored, _ uint64, ref *format.Ref) { ref.Epoch++ }),
	"copy a span": changeSpans(func(s *stored, id uint64, ref *format.Ref) {
		first := *ref
		first.End, first.Spans = ref.Spans[0].Chunk.End(), slices.Clone(ref.Spans[:1])
		ref.Spans[0].Chunk.CRC++
		s.rows[keys.Ref(id, first.End-1)] = first.Encode()
	}),
	"trim a stream": func(t *rapid.T, s *stored) {
		s.rows[keys.Trim(drawStream(t, s))] = format.EncodeNumber(rapid.Uint64Range(0, 8).Draw(t, "watermark"))
	},
	"delete a stream": func(t *rapid.T, s *stored) {
		id := drawStream(t, s)
		s.rows[keys.Stream(id)] = format.Stream{Bucket: s.Basin, Name: s.Name(id), Deleted: true}.Encode()
	},
	"park a batch": func(t *rapid.T, s *stored) {
		key := drawKey(t, s.rows, "due/denorm/")
		s.rows[keys.Park(keys.Denorm, key)] = format.Parked{Reason: "test", Value: s.rows[key]}.Encode()
		delete(s.rows, key)
	},
	"trim the chain": func(t *rapid.T, s *stored) {
		slot := rapid.Uint64Range(0, s.Slots()).Draw(t, "trimmed")
		s.rows[keys.ChainTrim(backlog.Star, backlog.Epoch)] = format.ChainTrim{Trimmed: slot, Rewritten: slot}.Encode()
	},
	"delete an object": func(t *rapid.T, s *stored) {
		objects := drawStore(t, s)
		delete(objects, drawKey(t, objects, ""))
	},
	"damage an object": func(t *rapid.T, s *stored) {
		objects := drawStore(t, s)
		key := drawKey(t, objects, "")
		content := []byte(objects[key] + "?")
		content[rapid.IntRange(0, len(content)-1).Draw(t, "offset")]++
		objects[key] = string(content[:max(len(content)-1, 1)])
	},
	"add a slot": func(t *rapid.T, s *stored) {
		_, content := s.Slot(0)
		drawStore(t, s)[keys.Slot(backlog.Star, rapid.Uint64Range(1, 2).Draw(t, "epoch"), s.Slots()+3)] = content
	},
}
