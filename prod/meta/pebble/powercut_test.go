package pebble

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
	"nova/internal/testkit/tier"
)

// cut is the disk after a power cut.
type cut struct {
	what string
	disk *vfs.MemFS
	seen int64
}

// changesDisk reports whether an operation can change what a power cut leaves.
func changesDisk(op errorfs.Op) bool {
	harmless := []errorfs.OpKind{errorfs.OpFileClose, errorfs.OpFilePreallocate, errorfs.OpFileSyncTo, errorfs.OpFileFlush}
	return op.Kind.ReadOrWrite() == errorfs.OpIsWrite && !slices.Contains(harmless, op.Kind)
}

func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// cutEverywhere runs a process, and returns a cut for each of its file operations, and for its end.
func cutEverywhere(t *testing.T, disk *vfs.MemFS, seen int64, round int, work func(*process, *Database) error) (cuts []cut) {
	var mu sync.Mutex
	var p *process
	cutNow := func(when string) {
		mu.Lock()
		defer mu.Unlock()
		percent := []int{0, 50, 0, 100, 20, 0, 80}[(len(cuts)+round)%7]
		visible := max(seen, p.visible()) // before the copy, since the process runs on
		what := fmt.Sprintf("a power cut %s, with %d%% of the unsynced data", when, percent)
		cuts = append(cuts, cut{what, afterPowerCut(disk, percent, uint64(round<<16+len(cuts))), visible})
	}
	p = newProcess(disk, seen == 0, func(op errorfs.Op) error {
		if changesDisk(op) {
			cutNow(fmt.Sprintf("before an operation of kind %d on %s", op.Kind, op.Path))
		}
		return nil
	})
	check(t, p.run(func(db *Database) error { return work(p, db) }))
	cutNow("after Close")
	return cuts
}

// The cuts hit the creation, commits, new logs, flushes and compactions.
func TestAPowerCutKeepsAllThatWasSeen(t *testing.T) {
	tier.Long(t)
	effort := chooser(tier.Selected("soak"))
	w := newWorkload(effort(16, 80))
	for round := range effort(1, 7) {
		cuts := cutEverywhere(t, vfs.NewCrashableMem(), 0, round, func(p *process, db *Database) error {
			if err := w.play(p, db, 0, len(w.txns)); err != nil {
				return err
			}
			return db.pebble.Compact(t.Context(), []byte{0}, []byte{0xff}, false)
		})
		found := map[int64]bool{}
		for _, c := range cuts {
			found[w.mustHave(t, c.what, c.disk, c.seen)] = true
		}
		if len(found) != len(w.txns)+1 {
			t.Errorf("%d cuts have left only %d of %d revisions", len(cuts), len(found), len(w.txns)+1)
		}
		t.Logf("%d cuts", len(cuts))
	}
}

// An opening reads the log, writes a table and a manifest, removes files, and ends the old leases.
func TestAPowerCutDuringAnOpening(t *testing.T) {
	effort := chooser(tier.Selected("soak"))
	w := newWorkload(12)
	first := cutEverywhere(t, vfs.NewCrashableMem(), 0, 0, func(p *process, db *Database) error { return w.play(p, db, 0, len(w.txns)) })
	openings := 0
	for i := len(first) * 2 / 3 * effort(1, 0); i < len(first); i += effort(len(first), 2) {
		for _, c := range cutEverywhere(t, first[i].disk, first[i].seen, i, func(*process, *Database) error { return nil }) {
			// What the opened store has shown is one revision ahead of the workload's, if it has ended the lease.
			w.mustHave(t, first[i].what+", and then "+c.what, c.disk, max(first[i].seen, c.seen-1, min(c.seen, 1)))
			openings++
		}
	}
	t.Logf("%d cuts", openings)
}

// Pebble shows a batch while its sync is under way. Here two syncs hang in turn. The second is that of a group
// with a write, and with a conflict that the write has caused.
func TestNobodySeesAWriteBeforeItsSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		proceed := make(chan struct{})
		db := openForTest(t, hook(vfs.NewMem(), func(op errorfs.Op) error {
			if slow.Load() && isSync(op) && strings.HasSuffix(op.Path, ".log") {
				<-proceed
			}
			return nil
		}))
		defer close(proceed)
		var answered, followed, watched atomic.Int64
		go db.Follow(t.Context(), 1, "", "", func(rows []core.Row) { followed.Add(int64(len(rows))) })
		go db.newSession(1, nil).Watch(t.Context(), "a", "z", func(string) { watched.Add(1) })
		synctest.Wait()
		slow.Store(true)
		send := func(want core.Outcome, ws ...core.Write) {
			go func() {
				if reply, _ := db.Txn(t.Context(), ws); reply.Outcome == want {
					answered.Add(1)
				}
			}()
			synctest.Wait()
		}
		send(core.OK, core.Put("a", ""))
		send(core.OK, core.Put("b", ""))
		send(core.Conflict, core.IfMissing("b"), core.Put("c", ""))
		for syncs, answers := range []int64{0, 1, 3} {
			if syncs > 0 {
				proceed <- struct{}{}
				synctest.Wait()
			}
			page, err := db.Scan(t.Context(), "", "", 9)
			check(t, err)
			count, err := db.Count(t.Context(), "", "")
			check(t, err)
			found, err := db.Get(t.Context(), []string{"a", "b"})
			check(t, err)
			shown := []int64{int64(len(page.Rows)), page.Rev - 1, count, max(found[0].Rev, found[1].Rev, 1) - 1, followed.Load(), watched.Load()}
			if slices.Min(shown) != int64(syncs) || slices.Max(shown) != int64(syncs) || answered.Load() != answers {
				t.Errorf("after %d syncs, readers see %v writes, and %d writers have the right answer", syncs, shown, answered.Load())
				return
			}
		}
	})
}

// A power cut can keep any of a folder's new entries. Random cuts seldom keep a marker without its manifest.
func TestAManifestIsDurableBeforeItsMarker(t *testing.T) {
	disk, markers := vfs.NewCrashableMem(), 0
	check(t, newProcess(disk, true, func(op errorfs.Op) error {
		if _, manifest, ok := strings.Cut(op.Path, ".MANIFEST"); ok && op.Kind == errorfs.OpCreate {
			markers++
			_, err := afterPowerCut(disk, 0, 0).Stat(storeDir + "/MANIFEST" + manifest)
			return err
		}
		return nil
	}).run(func(*Database) error { return nil }))
	if markers == 0 {
		t.Error("no marker was created")
	}
}
