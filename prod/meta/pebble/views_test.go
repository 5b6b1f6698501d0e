package pebble

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
	"nova/core/backup"
)

var backupTxn = append(core.ReadRevision().Txn, core.IfMissing("absent"))

func TestHowLongARevisionIsKept(t *testing.T) {
	for name, test := range map[string]struct {
		use  func(*testing.T, *Database) (core.Reply, error)
		kept time.Duration
	}{
		"a scan": {func(t *testing.T, db *Database) (core.Reply, error) { return db.Scan(t.Context(), "", "", 1) }, 0},
		"a duty": {func(t *testing.T, db *Database) (core.Reply, error) {
			return db.Txn(t.Context(), core.ReadRevision().Txn)
		}, 0},
		"a first page": {func(t *testing.T, db *Database) (core.Reply, error) { return db.Rows(t.Context(), 0, "", "", 1) }, testHistory},
		"a later page": {func(t *testing.T, db *Database) (core.Reply, error) { return db.Rows(t.Context(), 2, "", "", 1) }, testHistory},
		"a backup, and another reader's page": {func(t *testing.T, db *Database) (core.Reply, error) {
			taken, err := db.Txn(t.Context(), backupTxn)
			check(t, err)
			return db.Rows(t.Context(), taken.Rev, "k", "", 1)
		}, time.Hour},
		"a backup that has begun to read": {func(t *testing.T, db *Database) (core.Reply, error) {
			taken, err := db.Txn(t.Context(), backupTxn)
			check(t, err)
			return db.Rows(t.Context(), taken.Rev, backup.FirstKey, backup.EndKey, 1)
		}, testHistory},
		"a backup": {func(t *testing.T, db *Database) (core.Reply, error) { return db.Txn(t.Context(), backupTxn) }, time.Hour},
	} {
		for _, pause := range []time.Duration{test.kept, test.kept + 1} {
			synctest.Test(t, func(t *testing.T) {
				db := openForTest(t, vfs.NewMem())
				old := mustCommit(t, db, core.Put("k", "old"))
				_, err := test.use(t, db)
				check(t, err)
				time.Sleep(pause)
				current := mustCommit(t, db, core.Put("k", "new"))
				oldest, newest, err := db.History(t.Context(), 0)
				check(t, err)
				page, err := db.Rows(t.Context(), old, "", "", 1)
				snapshots := db.pebble.Metrics().Snapshots.Count
				if pause == test.kept && pause > 0 {
					if err != nil || page.Rows[0].Val != "old" || oldest != old || newest != current || snapshots != 2 {
						t.Errorf("%v after %s: %+v, history from %d, %d snapshots: %v", pause, name, page, oldest, snapshots, err)
					}
				} else if !errors.Is(err, ErrNotKept) || page.Outcome != core.Refused || oldest != current || snapshots != 1 {
					t.Errorf("%v after %s: %+v, history from %d, %d snapshots: %v", pause, name, page, oldest, snapshots, err)
				}
			})
		}
	}
}

// While one sync hangs, a backup's transaction waits between two others.
func TestABackupReadsItsOwnRevision(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		proceed := make(chan struct{})
		db := openForTest(t, hook(vfs.NewMem(), func(op errorfs.Op) error {
			if slow.Load() && isSync(op) {
				<-proceed
			}
			return nil
		}))
		slow.Store(true)
		replies := make([]core.Reply, 4)
		for i, txn := range [][]core.Write{{core.Put("a", "")}, {core.Put("b", "")}, backupTxn, {core.Put("c", "")}} {
			go func() { replies[i], _ = db.Txn(t.Context(), txn) }() // A failed one has no revision.
			synctest.Wait()
		}
		close(proceed)
		synctest.Wait()
		if page, err := db.Rows(t.Context(), replies[2].Rev, "", "", 9); len(page.Rows) != 2 || replies[3].Rev != 4 {
			t.Errorf("the replies are %v, and the backup reads %v: %v", replies, page.Rows, err)
		}
	})
}

func TestCallsAfterCloseAreUnknown(t *testing.T) {
	db, err := Open(configOn(vfs.NewMem()))
	check(t, err)
	check(t, db.Close())
	found, getErr := db.Get(t.Context(), []string{"k"})
	page, rowsErr := db.Rows(t.Context(), 0, "", "", 1)
	reply, txnErr := db.Txn(t.Context(), []core.Write{core.Put("k", "")})
	_, countErr := db.Count(t.Context(), "", "")
	for i, err := range []error{getErr, rowsErr, txnErr, countErr} {
		if !errors.Is(err, errClosed) {
			t.Errorf("call %d ends with %v", i, err)
		}
	}
	if found[0].Outcome != core.Unknown || page.Outcome != core.Unknown || reply.Outcome != core.Unknown {
		t.Errorf("the outcomes are %v, %v and %v", found[0].Outcome, page.Outcome, reply.Outcome)
	}
}

func TestARepeatedPairSeesEachCommit(t *testing.T) {
	db := openForTest(t, vfs.NewMem())
	expect := func(keys, want [2]string) {
		t.Helper()
		for range 3 {
			replies, err := db.Get(t.Context(), keys[:])
			check(t, err)
			if got := [2]string{replies[0].Val, replies[1].Val}; got != want {
				t.Fatalf("%q are %q, want %q", keys, got, want)
			}
			clear(replies) // They belong to the caller.
		}
	}
	mustCommit(t, db, core.Put("a", "1"))
	expect([2]string{"a", "b"}, [2]string{"1", ""})
	expect([2]string{"b", "a"}, [2]string{"", "1"})
	mustCommit(t, db, core.Del("a"), core.Put("b", "2"))
	expect([2]string{"b", "a"}, [2]string{"2", ""})
}
