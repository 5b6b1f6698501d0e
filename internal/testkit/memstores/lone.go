package memstores

import (
	"context"

	"nova/core"
	"nova/core/format"
	"nova/prod/driver"
)

// Lone completes a test's store for nova verify: it has no upload, no other cluster and no abandoned file.
type Lone struct{ driver.ObjectStore }

// Uploads lists none.
func (Lone) Uploads(context.Context, func(core.Item)) (more bool, err error) { return false, nil }

// Clusters lists none.
func (Lone) Clusters(context.Context) ([]format.Cluster, error) { return nil, nil }

// Abandoned counts none.
func (Lone) Abandoned() (int, error) { return 0, nil }

// Bucket has no name.
func (Lone) Bucket() string { return "" }

// Place is nowhere.
func (Lone) Place() string { return "" }
