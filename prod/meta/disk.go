package meta

import (
	"fmt"

	"nova/core"
)

// Disk is the room of a metastore that runs inside a server, which ends if that disk is full.
// The zero value is a disk without a limit, or one whose file system reports no size.
type Disk struct {
	Folder       string `json:"folder"`
	Bytes        int64  `json:"bytes"`
	FreeBytes    int64  `json:"free_bytes"`
	ReserveBytes int64  `json:"reserve_bytes"` // with fewer free, appends are refused
	FileBytes    int64  `json:"file_bytes"`    // of the metastore
}

func (d Disk) String() string {
	return fmt.Sprintf("%d of %d MiB free (reserve %d MiB)", d.FreeBytes>>20, d.Bytes>>20, d.ReserveBytes>>20)
}

// Room is how many more bytes the disk takes before appends are refused. It is negative while they are.
func (d Disk) Room() int64 { return d.FreeBytes - d.ReserveBytes }

// Admit returns why appends and new streams are refused, or nil.
func (d Disk) Admit() error {
	if d.Room() >= 0 {
		return nil
	}
	return fmt.Errorf("the server's disk is too full for appends and new streams, with %s: remove other files from it, or enlarge it. "+
		"The metastore takes %d MiB there, in %s", d, d.FileBytes>>20, d.Folder)
}

// Bound lowers a quota to the use and the room together.
func (d Disk) Bound(s core.Space) core.Space {
	if d.Bytes > 0 && s.InUse > 0 {
		s.Quota = min(s.Quota, s.InUse+max(d.Room(), 0))
	}
	return s
}
