package server

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/prod/cluster"
	"nova/prod/gate"
	"nova/prod/meta"
	"nova/prod/restore"
	"nova/prod/roster"
)

var errReplaced = errors.New("the metastore was restarted or replaced during the start")

const (
	probeEvery, probeWithin = time.Second, 5 * time.Second
	// stallRetries is how many retries without progress make a stall. A long backup shows none, and may fail once.
	stallRetries = 3
)

// watchdog ends an attempt whose facts are of another metastore than the one that answers now. It also ends one
// that is stuck, since that keeps the turn from a server that could finish.
type watchdog struct {
	connection atomic.Uint64 // the first; see meta.MayUseConnection
	contender  atomic.Pointer[restore.Contender]

	mu         sync.Mutex
	progress   progress
	progressed time.Time
	retries    [2]int // of the restore: at that time, and now
}

// progress is what changes while a restore advances.
type progress struct {
	phase corerestore.Phase
	done  int64
}

// start returns the context of an attempt. By default it may be stuck for a minute.
func (w *watchdog) start(outer context.Context, c *cluster.Config) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(outer)
	patience := 2 * gate.CheckEvery(&c.Dials)
	var watching sync.WaitGroup
	_ = w.probe(ctx, c.Meta) // It learns the connection before any fact is read.
	watching.Go(func() {
		answered := time.Now()
		for range roster.Ticks(ctx, probeEvery) {
			err, contender := w.probe(ctx, c.Meta), w.contender.Load()
			switch {
			case errors.Is(err, errReplaced), err != nil && time.Since(answered) > patience:
				cancel(err)
			case contender != nil && contender.Silence() > patience:
				cancel(fmt.Errorf("no standard bucket has answered for %v", patience))
			case w.hasStalled(patience):
				cancel(fmt.Errorf("the restore has made no progress for %v", patience))
			case err == nil:
				answered = time.Now()
			}
		}
	})
	return ctx, func() {
		cancel(nil)
		watching.Wait()
	}
}

// probe fails unless the metastore answers, and has been running since the first probe.
func (w *watchdog) probe(ctx context.Context, db meta.Database) error {
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	var replaced atomic.Bool
	ctx = meta.WithConnectionCheck(ctx, func(connection uint64) bool {
		w.connection.CompareAndSwap(0, connection)
		replaced.Store(connection != w.connection.Load())
		return true
	})
	_, err := db.Rows(ctx, 0, keys.RestoringKey, keys.RestoringKey+"\x00", 1)
	if replaced.Load() || errors.Is(err, meta.ErrNoDatabase) {
		return errReplaced
	}
	return err
}

// note is the Progress of a restore.
func (w *watchdog) note(r corerestore.Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.retries[1] = r.Retries
	if now := (progress{r.Phase, r.Rows + r.Changes + r.Slots + r.Chains}); now != w.progress || w.progressed.IsZero() {
		w.progress, w.progressed, w.retries[0] = now, time.Now(), r.Retries
	}
}

func (w *watchdog) hasStalled(patience time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.retries[1]-w.retries[0] >= stallRetries && time.Since(w.progressed) > patience
}

func (w *watchdog) endContender() {
	if contender := w.contender.Swap(nil); contender != nil {
		contender.Close()
	}
}
