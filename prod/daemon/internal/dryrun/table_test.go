package dryrun

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"nova/core"
	"nova/prod/exec"
)

func newHost(t *testing.T) *Host {
	h := &Host{}
	h.Apply(&exec.Options{})
	t.Cleanup(h.Close)
	return h
}

func TestSpilledRowsReadAsThoseInMemory(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	plain, spilled := newHost(t), newHost(t)
	for step := range 4000 {
		key := func() string { return fmt.Sprintf("%03d", random.IntN(1000)) }
		read, deleted := key(), key()
		writes := []core.Write{core.Put(key(), "a"), core.Put(key(), "b"), core.Put(key(), "c"), core.Del(deleted)}
		if step%20 == 0 {
			writes = []core.Write{core.IfMissing(key()), core.DelRange(deleted, deleted[:2]+":")}
			if err := spilled.table.spill(); err != nil {
				t.Fatal(err)
			}
		}
		replies := func(h *Host) []core.Reply {
			txn, _ := h.Txn(t.Context(), writes)
			rows, _ := h.Get(t.Context(), []string{read})
			page, _ := h.Scan(t.Context(), read, read[:2]+":", 5)
			return append(rows, txn, page)
		}
		if got, want := replies(spilled), replies(plain); !reflect.DeepEqual(got, want) || spilled.Err() != nil {
			t.Fatalf("step %d: %+v, want %+v; %v", step, got, want, spilled.Err())
		}
	}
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
