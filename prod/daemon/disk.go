package daemon

// DiskRoom returns how many more bytes the server's disk takes before appends are refused, or nil if it has buckets.
func (c *Cluster) DiskRoom() *int64 {
	disk := c.s3.Disk()
	if disk.Bytes == 0 {
		return nil
	}
	return new(disk.FreeBytes - disk.ReserveBytes)
}
