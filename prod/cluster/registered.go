package cluster

import (
	"context"
	"fmt"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/meta"
)

const (
	// StepWithin bounds the few requests of a step to the metastore.
	StepWithin = 30 * time.Second
	// leaseSlack is how much longer than its TTL a lease may last: etcd extends leases as it starts.
	leaseSlack = 3 * time.Second
	// maxProcesses is more stars, or auditors, than a cluster has.
	maxProcesses = 100_000
)

// AwaitStopped fails if a star or an auditor stays registered. The registration of one that was killed is given time
// to expire.
func AwaitStopped(ctx context.Context, meta meta.Database, d *core.Dials) error {
	deadline := time.Now().Add(time.Duration(d.SessionTTL)*time.Millisecond + leaseSlack)
	for {
		found, err := registered(ctx, meta)
		if err != nil || len(found) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%q are running: stop them first", found)
		}
		if err := retry.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// registered names the stars and auditors that run.
func registered(ctx context.Context, meta meta.Database) (found []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, StepWithin)
	defer cancel()
	for _, rows := range []func() (from, end string){keys.StarsRange, keys.AuditorsRange} {
		from, end := rows()
		page, err := meta.Rows(ctx, 0, from, end, maxProcesses)
		if err != nil {
			return nil, fmt.Errorf("ask the metastore whether a server or an auditor runs: %w", FailedRead{Err: err})
		}
		for _, row := range page.Rows { // Some are pauses.
			if process, err := keys.ParseAuditor(row.Key); err == nil {
				found = append(found, "auditor "+process)
			} else if name, err := keys.ParseStar(row.Key); err == nil {
				found = append(found, "server "+name)
			}
		}
	}
	return found, nil
}
