package cluster

import (
	"context"
	"errors"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/store"
)

const (
	// settingsEvery lets two reads of a bucket's settings fail within an hour. Lifecycle rules act after a day at the earliest.
	settingsEvery = 15 * time.Minute
	// recheckEvery is the number of those reads between two checks of a store's behaviour, which take about 40 requests.
	recheckEvery = 3
	// confirmAfter is the pause before a failed check is repeated. Stores also answer 403 while credentials are renewed.
	confirmAfter = time.Minute
)

// WatchBucket labels the cluster's folder in a bucket, and reports what the next start would refuse or warn of,
// until ctx ends.
func (c *Cluster) WatchBucket(ctx context.Context, name core.Store) {
	s := c.Bucket(name).Store
	defer c.reportBucket(s.Bucket(), store.Verdict{}, nil)
	var unfit error
	for labelled, untilRecheck := false, recheckEvery; !c.IsRetired(name); {
		c.reportBucket(s.Bucket(), s.Verdict(), unfit)
		labelled = labelled || c.labelFolder(ctx, s)
		if retry.Sleep(ctx, settingsEvery) != nil {
			return
		}
		readSettings(ctx, s)
		if untilRecheck--; untilRecheck > 0 || c.unprobed {
			continue
		}
		switch err := c.recheck(ctx, s); { // Without an answer the last result stays, and the next round tries again.
		case err == nil:
			unfit, untilRecheck = nil, recheckEvery
		case errors.Is(err, store.ErrAbility):
			unfit = err
		}
	}
}

func (c *Buckets) labelFolder(ctx context.Context, s *store.Store) bool {
	err := retry.Policy{Tries: 4, Backoff: time.Second, Within: AdmitWithin}.Do(ctx, func(ctx context.Context) (bool, error) {
		err := s.LabelFolder(ctx)
		return err == nil, err
	})
	if err != nil && ctx.Err() == nil {
		c.Log.Info("the cluster's folder is not labelled yet, so a restore may have to list its deleted keys", "err", err)
	}
	return err == nil
}

// readSettings leaves the store's verdict as it is if the store does not answer.
func readSettings(ctx context.Context, s *store.Store) {
	ctx, cancel := context.WithTimeout(ctx, AdmitWithin)
	defer cancel()
	_, _ = s.Dangers(ctx)
}

// recheck returns a refusal only if a second check confirms it.
func (c *Buckets) recheck(ctx context.Context, s *store.Store) error {
	once := func() error {
		ctx, cancel := context.WithTimeout(ctx, max(AdmitWithin, AdmitRequests*c.Endpoint.Latency()))
		defer cancel()
		return s.Recheck(ctx)
	}
	if err := once(); !errors.Is(err, store.ErrAbility) {
		return err
	}
	if err := retry.Sleep(ctx, confirmAfter); err != nil {
		return err
	}
	return once()
}

// reportBucket puts a bucket's dangers into the log, the status and a metric.
func (c *Cluster) reportBucket(bucket string, v store.Verdict, unfit error) {
	if unfit != nil {
		v.Dangers = append(v.Dangers, "no process would start on it: "+unfit.Error())
	}
	c.Files.SetDangers(bucket, v.Dangers)
	for _, danger := range v.Dangers {
		c.Log.Error("a bucket is unsafe", "bucket", bucket, "why", danger)
	}
}

// versionedStores is usage.Report.Versioned.
func (c *Buckets) versionedStores() map[core.Store]bool {
	all := map[core.Store]bool{}
	for name, b := range c.byName {
		if versioned, known := b.Versioned(); known {
			all[name] = versioned
		}
	}
	return all
}
