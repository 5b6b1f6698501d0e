package host

import (
	"sync"
	"syscall"

	"nova/prod/auditor"
)

// badDisk is a staging file in memory. Some of its writes fail, and some of its reads are wrong.
type badDisk struct {
	mu            sync.Mutex
	bytes         [256 << 10]byte
	reads, writes int
}

func (d *badDisk) WriteAt(b []byte, off int64) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.writes++; d.writes%7 == 0 {
		return copy(d.bytes[off:], b[:len(b)/2]), syscall.ENOSPC
	}
	return copy(d.bytes[off:], b), nil
}

func (d *badDisk) ReadAt(b []byte, off int64) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := copy(b, d.bytes[off:])
	if d.reads++; d.reads%5 == 0 && n > 0 {
		b[n/2] ^= 1
	}
	return n, nil
}

func (*badDisk) Close() error { return nil }

// auditorConfig gives the auditors of some runs a fetch cache that holds only a few slots.
func (r *run) auditorConfig(name string) auditor.Config {
	c := auditor.Config{ID: name, Cache: 8 << 20, BytesPerSecond: r.bytes, Guard: r.guard}
	if r.shape.staging {
		disk := &badDisk{}
		c.Cache, c.StagingFile, c.StagingBytes = 16<<10, disk, int64(len(disk.bytes))
	}
	return c
}
