package plan

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
)

const kib = int64(1) << 10

// tailOf returns candidates with a catalog row for each object, and a span row. Each has one chunk of three records.
func (l *lane) tailOf(objects []int64, added int64) (c Candidates, entries []*format.Entry) {
	c = l.choice(0, RefRow{})
	for _, size := range objects {
		row := l.catalogRow(size)
		row.Entries[0].Oldest = core.Ms(row.First)
		entries = append(entries, &row.Entries[0])
		c.Pass(row)
	}
	c.Rows = []RefRow{l.spanRow(1, added)}
	return c, entries
}

// Spec SR19.
func TestATailFillMergesBySize(t *testing.T) {
	const year = 365 * day
	d := core.SpecDials()
	for name, c := range map[string]struct {
		objects   []int64
		added     int64
		watermark uint64
		maxAge    core.Ms
		want      int
	}{
		"a small object":               {objects: []int64{3 * kib}, added: 1, want: 1},
		"a larger one":                 {objects: []int64{6 * kib}, added: kib},
		"a third of its size":          {objects: []int64{255 * kib}, added: 85 * kib, want: 1},
		"the same, with an age policy": {objects: []int64{255 * kib}, added: 85 * kib, maxAge: year},
		"a large one":                  {objects: []int64{256 * kib}, added: 255 * kib},
		"one of the same size":         {objects: []int64{256 * kib}, added: 256 * kib, want: 1},
		"doubling sizes":               {objects: []int64{9 * mib, 4 * mib, 2 * mib, mib}, added: mib, want: 3},
		"a small one before a large":   {objects: []int64{100 * kib, 900 * kib}, added: 850 * kib},
		"the same, once that doubles":  {objects: []int64{100 * kib, 900 * kib}, added: 900 * kib, want: 2},
		"many":                         {objects: slices.Repeat([]int64{5 * kib}, 40), added: 1, want: 16},
		"two size triggers":            {objects: []int64{18 * mib, 9 * mib}, added: 9 * mib, want: 1},
		"mostly trimmed":               {objects: []int64{2 * mib}, added: mib, watermark: 2, want: 1},
		"wholly trimmed":               {objects: []int64{1, 1, 1}, added: 1, watermark: 3, want: 2},
		"large, without an age policy": {objects: []int64{4 * mib, 2 * mib}, added: 2 * mib, want: 2},
		"large, with an age policy":    {objects: []int64{4 * mib, 2 * mib}, added: 2 * mib, maxAge: year, want: 1},
		"within a share of the policy": {objects: []int64{1, 1}, added: 1, maxAge: 20 * 7, want: 2},
		"beyond a share of the policy": {objects: []int64{1, 1}, added: 1, maxAge: 20 * 6, want: 1},
	} {
		candidates, _ := newLane(0).tailOf(c.objects, c.added)
		candidates.Watermark, candidates.MaxAge = c.watermark, c.maxAge
		if w := choose(t, &d, candidates); w.Output.Replaces() != c.want {
			t.Errorf("%s: %d objects are merged, want %d", name, w.Output.Replaces(), c.want)
		}
	}
}

func TestWhereAMergeStops(t *testing.T) {
	d := core.SpecDials()
	for name, change := range map[string]func(*Candidates, []*format.Entry){
		"lost records":      func(_ *Candidates, es []*format.Entry) { es[1].Lost = true },
		"a damaged object":  func(c *Candidates, es []*format.Entry) { c.MergeFrom = es[1].End() },
		"a newer watermark": func(_ *Candidates, es []*format.Entry) { es[2].LiveFrom++ },
	} {
		c, entries := newLane(0).tailOf([]int64{1, 1, 1, 1}, 1)
		change(&c, entries)
		if w := choose(t, &d, c); w.Output.Replaces() != 2 {
			t.Errorf("%s: %d objects are merged, want 2", name, w.Output.Replaces())
		}
	}
}

// Spec R30, R31.
func TestTheKeyOfAMerge(t *testing.T) {
	d, l := core.SpecDials(), newLane(0)
	c, entries := l.tailOf([]int64{1, 1, 1}, 1)
	w := choose(t, &d, c)
	layout, err := LayOut(&w.Output, "std", l.reads(&w.Output))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []Match{MatchShorter, MatchShorter, MatchCovers, MatchCovers} {
		footer, _ := standing(layout.Chunks[:i+1])
		if rows, match := layout.Compare(footer); match != want || rows != i/3 {
			t.Errorf("an object of %d chunks at the key: %s, %d rows", i+1, match, rows)
		}
	}
	entries[0].Revision, entries[1].Revision, entries[2].Epoch = 2, 5, 9
	if key := choose(t, &d, c).Output.Key; key.First != 0 || key.Epoch != 1 || key.Revision != 6 {
		t.Errorf("the key is %s", key.Key())
	}
}

// Spec R21.
func TestAMergeComparesEveryCatalogRow(t *testing.T) {
	d := core.SpecDials()
	c, _ := newLane(0).tailOf([]int64{1, 1, 1}, 1)
	w := choose(t, &d, c)
	object := DurableObject{Footer: w.Output.FooterOfSpans(3), Rows: 1}
	writes := CommitWrites(&d, &w.Output, &object, core.Version{}, core.Version{}, 0)
	for _, row := range append(c.earlier, c.Catalog) {
		if !slices.Contains(writes, core.If(row.Version)) {
			t.Errorf("%s is not compared", row.Key)
		}
	}
}
