package etcd

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// History returns the oldest and the newest revision that etcd can read. Oldest is 1 if etcd was
// never compacted. etcd does not report it, so it is found by bisection; knownOldest, an earlier
// result or 0, saves that while nothing has changed.
func (d Database) History(ctx context.Context, knownOldest int64) (oldest, newest int64, err error) {
	key := d.Prefix + "history" // Any key will do.
	now, err := d.Client.Get(ctx, key)
	if err != nil {
		return 0, 0, fmt.Errorf("read the metastore's revision: %w", err)
	}
	oldest, newest = max(knownOldest, 1), now.Header.Revision
	for try, readable := oldest, newest; oldest < readable; try = oldest + (readable-oldest)/2 {
		switch _, err := d.Client.Get(ctx, key, clientv3.WithRev(try)); {
		case err == nil:
			readable = try
		case errors.Is(err, rpctypes.ErrCompacted):
			oldest = try + 1
		default:
			return 0, 0, fmt.Errorf("read the metastore at revision %d: %w", try, err)
		}
	}
	return oldest, newest, nil
}
