package cluster

import (
	"errors"
	"fmt"

	"nova/core"
	"nova/prod/store"
)

// UseSinglePuts sets dials so that every object is written in one request.
func UseSinglePuts(d *core.Dials) error {
	if d.OutputCap > 1<<30 {
		return fmt.Errorf("--denorm-output-cap-mib is %d: give at most 1024 with --s3-single-put, or on a store where an object is always one request", d.OutputCap>>20)
	}
	d.PartMin, d.PartMax, d.PartCount = d.OutputCap, 4<<30, 1
	return nil
}

// avoidUploads turns to single PUTs if that is all that a store's refusal asks for, and returns any
// other error as it is. No machine may have begun: they plan their parts by the dials.
func (c *Buckets) avoidUploads(refusal error) error {
	if !errors.Is(refusal, store.ErrUploads) {
		return refusal
	}
	if err := UseSinglePuts(&c.Dials); err != nil {
		return fmt.Errorf("%w: %w", refusal, err)
	}
	c.Endpoint.UseSinglePut()
	c.Log.Info("a store's multipart uploads are missing or unsafe, so each object is sent in one request", "cause", refusal.Error())
	return nil
}
