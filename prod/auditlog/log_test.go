package auditlog

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/meta/leases"
)

// Slots that follow each other are one range, whatever the order and the number of stores in
// which they were deleted.
func TestDeletionsAreJoined(t *testing.T) {
	var deleted []deletedKey
	for _, slot := range []uint64{4, 2, 3, 3, 9, 2, 4, 9} {
		deleted = append(deleted, deletedKey{keys.TrimCheck, keys.Slot("s", 1, slot)})
	}
	deleted = append(deleted, deletedKey{keys.Reap, "data/b/x"})
	got := newDeletions(5, deleted, [keys.Queues]int64{keys.Reap: 7}, []format.Stream{
		{Bucket: "b", Name: "n"}, {Bucket: "b", Name: "young", Birth: 1, DeleteOnEmpty: 3, DeletedAt: 3}, {Bucket: "b", Name: "old", Birth: 1, DeleteOnEmpty: 3, DeletedAt: 4},
	})
	want := []Deletions{
		{At: 5, Duty: "teardown", Streams: []string{"b/n", "b/young", "b/old"}, ByClient: []string{"b/n", "b/young"}, DeletedAt: []core.Ms{0, 3, 4}},
		{At: 5, Duty: "reap", Objects: 8, Keys: []KeyRange{{First: "data/b/x"}}},
		{At: 5, Duty: "trimcheck", Objects: 8, Keys: []KeyRange{{keys.Slot("s", 1, 2), keys.Slot("s", 1, 4)}, {First: keys.Slot("s", 1, 9)}}},
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if r := want[2].Keys[0]; !r.Has(keys.Slot("s", 1, 3)) || r.Has(keys.Slot("s", 1, 5)) || r.Has(keys.Slot("t", 1, 3)) {
		t.Errorf("%+v has the wrong keys", r)
	}
}

// However much is deleted, a diary has its bound of rows, and the newest entries are in it. An
// auditor that starts again goes on after the last page.
func TestADiaryIsBounded(t *testing.T) {
	tier.Long(t)
	n := memstores.NewReliableTable()
	begin := func() *Log {
		return &Log{auditor: "a", meta: n, now: func() core.Ms { return core.Ms(time.Now().UnixMilli()) }, log: slog.New(slog.DiscardHandler)}
	}
	d := begin()
	last := ""
	for i := range 150 { // each is a page and a little more
		if i == 100 {
			d = begin()
		}
		for k := range 300 {
			last = fmt.Sprintf("data/b/%d/%d-%s", i, k, strings.Repeat("x", 500))
			d.Answered(core.Effect{Path: core.Path{}.Then(core.Branch(keys.Reap)), Op: core.Delete(core.Obj{Key: last})}, core.Reply{})
		}
		d.write(t.Context())
	}
	rows := n.Apply(core.Scan("a", "z", 1000)).Rows
	if len(rows) != keys.DiaryPages {
		t.Errorf("%d rows", len(rows))
	}
	bytes, found := 0, false
	for _, row := range rows {
		key, val := row.Key, row.Val
		bytes += len(val)
		if _, page, _ := keys.ParseDiary(key); page == 0 {
			continue
		}
		entries, err := leases.DecodePage[[]Deletions](val)
		if err != nil {
			t.Fatal(err)
		}
		for i := range entries {
			found = found || slices.ContainsFunc(entries[i].Keys, func(r KeyRange) bool { return r.First == last })
		}
	}
	if !found || bytes > keys.DiaryPages*2*pageBytes {
		t.Errorf("%d bytes; the last deletion is there: %v", bytes, found)
	}
}

// A server with its own metastore decides at each start how long the pages are to stay.
func TestPagesOutlastRestartsForTwoDays(t *testing.T) {
	n, now := memstores.NewReliableTable(), core.Ms(0)
	d := &Log{auditor: "serve", meta: n, now: func() core.Ms { return now }, log: slog.New(slog.DiscardHandler)}
	for _, now = range []core.Ms{hour - 1000, hour} {
		d.changed, d.deleted = true, []deletedKey{{keys.Reap, "data/b/x"}}
		d.write(t.Context())
	}
	rows := n.Apply(core.Scan("a", "z", 1000)).Rows
	if len(rows) != 2 {
		t.Fatalf("there are %d pages, want the first and one of deletions", len(rows))
	}
	for _, row := range rows {
		key, val := row.Key, row.Val
		for start, want := range map[core.Ms]core.Ms{0: 2 * day, hour: 2 * day, hour + day: day, hour + 2*day: 0, 9 * day: 0} {
			if left := leases.Left(core.Row{Version: core.Version{Key: key}, Val: val}, leases.AuditLogLife, start); left != want {
				t.Errorf("a start at %d keeps %s for %d ms, want %d", start, key, left, want)
			}
		}
	}
	report := core.Row{Version: core.Version{Key: keys.Diary("usage.serve", 1)}, Val: `[{"at_ms":1}]`}
	if left := leases.Left(report, day, hour); left != 0 {
		t.Errorf("a start keeps a report of usage for %d ms", left)
	}
}
