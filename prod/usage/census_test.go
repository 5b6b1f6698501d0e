package usage

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// series is n rows with ascending keys, which are made when they are read.
type series struct {
	n   int
	key func(i int) string
	val string
}

func oneRow(key, val string) series { return series{1, func(int) string { return key }, val} }

func (s series) search(key string) int {
	return sort.Search(s.n, func(i int) bool { return s.key(i) >= key })
}

// table is a Reader that counts the rows which it visits.
type table struct {
	series  []series
	mu      sync.Mutex
	visited int64
}

func (t *table) Count(_ context.Context, from, end string) (n int64, _ error) {
	for _, s := range t.series {
		n += int64(s.search(end) - s.search(from))
	}
	t.visited += n
	return n, nil
}

func (t *table) Rows(_ context.Context, _ int64, from, end string, f func(core.Row) error) (int64, error) {
	for _, s := range t.series {
		first, last := s.search(from), s.search(end)
		t.mu.Lock()
		t.visited += int64(last - first)
		t.mu.Unlock()
		for i := first; i < last; i++ {
			if err := f(core.Row{Version: core.Version{Key: s.key(i)}, Val: s.val}); err != nil {
				return 0, err
			}
		}
	}
	return 1, nil
}

func (t *table) FirstRows(ctx context.Context, from, end string, limit int) (page core.Reply, _ error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.series {
		for i, last := s.search(from), s.search(end); i < last; i++ {
			if len(page.Rows) == limit {
				page.More = true
				return page, ctx.Err()
			}
			t.visited++
			page.Rows = append(page.Rows, core.Row{Version: core.Version{Key: s.key(i)}, Val: s.val})
		}
	}
	return page, ctx.Err()
}

const streamBytes = 1000

// basinOf is a basin with n streams, whose ids are a stride apart.
func basinOf(name string, n, first, stride int) []series {
	id := func(i int) uint64 { return uint64(first + i*stride) }
	entry := format.Entry{Count: 1, Bytes: streamBytes + 100, Footer: format.FooterWindow{Off: streamBytes, Len: 100}}
	ref := format.Ref{Kind: format.CatalogRow, End: 1, Entries: []format.Entry{entry}}
	return []series{
		oneRow(keys.Basin(name), ""),
		oneRow(keys.StreamCounter(id(n-1)), format.EncodeNumber(id(n-1))),
		{n, func(i int) string { return keys.Name(name, keys.Stream(id(i))) }, format.Name{ID: id(0)}.Encode()},
		{n, func(i int) string { return keys.Stream(id(i)) }, format.Stream{Bucket: name, MaxAge: 1}.Encode()},
		{n, func(i int) string { return keys.Writer(id(i)) }, ""},
		{n, func(i int) string { return keys.DueRetention(0, 1, id(i)) }, ""},
		{n, func(i int) string { return firstRef(id(i)) }, ref.Encode()},
		{n, func(i int) string { return keys.Source{Stream: id(i), First: 7, Object: "replaced"}.Key() }, ""},
	}
}

func TestFiguresVisitABoundedNumberOfRows(t *testing.T) {
	for name, c := range map[string]struct {
		streams, first, stride int
		deletedSince           uint64
		tolerance              float64
	}{
		"few streams":             {5000, 10, 1, 0, 0},
		"few are left of many":    {5000, 300_000_000, 1, 0, 0},
		"few that are far apart":  {5000, 10, 10_007, 0, 0},
		"millions":                {5_000_000, 10, 1, 0, .02},
		"millions with gaps":      {5_000_000, 10, 37, 0, .05},
		"the oldest have expired": {5_000_000, 300_000_000, 1, 0, .1},
		"the newest were deleted": {5_000_000, 10, 1, 2_000_000, .1},
	} {
		t.Run(name, func(t *testing.T) {
			meta := &table{series: slices.Concat(basinOf("logs", 3, 1, 1), basinOf("runs", c.streams, c.first, c.stride))}
			last := uint64(c.first+c.streams*c.stride) + c.deletedSince
			meta.series = append(meta.series, oneRow(keys.StreamCounter(last), format.EncodeNumber(last)))
			check := func(what string, got float64, want int, estimated bool, err error) {
				t.Helper()
				if err != nil || math.Abs(got/float64(want)-1) > c.tolerance || estimated != (c.tolerance > 0) {
					t.Errorf("%s: %.0f, want %d; estimated: %v, %v", what, got, want, estimated, err)
				}
				if meta.visited > 100_000 {
					t.Errorf("%s: %d rows were visited", what, meta.visited)
				}
				meta.visited = 0
			}
			rows, err := countKinds(t.Context(), meta)
			all := c.streams + 3
			for kind, want := range map[string]int{Refs: all, "markers": all, "sources": all, "streams": 3*all + 2} {
				check(kind, rows.byKind[kind], want, rows.estimated, err)
			}
			n, estimated, err := StreamsIn(t.Context(), meta, "runs")
			check("streams of a basin", float64(n), c.streams, estimated, err)
			stored, err := Measure(t.Context(), meta)
			check("stored bytes", float64(stored.Bytes["runs"]), c.streams*streamBytes, stored.Estimated, err)
			if small, known := stored.Of("logs"); !known || small != 3*streamBytes {
				t.Errorf("the small basin has %d bytes; known: %v", small, known)
			}
			if _, known := stored.Of("unseen"); known == stored.Estimated {
				t.Errorf("a basin of which no stream was read is known: %v", known)
			}
		})
	}
}

func TestSmallBasinsAreMeasuredInTurn(t *testing.T) {
	tier.Long(t)
	name := func(i int) string { return fmt.Sprintf("empty-%06d", i) }
	empty := series{smallBasinReads + 10, func(i int) string { return keys.Basin(name(i)) }, ""}
	meta := &table{series: append(basinOf("busy", 2*measuredStreams, 1, 1), empty)}
	measure := Measurer(meta)
	for round := range 3 {
		stored, err := measure(t.Context())
		for basin, turn := range map[string]int{name(0): 0, name(empty.n - 1): 1} {
			_, known := stored.Of(basin)
			_, fresh := stored.Bytes[basin]
			if err != nil || known != (round >= turn) || fresh != (round%2 == turn) {
				t.Errorf("round %d, %s: known %v, measured now %v, %v", round, basin, known, fresh, err)
			}
		}
	}
}
