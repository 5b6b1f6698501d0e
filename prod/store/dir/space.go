package dir

import (
	"strings"
	"sync"

	"nova/core"
	"nova/core/keys"
	"nova/prod/store"
)

// Freeing space takes writes: of the metastore, the change log, rewrites and two backups. So work gives way in
// this order as the disk fills:
//
//  1. Below the reserve, appends and creates are refused.
//  2. Below the minimum, rewrites wait.
//  3. Only another program gets far below the minimum. The ballast is then released.
const (
	reserveBytes = 512 << 20
	minFreeBytes = 72 << 20 // for the metastore's logs; a compaction takes up to a quarter of its files

	leastReserveInodes = 2048
	mostReserveInodes  = 1 << 16
	minFreeInodes      = 256
)

// space is what the owner knows of its disk. It is zero in other processes, and admits everything.
type space struct {
	mu      sync.Mutex
	disk    store.Disk // at the last sample
	minFree int64
	slots   int64 // bytes of all slots
	writing int64 // bytes of the settled objects that are being written
	written int64 // and of those that have ended since the last sample

	awaiting awaiting
}

// Disk implements store.Backend.
func (s *Store) Disk() store.Disk {
	s.space.mu.Lock()
	disk := s.space.disk
	s.space.mu.Unlock()
	disk.ClockProblem, disk.ClockBehind = s.clockProblem() // Not sampled: the next append must meet a jump.
	disk.Unproven = s.clock.unprovenJumps()
	return disk
}

// isUnder reports whether a key has a prefix after its cluster's id.
func isUnder(key, prefix string) bool {
	_, rest, _ := strings.Cut(key, "/")
	return strings.HasPrefix(rest, prefix)
}

func (p *space) count(key string, bytes int64) {
	if isUnder(key, keys.SlotsPrefix) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.slots = max(p.slots+bytes, 0)
		p.awaiting.count(key, bytes)
	}
}

// admit refuses a settled object that would take the room of the metastore and its backups. The rewrite comes again.
func (p *space) admit(key string, bytes int64) (done func(), err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.disk.Bytes == 0 || !isUnder(key, "data/") {
		return func() {}, nil
	}
	if p.disk.Lacks(p.minFree+p.writing+p.written+bytes, minFreeInodes) {
		return nil, because(core.Refused, "a compaction waits for room on the disk, which has %s", p.disk)
	}
	p.writing += bytes
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.writing, p.written = p.writing-bytes, p.written+bytes
	}, nil
}

// needs is the bytes of what grows on the disk beside the records.
type needs struct{ metastore, backups, staging int64 }

func (n needs) minFree() int64 { return minFreeBytes + n.metastore/4 + n.backups }

// record takes a sample, and returns it with its reserves.
func (p *space) record(disk store.Disk, n needs) store.Disk {
	p.mu.Lock()
	defer p.mu.Unlock()
	disk.ReserveBytes = reserveBytes + n.metastore/2 + n.backups*3/2 + n.staging + p.awaiting.bytes // Room for three more backups.
	disk.ReserveInodes = min(max(disk.Inodes/8, leastReserveInodes), mostReserveInodes)
	disk.SlotBytes = p.slots
	p.disk, p.minFree, p.written = disk, n.minFree(), 0
	return disk
}
