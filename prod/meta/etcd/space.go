package etcd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"nova/core"
)

// Space asks one member how full it is, and whether etcd's space alarm is raised. Quota is 0 if
// the member reports none. Unlike Health it opens no connection, so it can be called every second.
func (d Database) Space(ctx context.Context) (member uint64, space core.Space, alarm bool, err error) {
	r, err := d.status(ctx)
	if err != nil {
		return 0, space, false, fmt.Errorf("ask the metastore for its size: %w", err)
	}
	alarm = slices.ContainsFunc(r.Errors, func(e string) bool { return strings.Contains(e, etcdserverpb.AlarmType_NOSPACE.String()) })
	return r.GetHeader().GetMemberId(), core.Space{InUse: r.DbSizeInUse, Quota: max(r.DbSizeQuota, 0)}, alarm, nil
}

func (d Database) status(ctx context.Context) (*etcdserverpb.StatusResponse, error) {
	if conn := d.Client.ActiveConnection(); conn != nil {
		return etcdserverpb.NewMaintenanceClient(conn).Status(ctx, &etcdserverpb.StatusRequest{})
	}
	r, err := d.Client.Status(ctx, "") // a server in this process
	return (*etcdserverpb.StatusResponse)(r), err
}
