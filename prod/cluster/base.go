package cluster

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/internal/remedy"
)

// Base is what a process knows of a cluster, whichever parts of it are open. Metadata, Buckets and Cluster share it.
type Base struct {
	Dials core.Dials
	Log   *slog.Logger
	Spell remedy.Speller // see Config

	identity format.Membership                 // as it was read at the start
	latest   atomic.Pointer[format.Membership] // as it was read last; nil: as at the start
	clock    func() core.Ms

	life       context.Context // ends with Close
	end        context.CancelFunc
	background sync.WaitGroup // what runs until then, unless it ends by itself
}

func newBase(dials core.Dials, log *slog.Logger) *Base {
	b := &Base{Dials: dials, Log: log, clock: WallClock}
	b.life, b.end = context.WithCancel(context.Background())
	return b
}

// WallClock is the clock of every process of production: the wall clock in ms.
func WallClock() core.Ms { return core.Ms(time.Now().UnixMilli()) }

// Now reads the clock by which the process dates records and changes.
func (c *Base) Now() core.Ms { return c.clock() }

// Identity says who the cluster is, and which stores are its own.
func (c *Base) Identity() format.Membership { return c.identity }

// UndoWindow returns for how long a change can be undone.
func (c *Base) UndoWindow() core.Ms { return c.Dials.ReadGrace }

// Go runs work in the background. Close ends its context, and waits for it.
func (c *Base) Go(work func(context.Context)) { c.background.Go(func() { work(c.life) }) }

// Close ends the work in the background. The metastore is its owner's to close.
func (c *Base) Close() {
	c.end()
	c.background.Wait()
}
