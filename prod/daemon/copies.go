package daemon

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/metric"

	"nova/prod/mirror"
)

// copiesReadEvery bounds the requests that scrapes send to a bucket for the history of its copies.
const copiesReadEvery = time.Minute

// copyMetrics are reported by auditors, once the home has answered.
func copyMetrics(m metric.Meter, c *Cluster) error {
	age, err := m.Float64ObservableGauge("nova.backup.copy.age", metric.WithUnit("s"), metric.WithDescription("time since the newest whole nova backup copy began; infinite without one"))
	if err != nil {
		return err
	}
	failures, err := m.Int64ObservableGauge("nova.backup.copy.failures", metric.WithDescription("targets to which the last nova backup copy has failed"))
	if err != nil {
		return err
	}
	type reading struct {
		mirror.History
		at time.Time
	}
	var last atomic.Pointer[reading]
	_, err = m.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		if len(c.auditing.all()) == 0 {
			return nil
		}
		known := last.Load()
		if known == nil || !c.s3.About().Networked || time.Since(known.at) >= copiesReadEvery {
			if h, err := c.copyHistory(ctx); err == nil {
				known = &reading{h, time.Now()}
				last.Store(known)
			}
		}
		if known == nil {
			return nil
		}
		seconds := math.Inf(1)
		if newest := known.Newest(); newest.To != "" {
			seconds = float64(max(WallClock()-newest.Began, 0)) / 1000
		}
		o.ObserveFloat64(age, seconds)
		o.ObserveInt64(failures, int64(len(known.Failures)))
		return nil
	}, age, failures)
	return err
}

func (c *Buckets) copyHistory(ctx context.Context) (mirror.History, error) {
	home := c.Bucket(c.identity.Home()).Store
	if home == nil || slices.Contains(c.incidents.Away(), string(home.Name())) {
		return mirror.History{}, errStoreUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	return mirror.ReadHistory(ctx, home)
}
