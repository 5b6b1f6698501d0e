// Package newcluster has the rows that select a cluster's protocol. Scripts, bounded models and
// tests of machines begin with them, because machines fall back to format 1 in an empty metastore.
//
// A test in prod/daemon compares the rows with those of a real cluster. Another in scenarios/tree
// lists who may ask for an old format.
package newcluster

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// Rows returns the transaction that writes what nova init and the first star leave in the metastore.
func Rows(d *core.Dials, stores *core.Stores) core.Op { return InFormat(format.Newest(), d, stores) }

// InFormat is Rows for a test whose subject is an old format. It replaces the rows of a newer one.
func InFormat(v format.Version, d *core.Dials, stores *core.Stores) core.Op {
	cluster := format.Membership{
		Cluster:   format.Cluster{ID: "test"},
		Stores:    slices.Compact(slices.Sorted(slices.Values(slices.Concat(stores.ByClass[:]...)))),
		Agreement: format.AgreementOf(d),
	}
	notices := core.Del(keys.Notices)
	if v >= format.Format2 {
		cluster.Upgrade.To = v
		notices = core.Put(keys.Notices, "")
	}
	return core.Txn(
		core.Put(keys.ClusterKey, cluster.Encode()),
		core.Put(keys.GenerationKey, format.EncodeGeneration(1, v)),
		notices,
	)
}
