package pebble

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/internal/testkit/tier"
)

const imageCommits = 25

// image returns the disk of a server that was killed after imageCommits. A fifth of them is in each of two logs.
// The others are in a table of the last level, and in a newer one.
func (w *workload) image(t *testing.T) (image *vfs.MemFS) {
	var holdFlush atomic.Bool
	disk, release := vfs.NewCrashableMem(), make(chan struct{})
	p := newProcess(disk, true, func(op errorfs.Op) error {
		if holdFlush.Load() && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			<-release
		}
		return nil
	})
	p.config.MemoryBytes = ampleMemory
	check(t, p.run(func(db *Database) error {
		defer close(release)
		err := errors.Join(w.play(p, db, 0, 10), db.pebble.Compact(context.Background(), []byte{0}, []byte{0xff}, false))
		awaitIdle(db)
		err = errors.Join(err, w.play(p, db, 10, 15), db.pebble.Flush(), w.play(p, db, 15, 20))
		awaitIdle(db)
		holdFlush.Store(true)
		_, flushErr := db.pebble.AsyncFlush()
		err = errors.Join(err, flushErr, w.play(p, db, 20, imageCommits))
		image = copyOf(disk)
		return err
	}))
	return image
}

// awaitIdle returns once Pebble reads and removes no files by itself.
func awaitIdle(db *Database) {
	for ; ; runtime.Gosched() {
		m := db.pebble.Metrics()
		if m.Compact.NumInProgress == 0 && m.Table.InitialStatsCollectionComplete && m.Table.PendingStatsCollectionCount == 0 {
			db.pebble.TestOnlyWaitForCleaning()
			return
		}
	}
}

// withContent returns a copy of the disk in which one file is replaced, or removed for nil.
func withContent(t *testing.T, image *vfs.MemFS, name string, content []byte) *vfs.MemFS {
	disk := copyOf(image)
	check(t, disk.Remove(name))
	if content != nil {
		overwrite(t, disk, name, content)
	}
	return disk
}

func filesNamed(disk vfs.FS, part string) []string {
	return slices.DeleteFunc(filesOf(disk), func(name string) bool { return !strings.Contains(name, part) })
}

// Each file is removed, cut, and has a bit flipped. Only the loss of the last commits can go unnoticed here.
func TestDamageNeverLeavesAGap(t *testing.T) {
	tier.Long(t)
	effort := chooser(tier.Selected("soak"))
	w := newWorkload(imageCommits)
	image, outcomes := w.image(t), map[string]int{}
	for _, name := range filesOf(image) {
		try := func(what string, content []byte) {
			switch revision, err := w.reopen(newProcess(withContent(t, image, name, content), false, nil)); {
			case errors.Is(err, ErrDamaged):
				outcomes["refused"]++
			case err != nil:
				t.Errorf("%s is %s, and the error does not wrap ErrDamaged: %v", name, what, err)
			case revision == imageCommits+1:
				outcomes["whole"]++
			case strings.HasSuffix(name, ".sst"):
				t.Errorf("%s is %s, and the store opens at revision %d", name, what, revision)
			default:
				outcomes["shorter"]++
			}
		}
		try("removed", nil)
		content := readFile(t, image, name)
		// The places are closer towards the end, where a table has its index and footer.
		for back := 1; back <= len(content); back += 1 + back*effort(200, 2)/100 {
			at := len(content) - back
			try(fmt.Sprintf("cut to %d bytes", at), content[:at])
			flipped := slices.Clone(content)
			flipped[at] ^= 1 << (at % 8)
			try(fmt.Sprintf("changed at byte %d", at), flipped)
		}
		try("emptied", []byte{})
	}
	if t.Log(outcomes); len(outcomes) != 3 {
		t.Errorf("the outcomes are one-sided: %v", outcomes)
	}
}

// Pebble opens all of these disks without an error. A second opening must refuse them too.
func TestMissingCommitsAreRefused(t *testing.T) {
	w := newWorkload(imageCommits)
	image := w.image(t)
	logs := filesNamed(image, ".log")
	older := logs[len(logs)-2]
	manifest := slices.Max(filesNamed(image, "/MANIFEST"))
	edits := readFile(t, image, manifest)
	withoutLastFlush := withContent(t, image, manifest, edits[:len(edits)-1])
	for _, flushed := range logs[:len(logs)-2] { // Pebble keeps a few old logs, to use their files again.
		check(t, withoutLastFlush.Remove(flushed))
	}
	for name, disk := range map[string]*vfs.MemFS{
		"the older log is removed":   withContent(t, image, older, nil),
		"the older log is empty":     withContent(t, image, older, []byte{}),
		"the manifest lacks its end": withoutLastFlush,
	} {
		for range 2 {
			_, err := w.reopen(newProcess(disk, false, nil))
			if !errors.Is(err, ErrDamaged) || !errors.Is(err, errGap) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestAMissingStoreIsDamaged(t *testing.T) {
	emptied := vfs.NewMem()
	check(t, emptied.MkdirAll(storeDir, 0o755))
	for _, disk := range []vfs.FS{vfs.NewMem(), emptied} {
		if _, err := newWorkload(0).reopen(newProcess(disk, false, nil)); !errors.Is(err, ErrDamaged) {
			t.Errorf("the error is %v", err)
		}
	}
}

func TestAStoreOfALaterReleaseIsNotDamaged(t *testing.T) {
	newLayout, newFormat := vfs.NewMem(), vfs.NewMem()
	check(t, newProcess(newLayout, true, nil).run(func(db *Database) error {
		return db.pebble.Set([]byte{layoutKind}, []byte("2"), pebble.Sync)
	}))
	check(t, newProcess(newFormat, true, nil).run(func(*Database) error { return nil }))
	check(t, newFormat.Rename(filesNamed(newFormat, "format-version")[0], storeDir+"/marker.format-version.000099.099"))
	for _, disk := range []vfs.FS{newLayout, newFormat} {
		if _, err := newWorkload(0).reopen(newProcess(disk, false, nil)); !errors.Is(err, ErrLaterRelease) || errors.Is(err, ErrDamaged) {
			t.Errorf("the error is %v", err)
		}
	}
}
