package store

import (
	"errors"
	"fmt"

	"nova/core"
)

// Disk is the room of a Backend. The zero value is a store without a limit.
type Disk struct {
	Bytes         int64 `json:"bytes"`
	FreeBytes     int64 `json:"free_bytes"`
	ReserveBytes  int64 `json:"reserve_bytes"` // with fewer free, appends are refused
	Inodes        int64 `json:"inodes"`        // 0: the file system has no limit
	FreeInodes    int64 `json:"free_inodes"`
	ReserveInodes int64 `json:"reserve_inodes"`
	SlotBytes     int64 `json:"slot_bytes,omitempty"` // those that await a rewrite count towards the reserve

	Volatile     string `json:"volatile,omitempty"`      // why the disk may lose synced files
	ClockProblem string `json:"clock_problem,omitempty"` // why the server's clock is not trusted
	ClockBehind  bool   `json:"clock_behind,omitempty"`  // appends are refused for that reason
	// Unproven is the part of the clock's time by which no record expires.
	Unproven core.Unproven `json:"unproven,omitzero"`
}

// Disk returns the room of the endpoint's Backend, if it has one.
func (e *Endpoint) Disk() Disk {
	if e.Backend() == nil {
		return Disk{}
	}
	return e.backend.Disk()
}

func (d Disk) String() string {
	text := fmt.Sprintf("%d of %d MiB free (reserve %d MiB)", d.FreeBytes>>20, d.Bytes>>20, d.ReserveBytes>>20)
	if d.Inodes > 0 {
		text += fmt.Sprintf(", %d of %d inodes free (reserve %d inodes)", d.FreeInodes, d.Inodes, d.ReserveInodes)
	}
	return text
}

// Lacks reports whether fewer than so many bytes, or inodes, are free.
func (d Disk) Lacks(bytes, inodes int64) bool {
	return d.Bytes > 0 && d.FreeBytes < bytes || d.Inodes > 0 && d.FreeInodes < inodes
}

// Admit returns why appends and new streams are refused, or nil.
func (d Disk) Admit() error {
	const full = "the server's disk is too full for appends and new streams, with %s: "
	switch {
	case d.ClockBehind:
		return errors.New(d.ClockProblem)
	case !d.Lacks(d.ReserveBytes, d.ReserveInodes):
		return nil
	case !d.Lacks(d.ReserveBytes-d.SlotBytes, d.ReserveInodes): // Even if all of them are yet to be rewritten.
		return fmt.Errorf(full+"wait. Recent appends take %d MiB until they are compacted and their shared objects are deleted, which makes enough room", d, d.SlotBytes>>20)
	}
	return fmt.Errorf(full+"the shared objects of recent appends (%d MiB) will be deleted. "+
		"If that is not enough, remove other files from the disk, or enlarge it. If records fill it, delete streams or shorten their retention", d, d.SlotBytes>>20)
}

// IsTight reports whether small slots should be written less often, since each takes a block and an
// inode for half an hour. That is so on a disk that is half full, unless it is large.
func (d Disk) IsTight() bool { return d.Lacks(min(d.Bytes/2, 8<<30), min(d.Inodes/2, 1<<20)) }
