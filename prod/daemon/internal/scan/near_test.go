package scan

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/prod/exec"
)

// walker counts the rows that etcd would walk.
type walker struct {
	exec.Database
	keys                      []string
	requests, walked, longest int
}

func (w *walker) Rows(_ context.Context, _ int64, from, end string, limit int) (page core.Reply, _ error) {
	first, _ := slices.BinarySearch(w.keys, from)
	last, _ := slices.BinarySearch(w.keys, end)
	w.requests, w.walked, w.longest = w.requests+1, w.walked+last-first, max(w.longest, last-first)
	for _, key := range w.keys[first:min(last, first+limit)] {
		page.Rows = append(page.Rows, core.Row{Version: core.Version{Key: key}})
	}
	page.More = last-first > limit
	return page, nil
}

func TestNearReadsEveryRowAndWalksFew(t *testing.T) {
	const limit = 128
	all := []string{"cluster", "name/\xff\xff", "stamp"}
	for id := range uint64(20_000) {
		all = append(all, keys.Stream(id), keys.Writer(id), keys.Name("basin", fmt.Sprint("s", id)), keys.Ref(id%50, id))
	}
	slices.Sort(all)
	var near Near
	for rev, longest := range []int{20_001, 2 * landmarkPages * limit} {
		w := &walker{keys: all}
		near.Meta = w
		var read []string
		for from, more := "\x00", true; more; {
			page, err := near.ScanAt(t.Context(), int64(rev+1), from, "\xff", limit)
			if err != nil {
				t.Fatal(err)
			}
			for _, row := range page.Rows {
				read, from = append(read, row.Key), row.Key+"\x00"
			}
			from, more = max(from, page.Val), page.More
		}
		if !slices.Equal(read, all) || w.walked > 20*len(all) || w.requests > 8*len(all)/limit || w.longest > longest {
			t.Errorf("scan %d read %d of %d rows in %d requests, which walked %d, and %d at once", rev, len(read), len(all), w.requests, w.walked, w.longest)
		}
	}
}
