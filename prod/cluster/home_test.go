package cluster

import (
	"context"
	"testing"

	"nova/core"
	"nova/core/keys"
	"nova/prod/driver"
)

// answering is a store that answers every request alike.
type answering struct {
	driver.ObjectStore
	outcome core.Outcome
}

func (s answering) Do(context.Context, core.Op, *driver.Body) (core.Reply, error) {
	return core.Reply{Outcome: s.outcome}, nil
}

func TestSlotsStayWhileTheHomeDoesNotAnswer(t *testing.T) {
	slot := keys.Slot("star", 1, 0)
	for _, c := range []struct {
		home    core.Outcome
		from    core.Store
		key     string
		refused bool
	}{
		{core.Unknown, "second", slot, true}, {core.Refused, "second", slot, true},
		{core.Absent, "second", slot, false}, {core.Unknown, "home", slot, false}, {core.Unknown, "second", keys.LogsPrefix + "x", false},
	} {
		b := Buckets{Routes: map[core.Store]driver.ObjectStore{"home": answering{outcome: c.home}}}
		b.Stores.ByClass[core.Standard] = []core.Store{"home", "second"}
		if err := b.checkSlotsStay(t.Context(), c.from, []string{c.key}); (err != nil) != c.refused {
			t.Errorf("the home answers %v, and a delete of %s from %s gets %v", c.home, c.key, c.from, err)
		}
	}
}
