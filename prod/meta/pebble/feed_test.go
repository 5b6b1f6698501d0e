package pebble

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/core"
)

// follower records what Follow passes to it.
type follower struct {
	rows     []core.Row
	returned bool
}

// follow begins a follower, which waits for gate before it takes a batch.
func follow(ctx context.Context, db *Database, after int64, gate <-chan struct{}) *follower {
	f := &follower{}
	go func() {
		db.Follow(ctx, after, "", "", func(rows []core.Row) {
			<-gate
			f.rows = append(f.rows, rows...)
		})
		f.returned = true
	}()
	synctest.Wait()
	return f
}

func TestFollowCatchesUpOrReturns(t *testing.T) {
	open := make(chan struct{})
	close(open)
	for _, test := range []struct {
		pause    time.Duration
		after    int64
		rows     int
		returned bool
	}{{recentFor, 1, 2, false}, {recentFor + 1, 1, 0, true}, {recentFor + 1, 2, 1, false}, {0, 3, 0, false}} {
		synctest.Test(t, func(t *testing.T) {
			db := openForTest(t, vfs.NewMem())
			mustCommit(t, db, core.Put("a", ""))
			time.Sleep(test.pause)
			mustCommit(t, db, core.Put("b", ""))
			if f := follow(t.Context(), db, test.after, open); len(f.rows) != test.rows || f.returned != test.returned {
				t.Errorf("%+v: got %+v", test, f)
			}
		})
	}
}

func TestFollowEndsWithItsProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := configOn(vfs.NewMem())
		db, err := Open(c)
		check(t, err)
		f := follow(t.Context(), db, mustCommit(t, db, core.Put("a", "")), nil)
		check(t, db.Close())
		if synctest.Wait(); !f.returned {
			t.Error("Follow outlasts Close")
		}
		if !follow(t.Context(), openForTest(t, c.FS), 1, nil).returned {
			t.Error("Follow passes over a change of the previous process")
		}
	})
}

// Both readers hang in their first call, while the writer goes on.
func TestASlowReaderLearnsWhatItHasMissed(t *testing.T) {
	for _, waiting := range []int{mostUnread, mostUnread + 1} {
		synctest.Test(t, func(t *testing.T) {
			db, gate := openForTest(t, vfs.NewMem()), make(chan struct{})
			var watched []string
			go db.newSession(1, nil).Watch(t.Context(), "a", "z", func(key string) {
				<-gate
				watched = append(watched, key)
			})
			f := follow(t.Context(), db, 1, gate)
			mustCommit(t, db, core.Put("first", ""))
			synctest.Wait()
			var puts []core.Write
			for i := range waiting {
				puts = append(puts, core.Put(fmt.Sprint("k", i), ""))
			}
			for txn := range slices.Chunk(puts, core.TxnOps) {
				mustCommit(t, db, txn...)
			}
			close(gate)
			synctest.Wait()
			mustCommit(t, db, core.Put("last", ""))
			synctest.Wait()
			if waiting == mostUnread {
				if f.returned || len(f.rows) != waiting+2 || len(watched) != waiting+2 {
					t.Errorf("of %d rows, %d are followed and %d are watched", waiting+2, len(f.rows), len(watched))
				}
			} else if !f.returned || len(f.rows) != 1 || !slices.Equal(watched, []string{"first", "", "last"}) {
				t.Errorf("after a gap, %d rows are followed, and %d are watched", len(f.rows), len(watched))
			}
		})
	}
}
