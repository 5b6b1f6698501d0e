package daemon

import (
	"context"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/wait"
)

// Hold says how a Past is kept beyond the undo window.
type Hold struct {
	Name string        // the same in each run of one recovery
	For  time.Duration // that it outlasts an interruption, at least; 0: nothing is held
}

// renewals is how often a hold is renewed within Hold.For.
const renewals = 4

// holdTries is how often a hold is begun while a store does not answer.
const holdTries = 5

// pastHold renews the hold of a Past; see backup.TakeHold.
type pastHold struct {
	Hold
	c    *Cluster
	stop func() // ends the renewals

	held atomic.Bool

	turn   chan struct{} // has a token while a hold is being taken
	backup keys.Backup   // zero: none is chosen yet
}

func startHold(c *Cluster, options Hold) *pastHold {
	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	h := &pastHold{Hold: options, c: c, turn: make(chan struct{}, 1), stop: func() { cancel(); renewing.Wait() }}
	renewing.Go(func() {
		for h.For > 0 && wait.Sleep(ctx, h.For/renewals) == nil {
			_, _ = h.take(ctx, keys.Backup{}) // The next renewal is in time too.
		}
	})
	return h
}

func (h *pastHold) owner() uint32 { return format.CRC([]byte(h.Name)) }

// takeFor holds the backups that a restore to a time may choose, so that they last while it runs.
// The hold of the one that it has chosen reports any failure.
func (h *pastHold) takeFor(ctx context.Context, until core.Ms) {
	if h.For == 0 {
		return
	}
	list, err := h.c.listBackups(ctx)
	if err != nil || len(list.Backups) == 0 {
		return
	}
	all := list.Recoverable(list.Backups[0].Generation, h.c.Dials.ReadGrace)
	if i := slices.IndexFunc(all, func(b keys.Backup) bool { return b.Began <= until }); i >= 0 {
		_, _ = h.take(ctx, all[min(i+backup.Retained, len(all)-1)])
	}
}

// take holds a backup, or the last one again if it is zero. The verdict is that of backup.TakeHold.
func (h *pastHold) take(ctx context.Context, b keys.Backup) (v core.Verdict, err error) {
	h.turn <- struct{}{}
	defer func() { <-h.turn }()
	if b != (keys.Backup{}) {
		h.backup = b
	}
	if h.backup == (keys.Backup{}) {
		return core.Done, nil
	}
	hold := keys.Hold{Owner: h.owner(), Backup: h.backup}
	for try := range holdTries {
		if err = wait.Sleep(ctx, time.Duration(try)*time.Duration(h.c.Dials.BackoffFirst)*time.Millisecond); err != nil {
			return core.Again, err
		}
		if h.For > 0 {
			hold.Until = h.c.now() + core.Ms((h.For + h.For/renewals).Milliseconds())
		}
		var m backup.TakeHold
		v, err = h.c.runBackupMachine(ctx, func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, hold) })
		if h.held.Store(m.Held && v == core.Done); h.held.Load() {
			h.deleteBefore(ctx, hold.Until)
		}
		if err != nil || v != core.Again && !m.Unanswered {
			break
		}
	}
	return v, err
}

func (h *pastHold) release(ctx context.Context) {
	if h.stop(); h.For > 0 {
		h.deleteBefore(ctx, math.MaxInt64)
	}
}

// deleteBefore deletes the holds of this name that end before a time. What it fails to delete ends by itself.
func (h *pastHold) deleteBefore(ctx context.Context, until core.Ms) {
	host, err := h.c.newBackupHost(h.c.Log)
	if err != nil {
		return
	}
	defer host.endAsCrash() // It holds no lease.
	for _, store := range h.c.Stores.ByClass[core.Standard] {
		listed, _ := host.listAll(ctx, []core.Store{store}, keys.HoldsPrefix, "")
		for _, key := range listed {
			if old, err := keys.ParseHold(key); err == nil && old.Owner == h.owner() && old.Until < until {
				host.driver.Do(ctx, core.Delete(core.Obj{Store: store, Key: key}))
			}
		}
	}
}
