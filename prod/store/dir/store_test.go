package dir

import (
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"

	"nova/core"
	"nova/internal/vfs"
	"nova/prod/driver"
	"nova/prod/store"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func bodyOf(val string) *driver.Body {
	return &driver.Body{N: int64(len(val)), Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(val)) }}
}

func put(t *testing.T, s *Store, key, val string) core.Outcome {
	reply, _ := s.Do(t.Context(), core.Create(core.Obj{Key: key}, nil, math.MaxInt64), bodyOf(val))
	return reply.Outcome
}

func stat(t *testing.T, s *Store, key string) core.Outcome {
	reply, _ := s.Do(t.Context(), core.Stat(core.Obj{Key: key}), nil)
	return reply.Outcome
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

// altered is the operating system's file system with other syncs. It allocates no blocks, like ZFS, if it is sparse.
type altered struct {
	system
	sync    func() error
	measure func() vfs.Usage
	sparse  bool
}

type alteredFile struct {
	vfs.File
	in *altered
}

func (a *altered) Measure(string) (vfs.Usage, error) { return a.measure(), nil }

func (a *altered) OpenFile(path string, flag int) (vfs.File, error) {
	return a.opened(a.system.OpenFile(path, flag))
}

func (a *altered) CreateTemp(dir string) (vfs.File, error) { return a.opened(a.system.CreateTemp(dir)) }

func (a *altered) opened(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return alteredFile{f, a}, nil
}

func (f alteredFile) Sync() error    { return f.in.sync() }
func (f alteredFile) SyncAll() error { return f.in.sync() }

func (f alteredFile) Allocate(size int64) error {
	if f.in.sparse {
		return os.Truncate(f.Name(), size)
	}
	return f.File.Allocate(size)
}

// unsynced returns an owner that runs no maintenance and skips the syncs.
func unsynced(t *testing.T) *Owner {
	in := &altered{sync: func() error { return nil }}
	o := newOwner(Config{Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler), FS: in})
	o.lock = alteredFile{in: in}
	must(t, os.Mkdir(o.root, 0o700))
	must(t, os.Mkdir(o.tmp, 0o700))
	return o
}

func entries(t *testing.T, folder string) int {
	all, err := os.ReadDir(folder)
	must(t, unlessMissing(err))
	return len(all)
}

func TestAbsenceWaitsForTheSyncOfADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, synced, answers := unsynced(t), make(chan error), make(chan core.Outcome, 3)
		put(t, o.Store, "a/k", "x")
		o.fs.(*altered).sync = func() error { return <-synced }
		for _, op := range []core.Op{core.Delete(core.Obj{Key: "a/k"}), core.Stat(core.Obj{Key: "a/k"}), core.List(Name, "a/", "", 1)} {
			go func() { reply, _ := o.Do(t.Context(), op, nil); answers <- reply.Outcome }()
			synctest.Wait()
		}
		expect(t, "answers before the sync", len(answers), 0)
		synced <- syscall.EIO
		close(synced) // A retry would succeed.
		for range 3 {
			expect(t, "an answer after a failed sync", <-answers, core.Unknown)
		}
		expect(t, "a later create", put(t, o.Store, "b", "x"), core.Unknown)
		ended := false
		o.config.OnFailure = func(error) { ended = true }
		o.watch(t.Context())
		expect(t, "the process is told to end", ended, true)
	})
}

func TestCreatesRaceWithTheRemovalOfTheirFolder(t *testing.T) {
	o := unsynced(t)
	var all sync.WaitGroup
	for writer := range 4 {
		all.Go(func() {
			for i := range 100 {
				key := fmt.Sprintf("a/b/%d-%d", writer, i)
				expect(t, "a create", put(t, o.Store, key, "x"), core.OK)
				_, err := o.Delete(t.Context(), []string{key})
				expect(t, "a deletion", err, nil)
			}
		})
	}
	all.Wait()
	expect(t, "what is left", entries(t, o.root)+entries(t, o.tmp), 0)
}

func TestSweepsRemoveOnlyLeftovers(t *testing.T) {
	o := unsynced(t)
	put(t, o.Store, "a/k", "x")
	must(t, os.MkdirAll(o.root+"/a/empty/too", 0o700))
	must(t, os.WriteFile(o.tmp+"/killed", nil, 0o600))
	must(t, o.withTemporary(bodyOf("x"), func(inUse string) error {
		abandoned, _ := o.Abandoned()
		expect(t, "abandoned files", abandoned, 1)
		must(t, o.sweepTemporary())
		_, err := os.Stat(inUse)
		return err
	}))
	must(t, o.sweepFolders(t.Context(), ""))
	expect(t, "what is left", entries(t, o.root+"/a")+entries(t, o.tmp), 1)
}

func TestBadRequestsStoreNothing(t *testing.T) {
	o := unsynced(t)
	for _, key := range []string{"../outside", "a//b", "/a", ".", ""} {
		expect(t, "a create of "+key, put(t, o.Store, key, "x"), core.Refused)
	}
	short, wrong := bodyOf("x"), bodyOf("x")
	short.N, wrong.HasCRC = 2, true
	for _, body := range []*driver.Body{short, wrong} {
		reply, _ := o.Do(t.Context(), core.Create(core.Obj{Key: "k"}, nil, math.MaxInt64), body)
		expect(t, "a damaged body", reply.Outcome, core.Damaged)
	}
	expect(t, "what is left", entries(t, o.root)+entries(t, o.tmp), 0)
	must(t, os.Mkdir(o.root+"/k", 0o700))
	expect(t, "a folder in place of an object", stat(t, o.Store, "k"), core.Unknown)
	must(t, os.RemoveAll(o.root))
	expect(t, "a create without the root", put(t, o.Store, "a/k", "x"), core.Unknown)
}

func TestWorkGivesWayAsTheDiskFills(t *testing.T) {
	o := unsynced(t)
	for i, c := range []struct {
		freeMiB, freeInodes        int64
		appends, rewrites, ballast bool
	}{
		{4000, 300_000, true, true, true},
		{500, 300_000, false, true, true},
		{4000, 30_000, false, true, true},
		{50, 300_000, false, false, false},
		{600, 300_000, true, true, false}, // The ballast would refuse appends again.
		{4000, 300_000, true, true, true},
		{4000, 10, false, false, false},
	} {
		disk := o.space.record(store.Disk{Bytes: 5 << 30, FreeBytes: c.freeMiB << 20, Inodes: 327_680, FreeInodes: c.freeInodes}, o.needs)
		_, err := o.ballast.adjust(disk, o.needs.minFree())
		must(t, err)
		at := disk.String()
		expect(t, "appends at "+at, disk.Admit() == nil, c.appends)
		expect(t, "rewrites at "+at, put(t, o.Store, fmt.Sprint("id/data/", i), "x") == core.OK, c.rewrites)
		expect(t, "backups at "+at, put(t, o.Store, fmt.Sprint("id/nova/part/", i), "x"), core.OK)
		expect(t, "ballast at "+at, entries(t, filepath.Join(o.dir, ".ballast")) > 0, c.ballast)
	}
	put(t, o.Store, slotKey(1), "slot")
	expect(t, "the reserve with a slot", o.space.record(store.Disk{}, o.needs).ReserveBytes, reserveBytes+4)
	_, err := o.Delete(t.Context(), []string{slotKey(1)})
	must(t, err)
	expect(t, "the reserve without it", o.space.record(store.Disk{}, o.needs).ReserveBytes, reserveBytes)
}

func TestTheBallastHasBlocksWhereAllocationsAreSparse(t *testing.T) {
	b := ballast{dir: t.TempDir(), fs: &altered{sparse: true}}
	for _, b.bytes = range []int64{1 << 20, 3 << 20} {
		must(t, b.fill())
		text, err := os.ReadFile(b.dir + "/bytes")
		must(t, err)
		expect(t, "the size", int64(len(text)), b.bytes)
		expect(t, "a hole", strings.Contains(string(text), string(make([]byte, 64))), false)
	}
}

// inMemory returns a new folder on a tmpfs.
func inMemory(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "nova")
	if err != nil {
		t.Skip("needs /dev/shm")
	}
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	return dir
}

func TestObjectsOnAnotherVolumeAreRefused(t *testing.T) {
	for _, name := range []string{"", "/id", "/id/data"} {
		o := unsynced(t)
		must(t, os.MkdirAll(o.root+"/id/data", 0o700))
		must(t, o.checkVolume(o.root, 2))
		must(t, os.RemoveAll(o.root+name))
		must(t, os.Symlink(inMemory(t), o.root+name))
		if strings.HasPrefix(o.dir, "/dev/shm") {
			t.Skip("needs two volumes")
		}
		expect(t, "the refusal", fmt.Sprint(o.checkVolume(o.root, 2)), o.root+name+" is on a volume of its own: put the whole of --data on one")
	}
}
