package upgrade

import (
	"context"
	"fmt"
	"time"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/wait"
	"nova/prod/daemon"
	"nova/prod/exec"
)

const (
	// etcdWithin bounds a step's requests to etcd.
	etcdWithin = 30 * time.Second
	// leaseSlack is how much longer than its TTL a lease may last: etcd extends leases as it starts.
	leaseSlack = 3 * time.Second
	// maxProcesses is more stars, or auditors, than a cluster has.
	maxProcesses = 100_000
)

// awaitNone fails if a process that is in the way stays registered. The registration of a process
// that was killed is given time to expire.
func awaitNone(ctx context.Context, c daemon.Config, inTheWay func(process string) bool, remedy string) error {
	deadline := time.Now().Add(time.Duration(c.Dials.SessionTTL)*time.Millisecond + leaseSlack)
	for {
		found, err := registered(ctx, c.Meta, inTheWay)
		if err != nil || len(found) == 0 {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%q are running: %s", found, remedy)
		}
		if err := wait.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
}

// registered names the stars and auditors whose process names match.
func registered(ctx context.Context, meta exec.Database, match func(process string) bool) (found []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, etcdWithin)
	defer cancel()
	for _, rows := range []func() (from, end string){keys.StarsRange, keys.AuditorsRange} {
		from, end := rows()
		page, err := meta.Rows(ctx, 0, from, end, maxProcesses)
		if err != nil {
			return nil, err
		}
		for _, row := range page.Rows {
			if process, err := keys.ParseAuditor(row.Key); err == nil && match(process) {
				found = append(found, "auditor "+process)
			} else if name, err := keys.ParseStar(row.Key); err == nil {
				if star, err := format.DecodeStar(row.Val); err != nil || match(star.Process) { // Format 0 does not decode.
					found = append(found, "star "+name)
				}
			}
		}
	}
	return found, nil
}
