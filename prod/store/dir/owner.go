package dir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/internal/vfs"
	"nova/prod/store"
)

// Config says which directory a server owns, and what else needs room on its disk.
type Config struct {
	Dir           string
	MetastoreFile string // the metastore's file or folder, which need not exist yet
	StagingBytes  int64
	Log           *slog.Logger
	Now           func() core.Ms // nil is the wall clock
	FS            vfs.FS         // nil is that of the operating system
	// OnFailure is called once if the disk has failed. The process should end.
	OnFailure func(error)
	// CheckFolder, unless nil, fails if Dir no longer leads to the folder that was opened. Nothing is then changed there.
	CheckFolder func() error
}

// Owner is the Store of the server.
type Owner struct {
	*Store
	config  Config
	lock    vfs.File
	ballast ballast
	needs   needs
	stop    context.CancelFunc
	running sync.WaitGroup

	ofClockFile rate.Sometimes
}

// LeastDiskBytes is the smallest disk that has room for records beside the reserve and the ballast.
const LeastDiskBytes = reserveBytes + 4*ballastStep

const (
	sampleEvery = 100 * time.Millisecond
	sweepEvery  = time.Hour
)

// Own opens a directory for its server, or makes it, and maintains it until Close. It comes before
// the start of etcd, for which it makes room on a full disk.
func Own(ctx context.Context, c Config) (*Owner, error) {
	o := newOwner(c)
	if err := o.prepare(ctx); err != nil {
		if o.lock != nil {
			_ = o.lock.Close() // Nothing was written to it.
		}
		return nil, err
	}
	ctx, o.stop = context.WithCancel(context.WithoutCancel(ctx))
	o.running.Go(func() { o.watch(ctx) })
	o.running.Go(func() {
		report := func(err error) {
			if err != nil && ctx.Err() == nil {
				c.Log.Warn("temporary files or empty folders cannot be removed", "err", err)
			}
		}
		report(o.sweepFolders(ctx, ""))
		for retry.Sleep(ctx, sweepEvery) == nil {
			report(errors.Join(o.sweepTemporary(), o.sweepFolders(ctx, "")))
		}
	})
	return o, nil
}

func newOwner(c Config) *Owner {
	in := cmp.Or[vfs.FS](c.FS, system{})
	if c.CheckFolder != nil {
		in = checked{in, c.CheckFolder}
	}
	o := &Owner{Store: newStore(in, c.Dir, c.Now), config: c, ballast: ballast{fs: in, dir: filepath.Join(c.Dir, ".ballast")}}
	o.folders.durable, o.needs.staging, o.ofClockFile.Interval = map[string]bool{}, c.StagingBytes, time.Hour
	return o
}

// Close ends the maintenance, and gives up the directory.
func (o *Owner) Close() {
	o.stop()
	o.running.Wait()
	o.saveClock()
	_ = o.lock.Close() // Nothing was written to it.
}

func (o *Owner) prepare(ctx context.Context) (err error) {
	if err := cmp.Or(o.readOnly, makeFolders(o.fs, o.dir)); err != nil {
		return err
	}
	if o.lock, err = o.fs.OpenFile(o.dir, os.O_RDONLY); err != nil {
		return err
	}
	if err := o.lock.TryLock(); err != nil {
		return fmt.Errorf("another server uses %s: stop it first: %w", o.dir, err)
	}
	if err := o.countSlots(ctx); err != nil {
		return err
	}
	if err := o.sample(); err != nil {
		return err
	}
	o.warnOfDisk()
	if err := errors.Join(makeFolders(o.fs, o.root), makeFolders(o.fs, o.tmp)); err != nil {
		return err
	}
	o.saveClock()
	return cmp.Or(o.checkLinks(), o.checkVolume(o.root, 2), o.takeOver())
}

// warnOfDisk says at the start what may lose the records, or keep the server from starting.
func (o *Owner) warnOfDisk() {
	disk := o.Disk()
	if disk.Volatile != "" {
		o.config.Log.Warn("--data "+disk.Volatile+": for records that you need, give it a volume on a disk", "dir", o.dir)
	}
	if disk.Lacks(minFreeBytes, 0) {
		o.config.Log.Error("the disk is full, and no ballast is left: remove other files, "+snapshotAdvice, "dir", o.dir, "disk", disk.String())
	}
}

const snapshotAdvice = "delete the volume's snapshots, which keep the space of the ballast and of deleted records, or enlarge it"

// saveClock only logs a failure: the server works without the file, as on a full disk it must.
func (o *Owner) saveClock() {
	if err := o.clock.save(); err != nil {
		o.ofClockFile.Do(func() {
			o.config.Log.Warn("the time cannot be recorded, so the next start may not notice a wrong clock", "err", err)
		})
	}
}

// checkVolume refuses folders of objects that are links to another volume, or mounts, down to some depth.
// No temporary file could be linked into them.
func (o *Owner) checkVolume(path string, depth int) error {
	tmp, err := o.fs.Stat(o.tmp)
	info, _ := o.fs.Stat(path) // A request reports what cannot be read.
	if err != nil || info == nil || !info.IsDir() {
		return err
	}
	// Linux compares the mounts before it looks for the file, which does not exist.
	if statOf(info).Dev != statOf(tmp).Dev || errors.Is(o.fs.Rename(o.tmp+"/absent", path+"/absent"), syscall.EXDEV) {
		return fmt.Errorf("%s is on a volume of its own: put the whole of --data on one", path)
	}
	if depth == 0 {
		return nil
	}
	below, _ := pathsIn(o.fs, path)
	for _, path := range below {
		err = cmp.Or(err, o.checkVolume(path, depth-1))
	}
	return err
}

// takeOver makes durable what a killed server has left unsynced.
func (o *Owner) takeOver() error { return cmp.Or(o.lock.SyncAll(), o.sweepTemporary()) }

// checkLinks requires hard links, and a true count of them.
func (o *Owner) checkLinks() error {
	f, err := o.fs.CreateTemp(o.tmp)
	if err != nil {
		return err
	}
	second := f.Name() + "-link"
	defer func() { _ = errors.Join(f.Close(), o.fs.Unlink(f.Name()), o.fs.Unlink(second)) }() // A sweep removes what stays.
	failed := o.fs.Link(f.Name(), second)
	if info, err := f.Stat(); err != nil || statOf(info).Nlink != 2 {
		return fmt.Errorf("hard links do not work in %s: use a file system such as ext4, XFS or APFS, or give --bucket: %w", o.dir, cmp.Or(failed, err, errors.ErrUnsupported))
	}
	return nil
}

// countSlots counts the slots that earlier servers have left.
func (s *Store) countSlots(ctx context.Context) error {
	clusters, err := s.Folders("")
	for _, cluster := range clusters {
		err = errors.Join(err, s.Walk(ctx, cluster+keys.SlotsPrefix, "", func(item core.Item) error {
			s.space.count(item.Key, item.Size)
			return nil
		}))
	}
	return err
}

// largestBackup returns the bytes of the largest backup. The undo window may keep thousands.
func (s *Store) largestBackup(ctx context.Context) (largest int64) {
	clusters, _ := s.Folders("") // The backups report their own errors.
	for _, cluster := range clusters {
		var sum int64
		_ = s.Walk(ctx, cluster+keys.PartsPrefix, "", func(item core.Item) error {
			if _, n, _ := keys.ParsePart(strings.TrimPrefix(item.Key, cluster)); n == 0 {
				sum = 0
			}
			sum += item.Size
			largest = max(largest, sum)
			return nil
		})
	}
	return largest
}

func (o *Owner) measure() (store.Disk, error) {
	u, err := o.fs.Measure(o.dir)
	return store.Disk{Bytes: u.Bytes, FreeBytes: u.FreeBytes, Inodes: u.Inodes, FreeInodes: u.FreeInodes, Volatile: u.Volatile}, err
}

// metastoreBytes returns the size of the metastore's file, or of the files in its folder.
func (o *Owner) metastoreBytes() (bytes int64, err error) {
	path := o.config.MetastoreFile
	info, err := o.fs.Stat(path)
	if err != nil {
		return 0, err
	} else if !info.IsDir() {
		return info.Size(), nil
	}
	folder, err := o.fs.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return 0, err
	}
	defer func() { _ = folder.Close() }() // It was only read.
	files, err := folder.ReadDir(-1)
	for _, file := range files {
		if info, err := file.Info(); err == nil { // A compaction may have just removed it.
			bytes += info.Size()
		}
	}
	return bytes, err
}

// sample measures the disk, and fits the ballast to it.
func (o *Owner) sample() error {
	disk, err := o.measure()
	if err != nil {
		return err
	}
	if bytes, err := o.metastoreBytes(); err == nil {
		o.needs.metastore = bytes
	}
	if released, err := o.ballast.adjust(o.space.record(disk, o.needs), o.needs.minFree()); err != nil {
		o.config.Log.Warn("the ballast cannot be changed", "err", err)
	} else if released {
		o.config.Log.Error("the disk is full, and the ballast was released so that streams can still be deleted: does another program fill the disk?", "dir", o.dir)
		return o.checkRelease(disk)
	}
	return nil
}

// checkRelease measures the disk again after the ballast was released.
func (o *Owner) checkRelease(before store.Disk) error {
	_ = o.lock.SyncAll() // btrfs frees blocks at a commit. On a full disk this may fail.
	after, err := o.measure()
	if err != nil {
		return err
	}
	if o.space.record(after, o.needs); after.FreeBytes < before.FreeBytes+ballastStep/2 {
		o.config.Log.Error("releasing the ballast has made no room: unless another program has taken it, "+snapshotAdvice, "dir", o.dir, "disk", after.String())
	}
	return nil
}

// watch follows the disk and the clock, until ctx ends or the disk fails.
func (o *Owner) watch(ctx context.Context) {
	log := o.config.Log
	backups, saves := rate.Sometimes{Interval: time.Minute}, rate.Sometimes{Interval: time.Second}
	ofDisk, ofClock := rate.Sometimes{Interval: 10 * time.Minute}, rate.Sometimes{Interval: 10 * time.Minute}
	for retry.Sleep(ctx, sampleEvery) == nil {
		if failed := o.failed.Load(); failed != nil {
			o.config.OnFailure(*failed)
			return
		}
		backups.Do(func() { o.needs.backups = 2 * o.largestBackup(ctx) })
		saves.Do(o.saveClock)
		if problem, behind := o.clockProblem(); problem != "" && !behind { // Admit reports one that is behind.
			ofClock.Do(func() { log.Warn(problem) })
		}
		if err := cmp.Or(o.sample(), o.Disk().Admit()); err != nil {
			ofDisk.Do(func() { log.Warn("the directory needs attention", "dir", o.dir, "err", err) })
		}
	}
}
