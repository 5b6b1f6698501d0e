package client

import (
	"context"

	"nova/internal/positions"
	"nova/internal/vfs"
)

// WorkOn is Work with its positions on another file system.
func (c *Client) WorkOn(ctx context.Context, fs vfs.FS, w Worker) error {
	return c.workOn(ctx, positionsDisk{fs}, w)
}

type positionsDisk struct{ vfs.FS }

func (d positionsDisk) OpenFile(path string, flag int) (positions.DiskFile, error) {
	return d.FS.OpenFile(path, flag)
}
