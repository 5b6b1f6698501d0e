package usage

import (
	"context"
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/access/tenant"
)

// history is what has happened to each stream of a basin. Each ref has one record.
type history struct {
	basin                     string
	streams                   int
	trimmed, settled, waiting records
	migrated                  bool  // the writer record lacks the bytes of the settled records
	middle                    int64 // bytes that the waiting record in the middle has beyond the others

	firstID uint64
}

type records struct{ n, size int64 }

const footerBytes = 100

func (h *history) stored() int64 {
	return int64(h.streams) * (h.settled.n*h.settled.size + h.waiting.n*h.waiting.size + h.middle)
}

func (h *history) series() []series {
	id := func(i int) uint64 { return h.firstID + uint64(i) }
	refs := int(h.settled.n + h.waiting.n)
	writer := format.Writer{Star: "s", Epoch: 1, End: uint64(h.trimmed.n) + uint64(refs)}
	writer.AbsorbedBytes = h.trimmed.n*h.trimmed.size + h.waiting.n*h.waiting.size + h.middle
	if !h.migrated {
		writer.AbsorbedBytes += h.settled.n * h.settled.size
	}
	return []series{
		oneRow(keys.Basin(h.basin), ""),
		oneRow(keys.StreamCounter(id(h.streams-1)), format.EncodeNumber(id(h.streams-1))),
		{h.streams, func(i int) string { return keys.Name(h.basin, keys.Stream(id(i))) }, ""},
		{h.streams, func(i int) string { return keys.Stream(id(i)) }, format.Stream{Bucket: h.basin, Name: "s"}.Encode()},
		{h.streams * int(min(h.trimmed.n, 1)), func(i int) string { return keys.Trim(id(i)) }, format.EncodeNumber(uint64(h.trimmed.n))},
		{h.streams, func(i int) string { return keys.Writer(id(i)) }, writer.Encode()},
		{h.streams * refs, func(i int) string { return keys.Ref(id(i/refs), uint64(h.trimmed.n)+uint64(i%refs)) }, ""},
	}
}

func (h *history) ref(id, record uint64) format.Ref {
	ref := format.Ref{Kind: format.CatalogRow, First: record, End: record + 1}
	waited := int64(record) - h.trimmed.n - h.settled.n
	if waited < 0 {
		footer := format.FooterWindow{Off: h.settled.size, Len: footerBytes - format.TrailerSize}
		ref.Entries = []format.Entry{{First: record, LiveFrom: record, Count: 1, Footer: footer, Bytes: h.settled.size + footerBytes}}
		return ref
	}
	chunk := format.Chunk{Stream: id, First: record, Count: 1, Len: h.waiting.size}
	if waited == h.waiting.n/2 {
		chunk.Len += h.middle
	}
	ref.Kind, ref.Star, ref.Epoch, ref.Stores = format.SpanRow, "s", 1, []core.Store{"store"}
	ref.Spans = []format.Span{{Chunk: chunk, Footer: format.FooterWindow{Off: chunk.Len, Len: format.FooterSize(1)}}}
	return ref
}

// histories is a Reader that computes names and refs, and fails once it has delivered too many rows.
type histories struct {
	table
	all  []history
	rows atomic.Int64
}

const mostDelivered = 1_300_000

func newHistories(all ...history) *histories {
	meta, id := &histories{all: all}, uint64(1)
	for i := range all {
		all[i].firstID = id
		id += uint64(all[i].streams)
		meta.series = append(meta.series, all[i].series()...)
	}
	return meta
}

func (m *histories) deliver(r *core.Row) error {
	if m.rows.Add(1) > mostDelivered {
		return errors.New("too many rows are read")
	}
	id, record, notRef := keys.ParseRef(r.Key)
	for i := range m.all {
		h := &m.all[i]
		if notRef == nil && id-h.firstID < uint64(h.streams) {
			r.Val = h.ref(id, record).Encode()
		} else if notRef != nil && strings.HasPrefix(r.Key, keys.Name(h.basin, "")) {
			_, name, badKey := keys.ParseName(r.Key)
			named, badName := keys.ParseStream(name)
			r.Val = format.Name{ID: named}.Encode()
			return errors.Join(badKey, badName)
		}
	}
	return nil
}

func (m *histories) Rows(ctx context.Context, rev int64, from, end string, f func(core.Row) error) (int64, error) {
	return m.table.Rows(ctx, rev, from, end, func(r core.Row) error {
		if err := m.deliver(&r); err != nil {
			return err
		}
		return f(r)
	})
}

func (m *histories) FirstRows(ctx context.Context, from, end string, limit int) (core.Reply, error) {
	page, err := m.table.FirstRows(ctx, from, end, limit)
	for i := range page.Rows {
		err = errors.Join(err, m.deliver(&page.Rows[i]))
	}
	return page, err
}

// Each case follows streams that exhaust the waiting refs which a measurement reads in one pass.
func TestStoredBytesBesideABacklog(t *testing.T) {
	const mib = 1 << 20
	meta := newHistories(
		history{basin: "first", streams: 2, waiting: records{1_000_000, 100}},
		history{basin: "uneven", streams: 1, settled: records{3, 900}, waiting: records{1_000_000, 10}, middle: mib},
		history{basin: "migrated", streams: 3, settled: records{20, mib}, migrated: true},
		history{basin: "migrated-and-waiting", streams: 3, settled: records{20, mib}, waiting: records{70_000, 10}, migrated: true},
		history{basin: "grown", streams: 1, trimmed: records{1_000_000, 100}, settled: records{1000, mib}, waiting: records{9, 10}},
		history{basin: "shrunk", streams: 1, trimmed: records{1000, mib}, waiting: records{1_000_000, 100}},
	)
	stored, err := Measure(t.Context(), meta)
	if err != nil || !stored.Estimated {
		t.Errorf("estimated: %v, %v", stored.Estimated, err)
	}
	for _, h := range meta.all {
		if got, known := stored.Of(h.basin); !known || got != h.stored() {
			t.Errorf("basin %s has %d bytes, want %d; known: %v", h.basin, got, h.stored(), known)
		}
	}
	meta.rows.Store(0)
	var want int64
	for _, h := range meta.all {
		want += h.stored()
	}
	if got, err := MeasureTenant(t.Context(), meta, tenant.ID{BasinIsPrefix: true, StreamIsPrefix: true}); err != nil || got != want {
		t.Errorf("a tenant of all basins has %d bytes, want %d: %v", got, want, err)
	}
}

// A measurement is followed by a rest of a millisecond for each row that it has read.
func TestAMeasurementReadsABoundedNumberOfRows(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		streams          int
		settled, waiting int64
		estimated        bool
	}{
		"just few enough waiting rows": {1000, 100, measuredRefs/1000 - 1, false},
		"a backlog":                    {80_000, 1, 175, true},
		"few streams with many rows":   {200, 1, 17_000, true},
		"a sample of a larger backlog": {500_000, 1, 60, true},
	} {
		t.Run(name, func(t *testing.T) {
			old := records{5000, 300}
			meta := newHistories(
				history{basin: "quiet", streams: c.streams, trimmed: old, settled: records{c.settled, 50}, waiting: records{c.waiting, 10}},
				history{basin: "bulk", streams: 1, trimmed: old, waiting: records{200, 10}, middle: 1 << 30},
			)
			stored, err := Measure(t.Context(), meta)
			if rows := int(meta.rows.Load()); err != nil || stored.Estimated != c.estimated || stored.rows < rows-100 {
				t.Fatalf("%d rows are read, and %d counted; estimated: %v, %v", rows, stored.rows, stored.Estimated, err)
			}
			for _, h := range meta.all {
				if got, known := stored.Of(h.basin); !known || math.Abs(float64(got)/float64(h.stored())-1) > .02 {
					t.Errorf("basin %s has %d bytes, want %d; known: %v", h.basin, got, h.stored(), known)
				}
			}
			if c.streams > measuredStreams {
				return
			}
			if _, known := stored.Of("without streams"); !known {
				t.Error("the size of a basin without streams is unknown")
			}
			meta.rows.Store(0)
			if largest, err := stored.Largest.Named(t.Context(), meta); err != nil || largest[0].Name != "bulk/s" {
				t.Errorf("the largest streams are %v: %v", largest, err)
			}
			got, err := MeasureTenant(t.Context(), meta, tenant.ID{BasinIsPrefix: true, StreamIsPrefix: true})
			if want := meta.all[0].stored() + meta.all[1].stored(); err != nil || got != want {
				t.Errorf("a tenant has %d bytes, want %d: %v", got, want, err)
			}
		})
	}
}

func TestASmallBasinWithVeryManyRowsHasItsSize(t *testing.T) {
	tier.Long(t)
	meta := newHistories(
		history{basin: "busy", streams: 20, waiting: records{170_000, 10}},
		history{basin: "idle", streams: 2 * measuredStreams},
	)
	stored, err := Measure(t.Context(), meta)
	if got, known := stored.Of("busy"); err != nil || !known || got != meta.all[0].stored() {
		t.Errorf("the basin has %d bytes, want %d; known: %v, %v", got, meta.all[0].stored(), known, err)
	}
}
