package usage

import (
	"context"
	"math"
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

// delivered counts the rows that its caller takes.
type delivered struct {
	Reader
	rows int
}

func (d *delivered) Rows(ctx context.Context, rev int64, from, end string, f func(core.Row) error) (int64, error) {
	return d.Reader.Rows(ctx, rev, from, end, func(r core.Row) error {
		d.rows++
		return f(r)
	})
}

// busyStreams is n streams of a basin. Each ref names an object of 100 records, with a footer of 1,000 bytes.
// As many records again are trimmed.
func busyStreams(basin string, first, n, refs int, recordBytes int64) (rows []series, stored int64) {
	const records, footer = 100, 1000
	id := func(i int) uint64 { return uint64(first + i) }
	entry := format.Entry{Count: records, Footer: format.FooterWindow{Off: records * recordBytes, Len: footer - format.TrailerSize}}
	entry.Bytes = entry.Footer.Off + footer
	live := uint64(refs * records)
	return []series{
		oneRow(keys.Basin(basin), ""),
		oneRow(keys.StreamCounter(id(n-1)), format.EncodeNumber(id(n-1))),
		{n, func(i int) string { return keys.Name(basin, keys.Stream(id(i))) }, format.Name{ID: id(0)}.Encode()},
		{n, func(i int) string { return keys.Stream(id(i)) }, format.Stream{Bucket: basin, Name: "s"}.Encode()},
		{n, func(i int) string { return keys.Trim(id(i)) }, format.EncodeNumber(live)},
		{n, func(i int) string { return keys.Writer(id(i)) }, format.Writer{Star: "s", Epoch: 1, End: 2 * live, AbsorbedBytes: int64(2*live) * recordBytes}.Encode()},
		{
			n * refs, func(i int) string { return keys.Ref(id(i/refs), uint64(i%refs)) },
			format.Ref{Kind: format.CatalogRow, End: records, Entries: []format.Entry{entry}}.Encode(),
		},
	}, int64(n*refs) * entry.Bytes
}

// A measurement is followed by a rest of a millisecond for each row that it has read.
func TestAMeasurementReadsABoundedNumberOfRows(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		streams, refs int
		estimated     bool
	}{
		"just few enough rows":         {1000, measuredRefs/1000 - 1, false},
		"a backlog":                    {80_000, 175, true},
		"few streams with many rows":   {200, 17_000, true},
		"a sample of a larger backlog": {500_000, 60, true},
	} {
		t.Run(name, func(t *testing.T) {
			quiet, quietBytes := busyStreams("quiet", 1, c.streams, c.refs, 10)
			bulk, bulkBytes := busyStreams("bulk", c.streams+1, 1, 100, 1<<20)
			meta := &delivered{Reader: &table{series: slices.Concat(quiet, bulk)}}
			stored, err := Measure(t.Context(), meta)
			if err != nil || stored.Estimated != c.estimated || meta.rows > 500_000 || stored.rows < meta.rows-100 {
				t.Fatalf("%d rows are read, and %d counted; estimated: %v, %v", meta.rows, stored.rows, stored.Estimated, err)
			}
			for basin, want := range map[string]int64{"quiet": quietBytes, "bulk": bulkBytes} {
				if got, known := stored.Of(basin); !known || math.Abs(float64(got)/float64(want)-1) > .02 {
					t.Errorf("basin %s has %d bytes, want %d; known: %v", basin, got, want, known)
				}
			}
			if c.streams > measuredStreams {
				return
			}
			if _, known := stored.Of("without streams"); !known {
				t.Error("the size of a basin without streams is unknown")
			}
			if largest, err := stored.Largest.Named(t.Context(), meta); err != nil || largest[0].Name != "bulk/s" {
				t.Errorf("the largest streams are %v: %v", largest, err)
			}
		})
	}
}

func TestASmallBasinWithVeryManyRowsIsLeftToTheSample(t *testing.T) {
	tier.Long(t)
	busy, _ := busyStreams("busy", 1, smallBasin, 17_000, 10)
	meta := &delivered{Reader: &table{series: slices.Concat(busy, basinOf("idle", 2*measuredStreams, smallBasin+1, 1))}}
	if _, err := Measure(t.Context(), meta); err != nil || meta.rows > 500_000 {
		t.Errorf("%d rows are read: %v", meta.rows, err)
	}
}
