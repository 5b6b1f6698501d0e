package plan

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
)

const day = core.Ms(24 * 60 * 60 * 1000)

// yearLoad is one stream without retention. Each rewrite finds between fewest and most appends.
type yearLoad struct {
	appendsADay  int
	recordBytes  int64
	fewest, most int
	// overtaken is how many rewrites of the new chain precede the last of the old one after the daily restart.
	overtaken int
	copies    float64 // budget: bytes written for each byte stored
	rowBytes  int     // budget: mean size of the stream's refs in the last month; 0: none
	// firstMonth is the budget of objects at any time in that month; 0: none.
	firstMonth int
}

// The planner alone ages a stream for a year. A directory rewrites after five minutes. A bucket does
// after a day, or sooner if the stream is spread over many slots or the metastore needs room.
func TestAYearOfRewrites(t *testing.T) {
	tier.Computing(t)
	const deviceRows = 80_000_000/50_000 - 900     // 50,000 streams in 80 MB, less a stream's other rows
	const deviceObjects = (600_000/50_000 - 3) / 2 // As many in 600,000 inodes: each object may have its own folder.
	for name, load := range map[string]yearLoad{
		"log on a directory":    {appendsADay: 1440, recordBytes: 1000, fewest: 5, most: 6, copies: 10},
		"log on a bucket":       {appendsADay: 1440, recordBytes: 1000, fewest: 400, most: 600, overtaken: 2, copies: 10},
		"device on a directory": {appendsADay: 48, recordBytes: 100, fewest: 1, most: 1, copies: 20, rowBytes: deviceRows, firstMonth: deviceObjects},
		"device on a bucket":    {appendsADay: 48, recordBytes: 100, fewest: 9, most: 12, overtaken: 3, copies: 10, rowBytes: deviceRows},
		"chats on a directory":  {appendsADay: 100, recordBytes: 200, fewest: 8, most: 12, copies: 10},
		"chats on a bucket":     {appendsADay: 100, recordBytes: 200, fewest: 80, most: 120, copies: 10},
	} {
		t.Run(name, load.run)
	}
}

func (load yearLoad) run(t *testing.T) {
	const days, month, framing = 365, 30, 9
	s := agedStream{t: t, dials: core.SpecDials()}
	random := rand.New(rand.NewPCG(1, 1))
	var copies float64
	var objects, rowBytes int
	for today := 1; today <= days; today++ {
		var rows []RefRow
		for int(s.next) < today*load.appendsADay {
			rows = append(rows, s.spanRow(load.fewest+random.IntN(load.most-load.fewest+1), load.recordBytes+framing))
		}
		if n := min(1+load.overtaken, len(rows)); n > 1 {
			rows = slices.Concat(rows[1:n], rows[:1], rows[n:])
		}
		for _, row := range rows {
			s.rewrite(row)
			if n := s.entries(); load.firstMonth > 0 && today <= month && n > load.firstMonth {
				t.Fatalf("day %d: %d objects, want at most %d", today, n, load.firstMonth)
			}
		}
		objects, copies = s.entries(), float64(s.written)/float64(s.stored())
		if most := 16 + int(s.next)/8192; copies > load.copies || objects > most {
			t.Fatalf("day %d: %.1f copies of a byte and %d objects, want at most %v and %d", today, copies, objects, load.copies, most)
		}
		for i := 0; i < len(s.catalog) && today > days-month; i++ {
			rowBytes += len(s.catalog[i].Key) + len(s.catalog[i].Encode())
		}
	}
	t.Logf("%.1f copies of a byte, %d objects, %d bytes of refs", copies, objects, rowBytes/month)
	if load.rowBytes > 0 && rowBytes/month > load.rowBytes {
		t.Errorf("want at most %d bytes of refs", load.rowBytes)
	}
}

// agedStream has the catalog rows of a stream. Of its objects it knows only the sizes.
type agedStream struct {
	t       *testing.T
	dials   core.Dials
	catalog []RefRow // ascending
	next    uint64
	written int64
}

// spanRow returns the row of the next appends, each of one record.
func (s *agedStream) spanRow(appends int, bytes int64) RefRow {
	row := format.Ref{Kind: format.SpanRow, First: s.next, Star: "star", Epoch: 1}
	for range appends {
		row.Spans = append(row.Spans, format.Span{Chunk: format.Chunk{Stream: id, First: s.next, Count: 1, Len: bytes}})
		s.next++
	}
	row.End = s.next
	return RefRow{Version: core.Version{Key: keys.Ref(id, row.End-1), Rev: 1}, Ref: row}
}

// rewrite plans the output for a span row, and commits it.
func (s *agedStream) rewrite(row RefRow) {
	const now, metastoreRev = 60 * 365 * 24 * 60 * 60 * 1000, 1 << 30 // Both have their real length in a row.
	c := Candidates{Bucket: "b", ID: id, Rows: []RefRow{row}}
	for _, before := range s.catalog {
		if before.End <= row.First {
			c.Pass(before)
		}
	}
	o := choose(s.t, &s.dials, c).Output
	all := format.Chunk{Stream: id, First: o.Key.First, Count: uint32(row.End - o.Key.First), Len: o.Bytes()}
	all.Oldest, all.Newest, all.FirstTimestamp, all.LastTimestamp = now, now+day, now, uint64(now+day)
	for _, source := range o.Sources[:o.Replaces()] {
		all.Len += source.Footer.Off
	}
	window := format.FooterWindow{Off: all.Len, Len: format.FooterSize(int(all.Count))}
	object := DurableObject{
		Key: o.Key.WithIncarnation(keys.Incarnation{CreatedRev: metastoreRev}), Rows: 1, LiveFrom: all.First,
		Footer: format.EncodeFooter([]format.Chunk{all}), Window: window, Size: window.Off + window.Len + format.TrailerSize,
	}
	s.written += object.Size
	for _, w := range CommitWrites(&s.dials, &o, &object, core.Version{}, core.Version{}, now) {
		s.apply(w)
	}
}

func (s *agedStream) apply(w core.Write) {
	switch key := w.Version.Key; {
	case w.Verb == core.VDelRange:
		s.catalog = slices.DeleteFunc(s.catalog, func(r RefRow) bool { return key <= r.Key && r.Key < w.Val })
	case w.Verb == core.VPut && strings.HasPrefix(key, "ref/"):
		row, err := DecodeRefRow(core.Row{Version: core.Version{Key: key, Rev: 1}, Val: w.Val})
		if err != nil {
			s.t.Fatal(err)
		}
		s.catalog = append(s.catalog, row)
		slices.SortFunc(s.catalog, func(a, b RefRow) int { return strings.Compare(a.Key, b.Key) })
	}
}

func (s *agedStream) entries() (n int) {
	for i := range s.catalog {
		n += len(s.catalog[i].Entries)
	}
	return n
}

// stored returns the bytes of the objects. They must hold each record once.
func (s *agedStream) stored() (bytes int64) {
	var end uint64
	for _, row := range s.catalog {
		for _, e := range row.Entries {
			if e.First != end {
				s.t.Fatalf("an object begins at record %d, and the one before it ends at %d", e.First, end)
			}
			bytes, end = bytes+e.Bytes, e.End()
		}
	}
	if end != s.next {
		s.t.Fatalf("the objects hold %d of %d records", end, s.next)
	}
	return bytes
}
