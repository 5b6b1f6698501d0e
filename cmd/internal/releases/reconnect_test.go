package releases

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"nova/cmd/internal/upgrade"
	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/meta"
)

// lastWrite keeps the context of the last transaction, which leads to the check of connections.
type lastWrite struct {
	ctx atomic.Pointer[context.Context]
}

func (l *lastWrite) txn(ctx context.Context, s meta.Session, writes []core.Write) (core.Reply, error) {
	l.ctx.Store(&ctx)
	return s.Txn(ctx, writes)
}

// What answers after a reconnection may lack the rows of the copies that were verified.
func TestAMigrationEndsAtAReconnection(t *testing.T) {
	tier.Long(t)
	f := openFixture(t, release0)
	before, o, config := oldObjects(t, f.dir), f.options(), f.config
	last := &lastWrite{}
	config.Meta = &intercepted{config.Meta, last.txn}
	o.Sync = func() { // The fixture's client reports no number by itself.
		meta.MayUseConnection(*last.ctx.Load(), 1)
		meta.MayUseConnection(*last.ctx.Load(), 2)
	}
	err := upgrade.Run(t.Context(), config, o)
	if err == nil || !strings.Contains(err.Error(), "connections to the metastore were lost") || !slices.Equal(before, oldObjects(t, f.dir)) {
		t.Fatalf("across a reconnection: %v", err)
	}
	f.expireLeases()
	must(t, f.upgrade())
	f.checkMigrated()
}
