package server

import (
	"context"
	"errors"
	"testing"

	"nova/core"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/start"
)

// Two failures in a row without a known cause end a server, and it then reports only the second.
func TestAFailedReadOfTheMetastoreHasAKnownCause(t *testing.T) {
	dials := cluster.Brisk()
	failing := memstores.NewTable(&dials, func(context.Context, string, func() core.Reply) (core.Reply, error) {
		return core.Reply{}, steptest.ErrFault
	})
	a := &attempt{life: &life{}, Connection: Connection{Config: cluster.Config{Meta: failing}}}
	_, ofCluster := a.readCluster(t.Context())
	_, ofRestore := restore.CompareRestore(t.Context(), a.Config, restore.Options{})
	for _, err := range []error{ofCluster, a.examineEmpty(t.Context()), ofRestore} {
		if !errors.Is(err, steptest.ErrFault) || classify(err) != start.Temporary {
			t.Errorf("%v counts as failure %d", err, classify(err))
		}
	}
}
