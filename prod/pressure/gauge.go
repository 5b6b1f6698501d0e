// Package pressure measures how full etcd is, and holds work back before it is full. The
// thresholds are those of core.Space. If etcd runs in the process, it does the same for the memory.
package pressure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"nova/core"
	"nova/internal/remedy"
	"nova/internal/shipped"
	"nova/prod/meta"
)

// Source is meta.Database.Space.
type Source func(context.Context) (member uint64, space core.Space, alarm bool, err error)

// DefaultQuota is that of etcd.
const DefaultQuota = shipped.EtcdQuota

const (
	sampleEvery = time.Second
	// fullFor is how long etcd counts as full after its alarm was seen or a write got NoSpace.
	fullFor = 3 * sampleEvery
	// giveUpAfter is how long a request may still wait once etcd is full.
	giveUpAfter = 2 * time.Second
	// sampleFor is how long the sample of a member counts that has not answered since.
	sampleFor = 30 * sampleEvery
	// quotaFor is how long the smallest quota counts: each sample is of one member.
	quotaFor = time.Minute
)

// ErrFull is the cause with which a context of UnlessFull ends.
var ErrFull = errors.New("the metastore is full: retry when it has room again (nova status says what an operator can do)")

// Gauge holds the last sample. The zero value admits everything.
type Gauge struct {
	// Disk, unless nil, says why the disk with the objects has no room for appends. Set it before the first use.
	Disk func() error
	// MeasureDisk, unless nil, measures the disk of a metastore in this process. Set it before Run.
	MeasureDisk func() meta.Disk
	// Embedded and MostWaitingRows are those of cluster.Config. They must also be set before the first use.
	Embedded        bool
	MostWaitingRows int64

	mu        sync.Mutex
	space     core.Space
	heap      int64 // see core.Space
	disk      meta.Disk
	quotaSeen time.Time
	fullSeen  time.Time
	room      context.Context    // ends soon after etcd becomes full; replaced when it has room again
	endRoom   context.CancelFunc // nil once it is scheduled
}

// Run samples until ctx ends. Quota counts where the source reports none.
func (g *Gauge) Run(ctx context.Context, source Source, quota int64, log *slog.Logger) {
	quota = cmp.Or(quota, DefaultQuota)
	g.mu.Lock()
	g.space = core.Space{Quota: quota} // until the first sample
	g.mu.Unlock()
	members := members{}
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for refusing, diskIsFull, failures := false, false, 0; ctx.Err() == nil; {
		diskIsFull = g.sampleDisk(diskIsFull, log)
		try, cancel := context.WithTimeout(ctx, fullFor)
		space, alarm, err := members.fullest(try, source)
		cancel()
		if failures++; err == nil {
			space.Quota, failures = cmp.Or(space.Quota, quota), 0
			g.Record(space, alarm)
		} else if failures == 30 {
			log.Warn("the metastore does not report its size, so appends are not held back before it is full", "advice", remedy.AllowStatus, "err", err)
		}
		// The gap between the two thresholds keeps a cluster at its limit from filling the log.
		switch space = g.Observed(); {
		case !refusing && space.Reaches(core.RefuseAppends):
			refusing = true
			log.Warn("the metastore is nearly full: appends are refused until auditors have made room",
				"in_use", space.InUse, "quota", space.Quota, "see", remedy.Command("nova status"))
		case refusing && !space.Reaches(core.RefuseCreates):
			refusing = false
			log.Info("the metastore has room again", "in_use", space.InUse, "quota", space.Quota)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// members is the last sample of each member. They differ by their partly empty pages, which only a
// defragmentation frees.
type members map[uint64]sample

type sample struct {
	inUse int64
	at    time.Time
}

// fullest asks one member, and returns the use of the fullest that has answered recently.
func (m members) fullest(ctx context.Context, source Source) (core.Space, bool, error) {
	member, space, alarm, err := source(ctx)
	if err != nil {
		return space, alarm, err
	}
	m[member] = sample{space.InUse, time.Now()}
	maps.DeleteFunc(m, func(_ uint64, s sample) bool { return time.Since(s.at) > sampleFor })
	for _, s := range m {
		space.InUse = max(space.InUse, s.inUse)
	}
	return space, alarm, nil
}

// Record takes a sample.
func (g *Gauge) Record(space core.Space, alarm bool) {
	if alarm {
		g.NoteFull()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.space.InUse = space.InUse
	if space.Quota <= g.space.Quota || time.Since(g.quotaSeen) > quotaFor {
		g.space.Quota, g.quotaSeen = space.Quota, time.Now()
	}
}

// NoteFull records that etcd refuses puts.
func (g *Gauge) NoteFull() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fullSeen = time.Now()
	if g.endRoom != nil {
		time.AfterFunc(giveUpAfter, g.endRoom)
		g.endRoom = nil
	}
}

// Space returns the last sample, as rewrites go by it. A disk with little room lowers its quota, so that they free
// rows before appends are refused.
func (g *Gauge) Space() core.Space {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.spaceLocked()
}

func (g *Gauge) spaceLocked() core.Space {
	s := g.disk.Bound(g.observedLocked())
	s.Heap, s.MostRows = 0, 3*g.MostWaitingRows // No round would free memory. plan.RowBudget is a third.
	return s
}

// Full reports whether etcd refuses puts.
func (g *Gauge) Full() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.fullSeen) < fullFor
}

// Admit returns why work is refused that may use etcd up to a percentage of its quota, or nil.
func (g *Gauge) Admit(percent int64) error {
	if g.Full() {
		return ErrFull
	}
	if err := g.admitToDisks(percent); err != nil {
		return err
	}
	if s := g.Observed(); s.Reaches(percent) {
		return fmt.Errorf("the metastore uses %d%% of its quota: retry when the auditors have made room (nova status says what fills it)", 100*s.InUse/s.Quota)
	}
	return nil
}

// UnlessFull returns a context that ends with ErrFull shortly after etcd is seen to be full. A star
// whose absorb cannot write stops answering, and its clients must not wait for it.
func (g *Gauge) UnlessFull(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(g.Room(), func() { cancel(ErrFull) })
	return ctx, func() { stop(); cancel(nil) }
}

// Room returns a shared context that ends when those of UnlessFull do.
func (g *Gauge) Room() context.Context {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.room == nil || g.endRoom == nil && time.Since(g.fullSeen) >= fullFor {
		g.room, g.endRoom = context.WithCancel(context.Background())
	}
	return g.room
}
