package dryrun

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/internal/sizes"
)

func newHost(t *testing.T) *Host {
	h := &Host{}
	h.Begin(func() core.Ms { return 0 })
	t.Cleanup(h.Close)
	return h
}

// Rows read as those of a map, wherever they are kept. Once the file has failed, no answer is definite.
func TestSeedsOfTemporaryRows(t *testing.T) {
	defer sizes.Shrink()()
	key := rapid.StringMatching("[a-h][a-h]")
	rapid.Check(t, func(t *rapid.T) {
		h, model := &Host{}, map[string]core.Row{}
		h.Begin(func() core.Ms { return 0 })
		defer h.Close()
		breaks := rapid.IntRange(0, 60).Draw(t, "the file breaks at step")
		for step := range 30 {
			if step == breaks {
				h.Close()
			}
			from, compared := key.Draw(t, "from"), key.Draw(t, "compared")
			end, stale := from[:1]+"z", rapid.Bool().Draw(t, "compares with absence")
			writes := []core.Write{core.If(core.Version{Key: compared, Rev: model[compared].Rev})}
			if stale {
				writes[0] = core.IfMissing(compared)
			}
			deletion := rapid.SampledFrom([]core.Write{core.Del(from), core.DelRange(from, end)}).Draw(t, "deletion")
			writes = append(writes, deletion)
			for _, k := range rapid.SliceOfN(key, 0, 12).Draw(t, "puts") {
				writes = append(writes, core.Put(k, fmt.Sprint(step)))
			}
			txn, failed := h.Txn(t.Context(), writes)
			if failed == nil && (txn.Outcome == core.Conflict) != (stale && model[compared].Rev != 0) {
				t.Fatalf("%v ends with %v", writes, txn.Outcome)
			}
			if txn.Outcome == core.OK {
				maps.DeleteFunc(model, func(k string, _ core.Row) bool { return k == from || from < k && k < deletion.Val })
				for _, w := range writes[2:] {
					model[w.Version.Key] = core.Row{Version: core.Version{Key: w.Version.Key, Rev: txn.Rev}, Val: w.Val}
				}
			}
			var want []core.Row
			for _, k := range slices.Sorted(maps.Keys(model)) {
				if compared <= k && k < compared[:1]+"z" {
					want = append(want, model[k])
				}
			}
			page, err := h.Scan(t.Context(), compared, compared[:1]+"z", 3)
			if err != nil && step >= breaks && page.Outcome == core.Unknown {
				return
			}
			if failed != nil || err != nil || !slices.Equal(page.Rows, want[:min(len(want), 3)]) || page.More != (len(want) > 3) {
				t.Fatalf("%+v, %v after %v; want %v", page, err, failed, want)
			}
			if rows, err := h.Get(t.Context(), []string{from}); err == nil && (rows[0].Rev != model[from].Rev || rows[0].Val != model[from].Val) {
				t.Fatalf("%+v, want %v", rows[0], model[from])
			}
		}
	})
}

func TestManyRowsNeedATemporaryFile(t *testing.T) {
	many := make([]core.Write, rowsInMemory)
	for i := range many {
		many[i] = core.Put(fmt.Sprint(i), "")
	}
	h := newHost(t)
	if _, err := h.Txn(t.Context(), many); err != nil || h.table.rows.Len() > 0 {
		t.Errorf("%d rows are in memory: %v", h.table.rows.Len(), err)
	}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	h = newHost(t)
	if r, _ := h.Txn(t.Context(), many); r.Outcome != core.Unknown || !strings.Contains(fmt.Sprint(h.Err()), "TMPDIR") {
		t.Errorf("without a directory: %s, %v", r.Outcome, h.Err())
	}
}

// loaded returns a host with rows in many blocks. They are written nearly in order, as those of a backup are.
func loaded(t *testing.T, rows int) *Host {
	const perTxn = 20 // which fill the memory, while the limits are small
	h := newHost(t)
	for first := 0; first < rows; first += perTxn {
		var writes []core.Write
		for i := range perTxn {
			writes = append(writes, core.Put(numbered(first+i+i%2*perTxn), "value"))
		}
		if _, err := h.Txn(t.Context(), writes); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func numbered(i int) string { return fmt.Sprintf("%06d", i) }

func TestAReadLooksAtFewBlocks(t *testing.T) {
	defer sizes.Shrink()()
	h := loaded(t, 4000)
	if runs := len(h.table.runs); runs > 3 || len(h.table.runs[0]) < 200 {
		t.Errorf("a read searches %d runs, of which the first has %d blocks", runs, len(h.table.runs[0]))
	}
}

func TestReadsLeaveFewRowsInMemory(t *testing.T) {
	defer sizes.Shrink()()
	const rows, most = 4000, 40
	h := loaded(t, rows)
	size := h.table.size
	page, err := h.Scan(t.Context(), "", "z", 3)
	if err != nil || len(page.Rows) != 3 || !page.More || h.table.rows.Len() > most || h.table.size != size {
		t.Errorf("%d rows are in memory after a page, and the file has grown by %d: %+v, %v", h.table.rows.Len(), h.table.size-size, page, err)
	}
	want, _ := h.Count(t.Context(), "", "z")
	var found int64
	for i := range 2 * rows {
		if h.table.rows.Len() > most {
			t.Fatalf("%d rows are in memory after %d reads", h.table.rows.Len(), i)
		}
		if replies, _ := h.Get(t.Context(), []string{numbered(i)}); replies[0].Outcome == core.OK {
			found++
		}
	}
	if found != want || found < rows/2 {
		t.Errorf("%d rows are found, and %d are counted", found, want)
	}
}

func TestReadsDoNotMakeTheFileGrow(t *testing.T) {
	defer sizes.Shrink()()
	const rows = 4000
	h := loaded(t, rows)
	size := h.table.size
	for range 5 {
		if _, err := h.Count(t.Context(), "", "z"); err != nil {
			t.Fatal(err)
		}
	}
	if h.table.size > size*5/4 {
		t.Errorf("the file has grown from %d to %d bytes", size, h.table.size)
	}
}
