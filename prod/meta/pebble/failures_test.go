package pebble

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
	"nova/internal/testkit/tier"
)

// fault fails one of the operations that it selects, or all from that one on.
type fault struct {
	selects func(errorfs.Op) bool
	errno   syscall.Errno
	lasts   bool
}

// after returns a hook that lets so many selected operations pass, and a function that says whether one has failed.
func (f fault) after(passing int) (before func(errorfs.Op) error, injected func() bool) {
	var count atomic.Int64
	return func(op errorfs.Op) error {
		if !f.selects(op) {
			return nil
		}
		if n := int(count.Add(1)) - 1; n == passing || (n > passing && f.lasts) {
			return &fs.PathError{Op: fmt.Sprint("operation ", op.Kind), Path: op.Path, Err: f.errno}
		}
		return nil
	}, func() bool { return int(count.Load()) > passing }
}

// mustExplain requires an error from which the server can choose the remedy.
func (f fault) mustExplain(t *testing.T, err error) {
	t.Helper()
	if err != nil && (errors.Is(err, ErrDamaged) || !errors.Is(err, f.errno)) {
		t.Errorf("the error must wrap %q, and not ErrDamaged: %v", f.errno, err)
	}
}

func needsSpace(op errorfs.Op) bool { return changesDisk(op) && op.Kind != errorfs.OpRemove }

func isRead(op errorfs.Op) bool { return op.Kind.ReadOrWrite() == errorfs.OpIsRead }

// afterKill returns a copy of the disk with all that was written. What was not synced is still not.
func afterKill(t *testing.T, disk *vfs.MemFS) *vfs.MemFS {
	synced, written := afterPowerCut(disk, 0, 0), copyOf(disk)
	check(t, synced.MkdirAll(storeDir, 0o755))
	for _, name := range filesOf(synced) {
		if !slices.Contains(filesOf(written), name) {
			check(t, synced.Remove(name))
		}
	}
	for _, name := range filesOf(written) {
		overwrite(t, synced, name, readFile(t, written, name))
	}
	return synced
}

// After the failure the power fails too, either at once or after a restart has shown the rows.
func TestAFailedWriteIsNeverAcknowledged(t *testing.T) {
	tier.Long(t)
	effort := chooser(tier.Selected("soak"))
	w := newWorkload(effort(12, 40))
	for name, f := range map[string]fault{
		"a full disk":    {needsSpace, syscall.ENOSPC, true},
		"a failed write": {changesDisk, syscall.EIO, false},
		"a failed sync":  {isSync, syscall.EIO, false},
	} {
		failures := 0
		for passing := 0; ; passing += effort(7, 1) {
			what, disk := fmt.Sprintf("%s after %d operations", name, passing), vfs.NewCrashableMem()
			before, injected := f.after(passing)
			p := newProcess(disk, true, before)
			err := p.run(func(db *Database) error { return w.play(p, db, 0, len(w.txns)) })
			if !injected() {
				check(t, err)
				break
			}
			if f.mustExplain(t, err); err != nil {
				failures++
			}
			seen, restarted := p.visible(), afterKill(t, disk)
			w.mustHave(t, what, afterPowerCut(disk, 0, 0), seen)
			var cut *vfs.MemFS
			check(t, newProcess(restarted, seen == 0, nil).run(func(db *Database) error {
				shown, err := w.prefix(db)
				seen, cut = max(seen, shown), afterPowerCut(restarted, 0, 0)
				return err
			}))
			w.mustHave(t, what+", and a restart", cut, seen)
		}
		if t.Logf("%s has ended %d processes", name, failures); failures == 0 {
			t.Errorf("%s has ended no process", name)
		}
	}
}

// The server starts again and again while the disk fails, and must lose nothing by that.
func TestAFailedOpeningLosesNothing(t *testing.T) {
	tier.Long(t)
	effort := chooser(tier.Selected("soak"))
	w := newWorkload(imageCommits)
	image := w.image(t)
	for _, f := range []fault{{needsSpace, syscall.ENOSPC, true}, {isRead, syscall.EIO, false}} {
		for passing := 0; ; passing += effort(5, 1) {
			disk := copyOf(image)
			before, injected := f.after(passing)
			revision, err := w.reopen(newProcess(disk, false, before))
			if !injected() {
				check(t, err)
				break
			}
			what := fmt.Sprintf("%q after %d operations", f.errno, passing)
			if f.errno == syscall.ENOSPC { // Pebble's panic during its cleanup can hide any other cause.
				f.mustExplain(t, err)
			}
			if errors.Is(err, ErrDamaged) || errors.Is(err, errWrongRows) || (err == nil && revision != imageCommits+1) {
				t.Errorf("%s: the store opens at revision %d: %v", what, revision, err)
			}
			w.mustHave(t, what, copyOf(disk), imageCommits+1)
		}
	}
}

// Each call meets an error at each of its reads in turn. Older tables hold other values of its rows.
func TestAFailedReadIsUnknown(t *testing.T) {
	effort := chooser(tier.Selected("soak"))
	w := newWorkload(imageCommits)
	image, rows := w.image(t), w.rows[imageCommits+1]
	w.mustHave(t, "the image", image, imageCommits+1) // so that later openings write nothing
	ctx, oldest := context.Background(), rows[1]
	// A call reports whether its answer is right, or with an error, whether it says Unknown.
	isPage := func(page core.Reply, err error) (bool, error) {
		if err != nil {
			return page.Outcome == core.Unknown && page.Rows == nil, err
		}
		return slices.Equal(page.Rows, rows) && !page.More, nil
	}
	for name, call := range map[string]func(*Database) (bool, error){
		"Get": func(db *Database) (bool, error) {
			found, err := db.Get(ctx, []string{counterKey, oldest.Key})
			if err != nil {
				return found[0].Outcome == core.Unknown && found[1].Outcome == core.Unknown, err
			}
			return found[0].Row(counterKey) == rows[0] && found[1].Row(oldest.Key) == oldest, nil
		},
		"Scan": func(db *Database) (bool, error) { return isPage(db.Scan(ctx, "", "", 99)) },
		"Rows": func(db *Database) (bool, error) { return isPage(db.Rows(ctx, 0, "", "", 99)) },
		"ScanMany": func(db *Database) (bool, error) {
			pages, err := db.ScanMany(ctx, []core.Op{core.Scan("", "", 99), core.Scan("x", "y", 1)})
			if err != nil {
				return pages == nil, err
			}
			return isPage(pages[0], nil)
		},
		"Count": func(db *Database) (bool, error) {
			count, err := db.Count(ctx, "", "")
			return err != nil || count == int64(len(rows)), err
		},
		"a compare": func(db *Database) (bool, error) {
			reply, err := db.Txn(ctx, []core.Write{core.IfMissing(oldest.Key), core.Put("new", "")})
			if err != nil {
				return reply.Outcome == core.Unknown, err
			}
			return reply.Outcome == core.Conflict, nil
		},
		"deletes": func(db *Database) (bool, error) {
			reply, failed := db.Txn(ctx, []core.Write{core.Del(counterKey), core.DelRange("row/", "row0")})
			_, space, _, err := db.Space(ctx)
			if failed != nil {
				return reply.Outcome == core.Unknown && space.InUse == sizeOfRows(rows), failed
			}
			return space.InUse == sizeOfRows(nil), err
		},
	} {
		var unknowns atomic.Int64
		for passing := 0; ; passing += effort(1+passing/2, 1) {
			var calling atomic.Bool
			f := fault{func(op errorfs.Op) bool { return calling.Load() && isRead(op) }, syscall.EIO, false}
			before, injected := f.after(passing)
			f.mustExplain(t, newProcess(copyOf(image), false, before).run(func(db *Database) error {
				awaitIdle(db)
				calling.Store(true)
				right, err := call(db)
				calling.Store(false)
				if err != nil {
					unknowns.Add(1)
				}
				if !right {
					return fmt.Errorf("%s answers wrongly if a read fails after %d others (error: %s)", name, passing, fmt.Sprint(err))
				}
				return err
			}))
			if !injected() {
				break
			}
		}
		if unknowns.Load() == 0 {
			t.Errorf("%s has never failed", name)
		}
	}
}

// A commit whose sync fails must neither return nor become visible.
func TestAFailedSyncEndsTheProcess(t *testing.T) {
	var failing atomic.Bool
	f := fault{func(op errorfs.Op) bool { return failing.Load() && isSync(op) }, syscall.EIO, false}
	before, _ := f.after(0)
	p := newProcess(vfs.NewMem(), true, before)
	err := p.run(func(db *Database) error {
		failing.Store(true)
		reply, _ := db.Txn(context.Background(), []core.Write{core.Put("k", "")})
		p.exit(fmt.Errorf("the transaction has returned %v", reply.Outcome))
		return nil
	})
	if !errors.Is(err, syscall.EIO) || p.visible() != 1 {
		t.Errorf("the process ends at revision %d: %v", p.visible(), err)
	}
}

func TestPebblesFatalErrorEndsTheProcess(t *testing.T) {
	p := newProcess(vfs.NewMem(), true, nil)
	err := p.run(func(db *Database) error {
		logger{db}.Fatalf("commit %d: %v", 1, syscall.EIO)
		return errors.New("the logger has returned")
	})
	if !errors.Is(err, syscall.EIO) {
		t.Error(err)
	}
}
