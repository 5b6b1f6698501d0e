package status

import (
	"context"
	"fmt"
	"strings"

	"nova/core"
	"nova/prod/usage"
)

// oldVersions says where the bytes of a deleted object may remain, or returns "" if no bucket keeps old versions.
func (o *Overview) oldVersions(ctx context.Context) (string, error) {
	reports, err := usage.Reports(ctx, o.Meta)
	if err != nil {
		return "", err
	}
	var places []string
	for _, name := range o.Identity().Stores {
		if o.Identity().IsRetired(name) {
			continue
		}
		switch versioned, known := o.isVersioned(ctx, name, reports); {
		case versioned:
			places = append(places, "bucket "+string(name))
		case !known:
			places = append(places, fmt.Sprintf("bucket %s, whose versioning neither this command nor an auditor has seen", name))
		}
	}
	if places == nil {
		return "", nil
	}
	return "in old versions in " + strings.Join(places, " and "), nil
}

// isVersioned asks a store. Of one that hides its settings only a write tells, so there it goes by the processes' probes.
func (o *Overview) isVersioned(ctx context.Context, name core.Store, reports []usage.Report) (versioned, known bool) {
	if store := o.stores[name]; store != nil {
		ctx, cancel := context.WithTimeout(ctx, storeWithin)
		defer cancel()
		if versioned, known = store.ReadVersioned(ctx); known {
			return versioned, true
		}
	}
	for i := range reports {
		is, knows := reports[i].Versioned[name]
		versioned, known = versioned || is, known || knows
	}
	return versioned, known
}

// tellAbsent sets the state of an object that no longer exists: to gone, unless a bucket may have a version of it.
func (o *Overview) tellAbsent(ctx context.Context, e *Explanation, gone string) error {
	versions, err := o.oldVersions(ctx)
	e.State = gone
	if versions != "" {
		e.State = "absent: its bytes may remain " + versions
	}
	return err
}
