package restore

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/retry"
	"nova/prod/cluster"
)

// Hold says how a Past is kept beyond the undo window.
type Hold struct {
	Name string        // the same in each run of one recovery
	For  time.Duration // that it outlasts an interruption, at least; 0: nothing is held

	About Recovery // for whoever lists the holds
}

// renewals is how often a hold is renewed within Hold.For.
const renewals = 4

// holdTries is how often a hold is begun while a store does not answer.
const holdTries = 5

// shortenedHold is how long after the newest backup a hold ends that auditors would otherwise delete.
const shortenedHold = backup.LongestHold * 3 / 4

// pastHold renews the hold of a Past; see backup.TakeHold.
type pastHold struct {
	Hold
	c    *cluster.Buckets
	stop func() // ends the renewals

	held atomic.Bool

	turn   chan struct{} // has a token while a hold is being taken
	backup keys.Backup   // zero: none is chosen yet
	former []uint32      // the owners that it had before a rename, until their holds are deleted
	// The ends of the last holds. They rise, because only a new key replaces a hold and its description.
	until, shortened core.Ms
}

func startHold(c *cluster.Buckets, options Hold) *pastHold {
	ctx, cancel := context.WithCancel(context.Background())
	var renewing sync.WaitGroup
	h := &pastHold{Hold: options, c: c, turn: make(chan struct{}, 1), stop: func() { cancel(); renewing.Wait() }}
	renewing.Go(func() {
		for h.For > 0 && retry.Sleep(ctx, h.For/renewals) == nil {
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
	list, err := h.c.ListBackups(ctx)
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
		if err = retry.Sleep(ctx, time.Duration(try)*time.Duration(h.c.Dials.BackoffFirst)*time.Millisecond); err != nil {
			return core.Again, err
		}
		if h.For > 0 {
			h.until = max(h.c.Now()+core.Ms((h.For+h.For/renewals).Milliseconds()), h.until+1)
			hold.Until = h.until
		}
		var m *backup.TakeHold
		m, v, err = h.write(ctx, hold)
		// Auditors delete the hold if this clock is far ahead. It also looks so while backups fail, so both are written.
		if v == core.Done && m.Held && hold.Until > m.Newest()+backup.LongestHold {
			h.shortened = max(m.Newest()+shortenedHold, h.shortened+1)
			hold.Until = h.shortened
			m, v, err = h.write(ctx, hold)
		}
		h.held.Store(m.Held && v == core.Done)
		if h.held.Load() {
			_ = deleteHolds(ctx, h.c, hold.Owner, hold.Until) // What stays ends by itself.
			h.deleteFormer(ctx)
		}
		if err != nil || v != core.Again && !m.Unanswered {
			break
		}
	}
	return v, err
}

func (h *pastHold) rename(ctx context.Context, name string, about Recovery) {
	h.turn <- struct{}{}
	h.former = append(h.former, h.owner())
	h.Name, h.About = name, about
	<-h.turn
	wasHeld := h.held.Load()
	_, _ = h.take(ctx, keys.Backup{}) // The earlier hold lasts until a renewal succeeds.
	h.held.CompareAndSwap(false, wasHeld)
}

func (h *pastHold) deleteFormer(ctx context.Context) {
	h.former = slices.DeleteFunc(h.former, func(owner uint32) bool { return deleteHolds(ctx, h.c, owner, math.MaxInt64) == nil })
}

func (h *pastHold) write(ctx context.Context, hold keys.Hold) (*backup.TakeHold, core.Verdict, error) {
	about, _ := json.Marshal(h.About) // This type cannot fail.
	m := &backup.TakeHold{About: string(about)}
	v, err := h.c.RunToVerdict(ctx, func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, hold) })
	return m, v, err
}

func (h *pastHold) release(ctx context.Context) {
	h.stop()
	if h.For > 0 {
		_ = deleteHolds(ctx, h.c, h.owner(), math.MaxInt64) // What stays ends by itself.
		h.deleteFormer(ctx)
	}
}
