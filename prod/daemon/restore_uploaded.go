package daemon

import (
	"context"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/prod/s3store"
)

// checkUploaded refuses to restore a cluster that began in a directory from a bucket that its server
// has not moved to. Slots that an upload lacks would look like the end of their chain.
func checkUploaded(ctx context.Context, cl *Cluster, renamed map[string]string, m format.Membership, acceptLoss bool) error {
	const local = "local" // the name of a directory's store
	if m.Home() != local {
		return nil
	}
	given := cl.storeNames()
	if !slices.ContainsFunc(given, func(s core.Store) bool { return slices.Contains(m.Stores, s) }) {
		return fmt.Errorf("%s knows its bucket by the name local: give it as local=s3://%s", m.Cluster, given[0])
	}
	bucket := renamed[local]
	if bucket == "" || bucket == local || cl.objects[local] == nil || acceptLoss {
		return nil
	}
	receipts, err := cl.objects[local].Do(ctx, core.List(local, s3store.MovesPrefix, "", 1), nil)
	if err == nil && len(receipts.Items) == 0 {
		return fmt.Errorf("the upload in bucket %s was never compared with its directory, and may lack records: first start nova serve on that directory with --bucket local=s3://%[1]s. If the directory is lost, give --accept-loss", bucket)
	}
	return err
}
