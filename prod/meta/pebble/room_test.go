package pebble

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/meta"
)

// smallDisk is a file system in memory whose writes fail once it is full.
type smallDisk struct {
	*vfs.MemFS
	bytes  int64
	others atomic.Int64 // the bytes of other programs
}

func newSmallDisk(t *testing.T, files *vfs.MemFS, bytes int64) *smallDisk {
	check(t, files.MkdirAll(storeDir, 0o700))
	return &smallDisk{MemFS: files, bytes: bytes}
}

func (s *smallDisk) free() int64 {
	free := s.bytes - s.others.Load()
	for _, name := range filesOf(s.MemFS) {
		if info, err := s.Stat(name); err == nil {
			free -= info.Size()
		}
	}
	return free
}

// leave has other programs take all but some bytes.
func (s *smallDisk) leave(bytes int64) { s.others.Add(s.free() - bytes) }

// afterExit returns a copy of the disk, without the lock of the process that has ended.
func (s *smallDisk) afterExit() *smallDisk {
	next := &smallDisk{MemFS: copyOf(s.MemFS), bytes: s.bytes}
	next.others.Store(s.others.Load())
	return next
}

func (s *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: uint64(s.bytes), AvailBytes: uint64(max(s.free(), 0))}, nil
}

func (s *smallDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := s.MemFS.Create(name, category)
	return smallFile{f, s}, err
}

func (s *smallDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := s.MemFS.OpenReadWrite(name, category, options...)
	return smallFile{f, s}, err
}

type smallFile struct {
	vfs.File
	disk *smallDisk
}

func (f smallFile) Write(p []byte) (int, error) {
	if free := max(f.disk.free(), 0); free < int64(len(p)) {
		n, _ := f.File.Write(p[:free]) // A file in memory takes everything.
		return n, syscall.ENOSPC
	}
	return f.File.Write(p)
}

// defaultMemory is what a default server gives the store.
const defaultMemory = 100 << 20

func serverOn(disk vfs.FS, create bool) *process {
	p := newProcess(disk, create, nil)
	p.config.MemoryBytes = defaultMemory
	return p
}

// randomRows returns puts that cannot be compressed, with keys all over the store.
func randomRows(random *rand.ChaCha8, rows, valueBytes int) (txn []core.Write) {
	value := make([]byte, valueBytes)
	for range rows {
		_, _ = random.Read(value) // It cannot fail.
		txn = append(txn, core.Put(fmt.Sprintf("%016x", random.Uint64()), string(value)))
	}
	return txn
}

// A staging file has a quarter of the disk. Deleting the rows must fit into the reserve, and make room again.
func TestTheReserveOutlastsPebblesOwnFiles(t *testing.T) {
	tier.Long(t)
	disk, random := newSmallDisk(t, vfs.NewMem(), LeastDiskBytes), rand.NewChaCha8([32]byte{})
	disk.others.Store(LeastDiskBytes / 4)
	check(t, serverOn(disk, true).run(func(db *Database) error {
		var all []core.Write
		for refusals := 0; refusals < 2; {
			if db.Disk().Admit() != nil { // The first may be for a running compaction.
				refusals++
				awaitIdle(db)
				continue
			}
			txn := randomRows(random, 16, 4<<10)
			if _, err := db.Txn(context.Background(), txn); err != nil {
				return err
			}
			all, refusals = append(all, txn...), 0
		}
		if bytes := len(all) * 4 << 10; bytes < LeastDiskBytes/4 {
			return fmt.Errorf("rows are refused after %d MiB: %w", bytes>>20, db.Disk().Admit())
		}
		for _, put := range all {
			if _, err := db.Txn(context.Background(), []core.Write{core.Del(put.Version.Key)}); err != nil {
				return err
			}
		}
		awaitIdle(db)
		return db.Disk().Admit()
	}))
}

// fullLog returns the disk of a killed server, whose log has some MiB, and the number of its rows.
func fullLog(t *testing.T) (disk *smallDisk, rows int64) {
	files, random := vfs.NewCrashableMem(), rand.NewChaCha8([32]byte{})
	check(t, serverOn(files, true).run(func(db *Database) error {
		for range 6 { // Each memtable is twice as large as the one before.
			if err := db.pebble.Flush(); err != nil {
				return err
			}
		}
		for ; rows < 64; rows++ {
			if _, err := db.Txn(context.Background(), randomRows(random, 1, 64<<10)); err != nil {
				return err
			}
		}
		awaitIdle(db)
		disk = &smallDisk{MemFS: copyOf(files), bytes: 256 << 20}
		return nil
	}))
	return disk, rows
}

func reopenWith(disk *smallDisk, rows int64) error {
	return serverOn(disk, false).run(func(db *Database) error {
		if count, err := db.Count(context.Background(), "", ""); count != rows {
			return errors.Join(errWrongRows, err)
		}
		return nil
	})
}

func TestFailedOpeningsLeaveTheRoomThatComesGradually(t *testing.T) {
	disk, rows := fullLog(t)
	disk.leave(0)
	files := filesOf(disk)
	for given := int64(0); ; given += 1 << 20 {
		disk = disk.afterExit()
		err := reopenWith(disk, rows)
		if err == nil && given > 2<<20 {
			return
		}
		if !errors.Is(err, syscall.ENOSPC) || given > 6<<20 {
			t.Fatalf("with %d MiB: %v", given>>20, err)
		}
		if disk.free() != given || !slices.Equal(filesOf(disk), files) {
			t.Fatalf("of %d bytes the opening has left %d, and the files %v", given, disk.free(), filesOf(disk))
		}
		disk.others.Add(-1 << 20)
	}
}

func TestAnOpeningOnAFullDiskRemovesTheTablesOfAKilledProcess(t *testing.T) {
	disk, rows := fullLog(t)
	overwrite(t, disk.MemFS, storeDir+"/000099.sst", make([]byte, 6<<20))
	disk.leave(0)
	check(t, reopenWith(disk, rows))
}

// The process is killed before each sync in turn. The power fails once the next has removed the leftovers.
func TestRemovingLeftoversLosesNothing(t *testing.T) {
	w, disk := newWorkload(16), vfs.NewCrashableMem()
	var mu sync.Mutex
	var kills []cut
	var p *process
	p = newProcess(disk, true, func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if seen := p.visible(); isSync(op) && seen > 0 {
			kills = append(kills, cut{"a kill before a sync of " + op.Path, afterKill(t, disk), seen})
		}
		return nil
	})
	check(t, p.run(func(db *Database) error {
		return errors.Join(w.play(p, db, 0, len(w.txns)), db.pebble.Compact(t.Context(), []byte{0}, []byte{0xff}, false))
	}))
	removals := 0
	for _, kill := range kills {
		tables := len(filesNamed(kill.disk, tableSuffix))
		next := &Database{config: configOn(kill.disk), memtableBytes: tinyMemory / memtableShare}
		next.config.CheckFolder = func() error { return nil }
		_ = next.removeLeftovers() // A log in memory cannot be truncated.
		if len(filesNamed(kill.disk, tableSuffix)) < tables {
			removals++
		}
		folder, err := kill.disk.OpenDir(storeDir)
		check(t, err)
		check(t, errors.Join(folder.Sync(), folder.Close()))
		w.mustHave(t, kill.what, afterPowerCut(kill.disk, 0, 0), kill.seen)
	}
	if t.Logf("%d of %d kills have left tables to remove", removals, len(kills)); removals == 0 {
		t.Error("that tests nothing")
	}
}

// reporting is the machine's file system, with another size.
type reporting struct {
	vfs.FS
	usage vfs.DiskUsage
}

func (r reporting) GetDiskUsage(string) (vfs.DiskUsage, error) { return r.usage, nil }

func openReporting(t *testing.T, dir string, usage vfs.DiskUsage) *Database {
	c := configOn(reporting{vfs.Default, usage})
	c.Dir, c.MemoryBytes = dir, defaultMemory
	db, err := Open(c)
	check(t, err)
	mustCommit(t, db, core.Put("k", "value"))
	return db
}

func TestLogsAreAllocatedAheadOnlyWhileThereIsRoom(t *testing.T) {
	dir := t.TempDir()
	takes := func(free uint64) int64 {
		db := openReporting(t, dir, vfs.DiskUsage{TotalBytes: 1 << 30, AvailBytes: free})
		defer func() { check(t, db.Close()) }()
		bytes, err := db.FileBytes()
		check(t, err)
		return bytes
	}
	probe, err := vfs.Default.Create(t.TempDir()+"/probe", vfs.WriteCategoryUnspecified)
	check(t, err)
	unsupported := probe.Preallocate(0, 1<<20)
	info, err := probe.Stat()
	check(t, errors.Join(err, probe.Close()))
	blocks := info.Sys().(*syscall.Stat_t).Blocks
	if unsupported != nil || blocks == 0 {
		t.Skip("this file system allocates nothing ahead")
	}
	if ample, short := takes(1<<30), takes(10<<20); ample < 8<<20 || short > 1<<20 {
		t.Errorf("the files take %d bytes with room, and then %d without", ample, short)
	}
}

func TestAFileSystemWithoutASizeRefusesNothing(t *testing.T) {
	for _, usage := range []vfs.DiskUsage{{}, {TotalBytes: math.MaxUint64, AvailBytes: math.MaxUint64}} {
		db := openReporting(t, t.TempDir(), usage)
		space := core.Space{InUse: 1, Quota: 100}
		if disk := db.Disk(); disk.Admit() != nil || disk.Bound(space) != space {
			t.Errorf("%+v is taken for %+v", usage, disk)
		}
		check(t, db.Close())
	}
}

func TestTheDiskIsMeasuredAtTheFolderAndLeavesTheQuotaAlone(t *testing.T) {
	disk := newSmallDisk(t, vfs.NewMem(), 256<<20)
	db := openForTest(t, hook(disk, func(op errorfs.Op) error {
		if op.Kind == errorfs.OpGetDiskUsage && op.Path != storeDir {
			return fs.ErrInvalid
		}
		return nil
	}))
	awaitIdle(db)
	disk.leave(1 << 20)
	_, space, _, err := db.Space(t.Context())
	if got := db.Disk(); err != nil || space.Quota != db.config.Quota || got == (meta.Disk{}) || got.Admit() == nil {
		t.Errorf("the space is %+v, and the disk %+v: %v", space, got, err)
	}
}

// The folder is lost before each check in turn.
func TestALostFolderIsLeftAlone(t *testing.T) {
	w, errLost := newWorkload(12), errors.New("the folder is lost")
	byPath := []errorfs.OpKind{errorfs.OpCreate, errorfs.OpRemove, errorfs.OpRename, errorfs.OpReuseForWrite, errorfs.OpLink}
	for passing := int64(0); ; passing++ {
		var checks, changes atomic.Int64
		p := newProcess(vfs.NewMem(), true, func(op errorfs.Op) error {
			if slices.Contains(byPath, op.Kind) && changes.Add(1) > min(checks.Load(), passing) {
				t.Errorf("after %d checks, %s is changed without one", passing, op.Path)
			}
			return nil
		})
		p.config.CheckFolder = func() error {
			if checks.Add(1) > passing {
				return errLost
			}
			return nil
		}
		err := p.run(func(db *Database) error { return w.play(p, db, 0, len(w.txns)) })
		if err == nil && passing > 10 {
			return
		}
		if !errors.Is(err, errLost) || errors.Is(err, ErrDamaged) {
			t.Fatalf("after %d checks: %v", passing, err)
		}
	}
}

func TestDamageInTheFirstLogIsRefused(t *testing.T) {
	files, random := vfs.NewCrashableMem(), rand.NewChaCha8([32]byte{})
	check(t, serverOn(files, true).run(func(db *Database) (err error) {
		for i := 0; i < 100 && err == nil; i++ {
			_, err = db.Txn(context.Background(), randomRows(random, 1, 1<<10))
		}
		return err
	}))
	log := slices.Max(filesNamed(files, ".log"))
	content := readFile(t, files, log)
	content[5000] ^= 1
	if err := serverOn(withContent(t, files, log, content), false).run(func(*Database) error { return nil }); !errors.Is(err, ErrDamaged) {
		t.Errorf("the opening says %v", err)
	}
}

func TestADeleteTellsPebbleTheSizeOfItsEntry(t *testing.T) {
	db := openForTest(t, vfs.NewMem())
	const rows = 200 // The later revisions have two bytes.
	for i := range rows {
		mustCommit(t, db, core.Put(fmt.Sprint("row/", i), strings.Repeat("x", i)))
	}
	check(t, db.pebble.Flush())
	mustCommit(t, db, core.DelRange("row/", "row0"))
	check(t, db.pebble.Compact(t.Context(), []byte{0}, []byte{0xff}, false))
	if wrong := db.pebble.Metrics().Keys.MissizedTombstonesCount; wrong != 0 {
		t.Errorf("%d of %d deletes have the wrong size", wrong, rows)
	}
}
