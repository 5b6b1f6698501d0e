package daemon

import (
	"context"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/internal/wait"
	"nova/prod/s3store"
)

// settingsEvery lets two reads of a bucket's settings fail within an hour. Lifecycle rules act after a day at the earliest.
const settingsEvery = 15 * time.Minute

// watchBucket labels the cluster's folder in a bucket, and reports the bucket's dangerous settings, until ctx ends.
// The probe has judged those of the start.
func (c *Cluster) watchBucket(ctx context.Context, name core.Store) {
	s, ok := directStore(c.objects[name]).(*s3store.Store)
	if !ok {
		return
	}
	defer c.files.SetDangers(s.Bucket(), nil)
	for labelled := false; !c.isRetired(name); {
		labelled = labelled || c.labelFolder(ctx, s)
		if wait.Sleep(ctx, settingsEvery) != nil {
			return
		}
		c.checkSettings(ctx, s)
	}
}

func (c *Cluster) labelFolder(ctx context.Context, s *s3store.Store) bool {
	err := retry.Policy{Tries: 4, Backoff: time.Second, Within: admitWithin}.Do(ctx, func(ctx context.Context) (bool, error) {
		err := s.LabelFolder(ctx)
		return err == nil, err
	})
	if err != nil && ctx.Err() == nil {
		c.Log.Info("the cluster's folder is not labelled yet, so a restore may have to list its deleted keys", "err", err)
	}
	return err == nil
}

// checkSettings leaves the last report as it is if the store does not answer.
func (c *Cluster) checkSettings(ctx context.Context, s *s3store.Store) {
	ctx, cancel := context.WithTimeout(ctx, admitWithin)
	defer cancel()
	dangers, err := s.Dangers(ctx)
	if err != nil {
		return
	}
	c.files.SetDangers(s.Bucket(), dangers)
	for _, danger := range dangers {
		c.Log.Error("a bucket's settings are unsafe, and no process will start on it", "bucket", s.Bucket(), "why", danger)
	}
}
