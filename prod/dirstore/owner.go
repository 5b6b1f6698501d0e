package dirstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/core/keys"
	"nova/internal/wait"
)

// Config says which directory a server owns, and what else needs room on its disk.
type Config struct {
	Dir           string
	MetastoreFile string // etcd's, which need not exist yet
	StagingBytes  int64
	Log           *slog.Logger
	Now           func() core.Ms // nil is the wall clock
	// OnFailure is called once if the disk has failed. The process should end.
	OnFailure func(error)
}

// Owner is the Store of the server.
type Owner struct {
	*Store
	config  Config
	lock    *os.File
	ballast ballast
	needs   needs
	stop    context.CancelFunc
	running sync.WaitGroup
}

const (
	sampleEvery = 100 * time.Millisecond
	sweepEvery  = time.Hour
)

// Own opens a directory for its server, or makes it, and maintains it until Close. It comes before
// the start of etcd, for which it makes room on a full disk.
func Own(ctx context.Context, c Config) (*Owner, error) {
	o := newOwner(c)
	if err := o.prepare(ctx); err != nil {
		_ = o.lock.Close() // It may be nil.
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
		for wait.Sleep(ctx, sweepEvery) == nil {
			report(errors.Join(o.sweepTemporary(), o.sweepFolders(ctx, "")))
		}
	})
	return o, nil
}

func newOwner(c Config) *Owner {
	o := &Owner{Store: newStore(c.Dir, c.Now), config: c, ballast: ballast{dir: filepath.Join(c.Dir, ".ballast")}}
	o.folders.durable, o.needs.staging = map[string]bool{}, c.StagingBytes
	return o
}

// Close ends the maintenance, and gives up the directory.
func (o *Owner) Close() {
	o.stop()
	o.running.Wait()
	_ = o.lock.Close() // Nothing was written to it.
}

func (o *Owner) prepare(ctx context.Context) (err error) {
	if err := cmp.Or(o.readOnly, os.MkdirAll(o.dir, 0o700)); err != nil {
		return err
	}
	if o.lock, err = os.Open(o.dir); err != nil {
		return err
	}
	if err := tryLock(o.lock); err != nil {
		return fmt.Errorf("another server uses %s: stop it first: %w", o.dir, err)
	}
	if o.space.slots, err = o.bytesUnder(ctx, keys.SlotsPrefix); err != nil {
		return err
	}
	if err := o.sample(); err != nil {
		return err
	}
	if err := errors.Join(os.MkdirAll(o.root, 0o700), os.MkdirAll(o.tmp, 0o700)); err != nil {
		return err
	}
	return cmp.Or(o.checkLinks(), o.takeOver())
}

// takeOver makes durable what a killed server has left unsynced.
func (o *Owner) takeOver() error { return cmp.Or(o.calls.syncAll(o.lock), o.sweepTemporary()) }

// checkLinks requires hard links, and a true count of them.
func (o *Owner) checkLinks() error {
	f, err := os.CreateTemp(o.tmp, "")
	if err != nil {
		return err
	}
	second := f.Name() + "-link"
	defer func() { _ = errors.Join(f.Close(), os.Remove(f.Name()), os.Remove(second)) }() // A sweep removes what stays.
	failed := o.calls.link(f.Name(), second)
	if info, err := f.Stat(); err != nil || statOf(info).Nlink != 2 {
		return fmt.Errorf("hard links do not work in %s: use a file system such as ext4, XFS or APFS, or give --bucket: %w", o.dir, cmp.Or(failed, err, errors.ErrUnsupported))
	}
	return nil
}

// bytesUnder adds up the objects that have a prefix after their cluster's id.
func (s *Store) bytesUnder(ctx context.Context, prefix string) (sum int64, err error) {
	clusters, err := s.Folders("")
	for _, cluster := range clusters {
		err = errors.Join(err, s.Walk(ctx, cluster+prefix, "", func(item core.Item) error { sum += item.Size; return nil }))
	}
	return sum, err
}

// sample measures the disk, and fits the ballast to it.
func (o *Owner) sample() error {
	disk, err := measure(o.dir)
	if err != nil {
		return err
	}
	if info, err := os.Stat(o.config.MetastoreFile); err == nil {
		o.needs.metastore = info.Size()
	}
	if released, err := o.ballast.adjust(o.space.record(disk, o.needs), o.needs.floor()); err != nil {
		o.config.Log.Warn("the ballast cannot be changed", "err", err)
	} else if released {
		o.config.Log.Error("the disk is full, and the ballast was released so that streams can still be deleted: does another program fill the disk?", "dir", o.dir)
	}
	return nil
}

// watch follows the disk and the clock, until ctx ends or the disk fails.
func (o *Owner) watch(ctx context.Context) {
	log := o.config.Log
	backups := rate.Sometimes{Interval: time.Minute}
	ofDisk, ofClock := rate.Sometimes{Interval: 10 * time.Minute}, rate.Sometimes{Interval: 10 * time.Minute}
	for wait.Sleep(ctx, sampleEvery) == nil {
		if failed := o.failed.Load(); failed != nil {
			o.config.OnFailure(*failed)
			return
		}
		backups.Do(func() { o.needs.backups, _ = o.bytesUnder(ctx, keys.PartsPrefix) }) // The backups report their own errors.
		if err := cmp.Or(o.sample(), o.Disk().Admit()); err != nil {
			ofDisk.Do(func() { log.Warn("the disk needs attention", "dir", o.dir, "err", err) })
		}
		if skew := o.Skew(); isJump(skew) {
			ofClock.Do(func() {
				log.Warn("the clock has jumped: after a large jump nothing is deleted for an hour. Correct the clock, or restart the server if it is right", "by", time.Duration(-skew)*time.Millisecond)
			})
		}
	}
}
