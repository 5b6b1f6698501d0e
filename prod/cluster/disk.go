package cluster

import (
	"fmt"

	"nova/core/backup"
	"nova/prod/pressure/erasure"
	"nova/prod/store"
)

// admitToDisk is Disk.Admit, and says when there will be room.
func (c *Cluster) admitToDisk(disk store.Disk) error {
	err := disk.Admit()
	if err == nil || disk.ClockBehind {
		return err
	}
	var list backup.List
	if c.Gate != nil {
		list = c.Gate.LastListing()
	}
	outlook := erasure.Of(&c.Dials, &list, c.Now())
	return fmt.Errorf("%w. %s", err, outlook.ForFullDisk())
}

// DiskRoom returns how many more bytes the server's disk takes before appends are refused, or nil if it has buckets.
func (c *Buckets) DiskRoom() *int64 {
	disk := c.Endpoint.Disk()
	if disk.Bytes == 0 {
		return nil
	}
	return new(disk.FreeBytes - disk.ReserveBytes)
}
