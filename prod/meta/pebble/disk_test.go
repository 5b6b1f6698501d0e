package pebble

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
)

func TestAHangingDiskFailsTheProbesUntilItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		db := openForTest(t, hook(vfs.NewMem(), func(op errorfs.Op) error {
			if isSync(op) && hangs.Swap(false) {
				time.Sleep(2 * hangsAfter)
			}
			return nil
		}))
		hangs.Store(true)
		go func() { _, _ = db.Txn(t.Context(), []core.Write{core.Put("k", "")}) }() // The last page shows its row.
		for _, c := range []struct {
			after time.Duration
			want  core.Outcome
			rows  int
		}{{hangsAfter, core.OK, 0}, {1, core.Unknown, 0}, {hangsAfter, core.OK, 1}} {
			time.Sleep(c.after)
			page, err := db.Rows(t.Context(), 0, "", "", 1)
			if page.Outcome != c.want || len(page.Rows) != c.rows || (err != nil && !strings.Contains(err.Error(), "check that disk")) {
				t.Errorf("%+v: the page is %+v, %v", c, page, err)
			}
		}
	})
}

func TestTheStoreWaitsForFileDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var until atomic.Pointer[time.Time]
		until.Store(new(time.Now()))
		var refused atomic.Int64
		db := openForTest(t, hook(vfs.NewMem(), func(op errorfs.Op) error {
			if (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpOpen) && time.Now().Before(*until.Load()) {
				refused.Add(1)
				return syscall.EMFILE
			}
			return nil
		}))
		for flush := range int64(3) { // A later one uses an old log again.
			mustCommit(t, db, core.Put("k", "value"))
			until.Store(new(time.Now().Add(shortOfFilesFor / 2)))
			check(t, db.pebble.Flush())
			if refused.Swap(0) == 0 {
				t.Errorf("flush %d has needed no descriptor", flush)
			}
		}
		if found, err := db.Get(t.Context(), []string{"k"}); err != nil || found[0].Val != "value" {
			t.Errorf("the row is %+v, %v", found, err)
		}
	})
}
