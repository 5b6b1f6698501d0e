package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/format0"
	"nova/internal/retry"
	"nova/prod/gate"
	"nova/prod/meta"
)

var (
	// ErrOldFormat is wrapped by the error of whoever opens a cluster that awaits Upgrade.
	ErrOldFormat = errors.New("stop every process of the cluster, and run nova upgrade with its flags (for a data directory: nova upgrade --data DIR)")
	// ErrFormat0 is an ErrOldFormat that needs a migration.
	ErrFormat0 = fmt.Errorf("the metastore holds streams in format 0, which must be migrated first: %w", ErrOldFormat)
	// ErrUnknownFormat is wrapped by the error of whoever meets a format of a later release.
	ErrUnknownFormat = errors.New("this release is too old for it: upgrade nova")
)

// checkNotFormat0 refuses a cluster with streams in format 0, which would seem not to exist.
func checkNotFormat0(ctx context.Context, meta meta.Metastore) error {
	rows, err := meta.Get(ctx, []string{format0.CounterKey})
	if err != nil {
		return fmt.Errorf("read from the metastore which format the cluster has: %w", FailedRead{Err: err})
	}
	if rows[0].Outcome == core.OK {
		return ErrFormat0
	}
	return nil
}

// CheckCurrent refuses a cluster whose upgrade has not finished.
func CheckCurrent(m format.Membership) error {
	if m.ID == "" || m.IsCurrent() {
		return nil
	}
	return fmt.Errorf("%s has %s, and this release serves only format %s: %w", m.Cluster, m.Upgrade, format.Newest(), ErrOldFormat)
}

// WatchFormat returns an ErrUnknownFormat once the cluster has a format of a later release, and
// another error once it has another home or its metastore is refused: the process must stop then, even if
// it runs no star or auditor. It returns nil when the cluster is closed.
func (c *Cluster) WatchFormat() error {
	every := time.Duration(c.Dials.SessionTTL) * time.Millisecond
	for {
		if retry.Sleep(c.life, every) != nil {
			return nil
		}
		ctx, cancel := context.WithTimeout(c.life, every)
		m, _, err := c.ReadMembership(ctx)
		cancel()
		if errors.Is(err, ErrUnknownFormat) || errors.Is(err, gate.ErrSetBack) || errors.Is(err, gate.ErrSuperseded) || errors.Is(err, gate.ErrReplaced) {
			return err
		}
		if err == nil && m.ID == "" {
			return gate.ErrReplaced
		}
		if err == nil && m.Home() != c.identity.Home() {
			return fmt.Errorf("the primary bucket is %s now: start the process with it as the first --standard-bucket", m.Home())
		}
	}
}
