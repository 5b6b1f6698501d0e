package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestOnlyAPathThatLeadsElsewhereLosesTheDirectory(t *testing.T) {
	replace := func(path string) error { return errors.Join(os.Rename(path, path+"-old"), os.Mkdir(path, 0o700)) }
	relink := func(target string) func(string) error {
		return func(path string) error { return errors.Join(os.Remove(path), os.Symlink(target, path)) }
	}
	create := func(path string) error { return os.WriteFile(path, nil, 0o600) }
	for name, c := range map[string]struct {
		path   string
		change func(path string) error
		isLost bool
	}{
		"the directory is removed":    {"real", os.RemoveAll, true},
		"the directory is replaced":   {"real", replace, true},
		"a file takes its place":      {"real", func(path string) error { return errors.Join(os.RemoveAll(path), create(path)) }, true},
		"Pebble's folder is removed":  {"real/etcd", os.RemoveAll, true},
		"Pebble's folder is replaced": {"real/etcd/pebble", replace, true},
		"the link leads elsewhere":    {"link", relink("."), true},
		"the link is made again":      {"link", relink("./real"), false},
		"the lock file is removed":    {"real/" + lockName, os.Remove, false},
		"another program adds a file": {"real/etcd/pebble/.DS_Store", create, false},
		"the permissions change":      {"real/etcd", func(path string) error { return os.Chmod(path, 0) }, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			root := t.TempDir()
			link := filepath.Join(root, "link")
			must(t, errors.Join(os.MkdirAll(PebbleDir(root+"/real"), 0o700), os.Symlink("real", link)))
			held, err := Lock(link)
			must(t, err)
			must(t, held.Add(PebbleDir(link)))
			lost := make(chan error, 1)
			held.OnLoss(func(err error) { lost <- err })
			must(t, c.change(filepath.Join(root, c.path)))
			time.Sleep(time.Second)
			if err := held.Check(); errors.Is(err, ErrLost) != c.isLost || (len(lost) > 0) != c.isLost {
				t.Errorf("%s: %d calls, and the check says %v", name, len(lost), err)
			}
			_ = os.Chmod(root+"/real/etcd", 0o700) // If it exists, the test's cleanup needs that.
			must(t, held.Close())
		})
	}
}

func TestADirectoryStaysLockedWithoutItsLockFile(t *testing.T) {
	dir := t.TempDir()
	held, err := Lock(dir)
	must(t, err)
	for _, holder := range []string{fmt.Sprint("the running process ", os.Getpid()), "a running process"} {
		if _, err := Lock(dir); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), holder) {
			t.Errorf("the second lock: %v; want %q", err, holder)
		}
		must(t, os.RemoveAll(filepath.Join(dir, lockName)))
	}
	must(t, held.Close())
	held, err = Lock(dir)
	must(t, err)
	must(t, held.Close())
}

func TestPebblesOwnLockMeansThatTheDirectoryIsInUse(t *testing.T) {
	if err := PebbleFailed("d", syscall.EAGAIN); !errors.Is(err, ErrLocked) || strings.Contains(err.Error(), "--restore") {
		t.Error(err)
	}
}

func TestARestoreWithoutABucketNamesTheObjects(t *testing.T) {
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, localMark), nil, 0o600))
	if remedy := aboutRestore(dir); !strings.HasSuffix(remedy, "from "+ObjectsDir(dir)) {
		t.Error(remedy)
	}
}

func TestTheMetastoreMayHaveAVolumeOfItsOwn(t *testing.T) {
	dir, volume := t.TempDir(), filepath.Join(t.TempDir(), "etcd")
	must(t, os.Symlink(volume, EtcdDir(dir)))
	if _, err := EngineOf(vfs.Default, dir); !strings.Contains(fmt.Sprint(err), "is a link to "+volume+", which does not exist") {
		t.Errorf("without the volume: %v", err)
	}
	for _, c := range []struct {
		folder string
		want   Place
	}{{"lost+found", Nowhere}, {"pebble", InBucket}} {
		must(t, os.MkdirAll(filepath.Join(volume, c.folder), 0o700))
		if place, err := PlaceOfObjects(dir); place != c.want || err != nil {
			t.Errorf("with %s on the volume, the place is %d: %v", c.folder, place, err)
		}
	}
}
