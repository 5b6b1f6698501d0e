package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/internal/testkit/memfs"
	"nova/internal/testkit/pebblefs"
)

// The paths in etcd's folder. One that ends with a slash is a folder.
const (
	ofPebble   = "pebble/MANIFEST-000001"
	ofEtcdsLog = "member/wal/0-0.wal"
	ofDatabase = "member/snap/db"
)

func directoryWith(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, content := range files {
		path := filepath.Join(EtcdDir(dir), name)
		if strings.HasSuffix(name, "/") {
			must(t, os.MkdirAll(path, 0o700))
			continue
		}
		must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(t, os.WriteFile(path, []byte(content), 0o600))
	}
	return dir
}

func TestTheEngineOfEveryStateOfADirectory(t *testing.T) {
	type files = map[string]string
	database := strings.Repeat("\x00", 16<<10)
	for name, c := range map[string]struct {
		has  files
		want Engine
	}{
		"new":                              {nil, NoEngine},
		"a crash after the first folder":   {files{"/": ""}, NoEngine},
		"a crash while Pebble is made":     {files{"pebble/": ""}, NoEngine},
		"a crash before the notice":        {files{ofPebble: "x", "member/snap/": ""}, NoEngine},
		"a crash while it is written":      {files{ofPebble: "x", ofDatabase + ".new": notice[:9]}, NoEngine},
		"a crash before it is renamed":     {files{ofPebble: "x", ofDatabase + ".new": notice}, NoEngine},
		"Pebble":                           {files{ofPebble: "x", ofDatabase: notice}, WithPebble},
		"Pebble with a cut notice":         {files{ofPebble: "x", ofDatabase: notice[:9]}, WithPebble},
		"Pebble without its files":         {files{ofDatabase: notice}, WithPebble}, // Opening it reports the damage.
		"etcd":                             {files{ofDatabase: database, ofEtcdsLog: "x"}, WithEtcd},
		"etcd without its log":             {files{ofDatabase: database}, WithEtcd},
		"etcd without its database":        {files{ofEtcdsLog: "x"}, WithEtcd},
		"etcd with an empty database":      {files{ofDatabase: "", ofEtcdsLog: "x"}, WithEtcd},
		"etcd with a short database":       {files{ofDatabase: database[:len(notice)], ofEtcdsLog: "x"}, WithEtcd},
		"a crash as etcd begins its file":  {files{ofDatabase: ""}, NoEngine},
		"a crash as etcd begins its log":   {files{ofDatabase: database, "member/wal.tmp/0-0.wal": "x"}, WithEtcd},
		"etcd after an unfinished Pebble":  {files{ofPebble: "x", ofDatabase: database, ofEtcdsLog: "x"}, WithEtcd},
		"a crash as that etcd has no file": {files{ofPebble: "x", ofDatabase: ""}, NoEngine},
	} {
		dir := directoryWith(t, c.has)
		if got, err := EngineOf(vfs.Default, dir); got != c.want || err != nil {
			t.Errorf("%s: the engine is %d, want %d: %v", name, got, c.want, err)
		}
		if c.want != NoEngine {
			continue
		}
		must(t, MarkPebble(vfs.Default, dir))
		if got, err := EngineOf(vfs.Default, dir); got != WithPebble || err != nil {
			t.Errorf("%s: after the next start the engine is %d: %v", name, got, err)
		}
	}
}

func TestADirectoryOfARealEtcdKeepsIt(t *testing.T) {
	c := smallEtcd(t)
	e, err := StartEtcd(t.Context(), c)
	must(t, err)
	e.Close()
	if got, err := EngineOf(vfs.Default, c.Dir); got != WithEtcd || err != nil {
		t.Errorf("the engine is %d: %v", got, err)
	}
}

func TestADirectoryThatCannotBeReadIsNotNew(t *testing.T) {
	if _, err := EngineOf(vfs.Default, directoryWith(t, map[string]string{"member": "a file"})); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("the error is %v", err)
	}
}

// Earlier releases make this check before they start etcd.
func TestTheNoticeKeepsEtcdFromStarting(t *testing.T) {
	dir := t.TempDir()
	must(t, MarkPebble(vfs.Default, dir))
	if err := checkFiles(dir); err == nil || !strings.Contains(err.Error(), aboutRestore(dir)) {
		t.Errorf("etcd's check says %v", err)
	}
}

func TestOnlyAFailureOfUnknownCauseAdvisesARestore(t *testing.T) {
	for cause, want := range map[syscall.Errno]string{
		syscall.ENOSPC: "make room", syscall.EDQUOT: "make room",
		syscall.EACCES: "let the server's user write", syscall.EPERM: "let the server's user write", syscall.EROFS: "let the server's user write",
		syscall.EMFILE: "open files, and start", syscall.ENFILE: "open files, and start",
		syscall.EIO: "check the disk",
	} {
		failed := &fs.PathError{Op: "write", Path: "000002.log", Err: cause}
		for _, err := range []error{failed, fmt.Errorf("fatal commit error: %s", failed.Error())} {
			text := PebbleFailed("d", err).Error()
			if !strings.Contains(text, want) || strings.Contains(text, "--restore") != (cause == syscall.EIO) {
				t.Errorf("%s; want %q", text, want)
			}
		}
	}
	if text := PebbleDamaged("d", errors.New("a checksum")).Error(); !strings.Contains(text, "move d/etcd away and start with --restore") {
		t.Error(text)
	}
}

// Once a first start has marked its directory, every power cut leaves the mark and the rows. Before that, a power
// cut at any call leaves a directory that is new, or one whose store opens.
func TestAFirstStartSurvivesAPowerCutAtEachCall(t *testing.T) {
	const dir = "/data"
	for cutAt, finished := 0, false; !finished; cutAt++ {
		for seed := range uint64(8) {
			disk, calls, isMarking := memfs.New(1<<30), 0, false
			start := func() vfs.FS {
				return pebblefs.FS{On: disk.Start(func(memfs.Call, string) error {
					if isMarking {
						calls++
					}
					if isMarking && calls > cutAt {
						return syscall.ESRCH
					}
					return nil
				})}
			}
			in := start()
			must(t, errors.Join(in.MkdirAll(dir, 0o700), syncFolders(in, dir, "/"), in.MkdirAll(PebbleDir(dir), 0o700)))
			config := pebbleIn(in, dir)
			config.Create = true
			storedRows(t, config)
			isMarking = true
			finished = MarkPebble(in, dir) == nil
			isMarking = false
			disk.Cut(rand.New(rand.NewPCG(seed, uint64(cutAt))))

			in = start()
			engine, err := EngineOf(in, dir)
			must(t, err)
			if engine == WithEtcd || (finished && engine != WithPebble) {
				t.Fatalf("after a power cut at call %d, the engine is %d", cutAt, engine)
			}
			if engine == WithPebble {
				storedRows(t, pebbleIn(in, dir))
			}
		}
	}
}
