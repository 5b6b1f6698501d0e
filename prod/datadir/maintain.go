package datadir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"golang.org/x/time/rate"

	"nova/core"
	"nova/internal/retry"
)

// Percentages of the quota.
const (
	shortenAt  = core.RewriteSooner     // in use: only running reads keep their history
	urgentAt   = core.RefuseCreates - 5 // in use: only running backups do
	fileFullAt = 95                     // the file's size, by which etcd raises its alarm
	worthwhile = 3                      // a growth or a gain for which work is repeated
)

const (
	maintainEvery = time.Second
	// leastHistory is kept at any use, for watchers and for reads that have had only one page.
	leastHistory = 2 * time.Second
	// shortenEvery is the time between compactions from shortenAt, while the use does not grow.
	// A read that has paused for so long loses its revision then.
	shortenEvery = 30 * time.Second
	// restFactor times the duration of a round passes before the next.
	restFactor = 4
	// EtcdDiskReserve is left free by a defragmentation, and needed by a start. etcd's log grows by files of 64 MiB.
	EtcdDiskReserve   = 128 << 20
	leastToDefragment = 1 << 20
)

// maintenance does what an operator would do with etcdctl.
//
// Invariant: it never compacts beyond the revision of a running backup.
//
// Each round it
//  1. compacts, if that is due or space or memory is short;
//  2. defragments, if that has not made room. This stops all requests while it lasts;
//  3. disarms the space alarm, if there is room.
type maintenance struct {
	config EtcdConfig
	server *etcdserver.EtcdServer
	client *clientv3.Client
	pins   *pins
	log    *slog.Logger

	revisions               []revisionAt // of the last config.History and one before, oldest first
	compactedTo             int64
	compacted, defragmented time.Time
	leastInUse              int64 // since the last compaction
	defragmentedSize        int64
}

type revisionAt struct {
	revision int64
	at       time.Time
}

// start drops the history of the previous process, and defragments a file that is mostly free.
func (m *maintenance) start(ctx context.Context) error {
	now, file := time.Now(), m.server.Backend()
	if err := m.compact(ctx, now, m.server.KV().Rev()); err != nil {
		return err
	}
	if file.Size() > leastToDefragment && 2*file.SizeInUse() < file.Size() {
		if err := m.defragment(now); err != nil {
			return err
		}
	}
	return m.round(ctx, now)
}

// run maintains etcd until ctx ends.
func (m *maintenance) run(ctx context.Context) {
	rarely := rate.Sometimes{Interval: time.Minute}
	for rest := maintainEvery; retry.Sleep(ctx, rest) == nil; {
		began := time.Now()
		if err := m.round(ctx, began); err != nil && ctx.Err() == nil {
			rarely.Do(func() { m.warn(err) })
		}
		rest = min(max(maintainEvery, restFactor*time.Since(began)), 30*time.Second)
	}
}

func (m *maintenance) warn(err error) { m.log.Warn("etcd's space cannot be freed", "err", err) }

func (m *maintenance) round(ctx context.Context, now time.Time) error {
	m.revisions = append(m.revisions, revisionAt{m.server.KV().Rev(), now})
	for len(m.revisions) > 1 && now.Sub(m.revisions[1].at) >= m.config.History {
		m.revisions = m.revisions[1:]
	}
	if m.alarm() != nil { // Only commits update the sizes, and a full etcd may make none.
		m.server.Backend().ForceCommit()
	}
	if err := m.compact(ctx, now, m.compactionTarget(now)); err != nil {
		return err
	}
	if m.needsDefragmenting(now) {
		if err := m.defragment(now); err != nil {
			return err
		}
	}
	return m.disarm(ctx)
}

// reaches reports whether so many bytes are at least a percentage of the quota.
func (m *maintenance) reaches(bytes, percent int64) bool {
	return !m.config.StaysFull && core.Space{InUse: bytes, Quota: m.config.QuotaBytes}.Reaches(percent)
}

// compactionTarget returns the oldest revision to keep, or 0 if no compaction is due.
func (m *maintenance) compactionTarget(now time.Time) int64 {
	inUse := m.server.Backend().SizeInUse()
	m.leastInUse = min(m.leastInUse, inUse)
	grown := m.reaches(inUse-m.leastInUse, worthwhile)
	switch {
	case m.reaches(inUse, urgentAt):
		return min(m.revisionBefore(now.Add(-leastHistory)), m.pins.oldest(now, 0))
	case m.reaches(inUse, shortenAt) && (grown || now.Sub(m.compacted) >= shortenEvery):
		return min(m.revisionBefore(now.Add(-leastHistory)), m.pins.oldest(now, shortenEvery))
	case now.Sub(m.compacted) >= min(m.config.History, KeepHistory)/2:
		return min(m.revisionBefore(now.Add(-m.config.History)), m.pins.oldest(now, pinFor))
	}
	return 0
}

func (m *maintenance) revisionBefore(t time.Time) (revision int64) {
	for _, r := range m.revisions {
		if r.at.After(t) {
			break
		}
		revision = r.revision
	}
	return revision
}

func (m *maintenance) compact(ctx context.Context, now time.Time, revision int64) error {
	if revision <= max(m.compactedTo, 1) {
		return nil
	}
	_, err := m.client.Compact(ctx, revision, clientv3.WithCompactPhysical())
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("compact etcd: %w", err)
	}
	for range 3 { // Pages count as free only some commits after their last reader has ended.
		time.Sleep(10 * time.Millisecond)
		m.server.Backend().ForceCommit()
	}
	m.compactedTo, m.compacted, m.leastInUse = revision, now, m.server.Backend().SizeInUse()
	return nil
}

// needsDefragmenting is true only once an hour for a file that stays full of rows.
func (m *maintenance) needsDefragmenting(now time.Time) bool {
	file := m.server.Backend()
	size, inUse := file.Size(), file.SizeInUse()
	if (m.reaches(size, fileFullAt) || m.alarm() != nil) && m.reaches(size-inUse, worthwhile) {
		return true
	}
	// Partly empty pages count as in use. What they waste is not known beforehand.
	changed := m.reaches(size-m.defragmentedSize, worthwhile) || now.Sub(m.defragmented) > time.Hour
	return changed && m.compacted.Equal(now) && m.reaches(inUse, core.RefuseCreates)
}

func (m *maintenance) defragment(now time.Time) error {
	file := m.server.Backend()
	before, need := file.Size(), file.SizeInUse()+EtcdDiskReserve
	if free, err := FreeBytes(EtcdDir(m.config.Dir)); err == nil && free < need {
		return fmt.Errorf("defragmenting etcd needs %d MiB on the disk of %s, which has %d MiB free: make room there", need>>20, EtcdDir(m.config.Dir), free>>20)
	}
	if err := m.server.Defragment(); err != nil {
		return fmt.Errorf("defragment etcd: %w", err)
	}
	m.defragmented, m.defragmentedSize = now, file.Size()
	m.log.Info("etcd is defragmented", "mib_before", before>>20, "mib", file.Size()>>20)
	return nil
}

// alarm returns the space alarm, if it is raised.
func (m *maintenance) alarm() *etcdserverpb.AlarmMember {
	for _, alarm := range m.server.Alarms() {
		if alarm.Alarm == etcdserverpb.AlarmType_NOSPACE {
			return alarm
		}
	}
	return nil
}

func (m *maintenance) disarm(ctx context.Context) error {
	alarm := m.alarm()
	if alarm == nil || m.config.StaysFull || m.reaches(m.server.Backend().Size(), 99) {
		return nil
	}
	if _, err := m.client.AlarmDisarm(ctx, (*clientv3.AlarmMember)(alarm)); err != nil {
		return fmt.Errorf("disarm etcd's space alarm: %w", err)
	}
	m.log.Info("etcd's space alarm is disarmed")
	return nil
}
