// Package newcluster has the rows with which scripts, bounded models and tests of machines begin. A test in
// prod/cluster compares them with those of a real cluster.
package newcluster

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// Rows returns the transaction that writes what nova init and the first star leave in the metastore.
func Rows(d *core.Dials, stores *core.Stores) core.Op {
	cluster := format.Membership{
		Cluster:   format.Cluster{ID: "test"},
		Stores:    slices.Compact(slices.Sorted(slices.Values(slices.Concat(stores.ByClass[:]...)))),
		Agreement: format.AgreementOf(d),
		Upgrade:   format.Upgrade{To: format.Newest()},
	}
	return core.Txn(
		core.Put(keys.ClusterKey, cluster.Encode()),
		core.Put(keys.GenerationKey, format.EncodeGeneration(1, format.Newest())),
		plan.EnableNotices(),
	)
}
