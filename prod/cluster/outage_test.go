package cluster

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/internal/shipped"
	"nova/prod/driver"
)

// gone is a store that does not answer until somebody sets it right.
type gone struct {
	driver.ObjectStore
	back atomic.Bool
}

func (g *gone) Do(context.Context, core.Op, *driver.Body) (core.Reply, error) {
	if g.back.Load() {
		return core.Reply{Outcome: core.Absent}, nil
	}
	return core.Reply{Outcome: core.Unknown}, errors.New("connection refused")
}

// An outage is over when the store is back, also for a process that has nothing to do.
func TestAnOutageEndsForAnIdleProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &gone{}
		b := &Buckets{Base: newBase(shipped.Dials(), slog.New(slog.DiscardHandler)), Routes: map[core.Store]driver.ObjectStore{"s": s}}
		c := b.WithRows(nil)
		op := core.Stat(core.Obj{Store: "s", Key: "k"})
		for range 10 {
			r, err := s.Do(t.Context(), op, nil)
			c.Incidents.Hear(c.Log, &op, r, err)
		}
		c.background.Go(c.watchOutages)
		time.Sleep(time.Minute)
		if len(c.Incidents.Away()) != 1 {
			t.Error("it is told that the store is back")
		}
		s.back.Store(true)
		time.Sleep(10 * time.Second)
		if away := c.Incidents.Away(); len(away) != 0 {
			t.Errorf("%v is told to be away", away)
		}
		c.Close()
	})
}
