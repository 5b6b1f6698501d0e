package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"nova/core"
	"nova/core/mirror"
	"nova/internal/retry"
)

// ErrLoss is wrapped by the error of a run whose source has missing or damaged objects.
var ErrLoss = errors.New("A whole copy cannot be made") //nolint:staticcheck // It begins a sentence.

// ErrRecentGap is wrapped beside ErrLoss if the source lacks only a slot that may never have been acknowledged.
var ErrRecentGap = errors.New("if a server has just crashed, that may be no loss: copy again in a minute")

func (c *copier) lossError(cause error, outcome string) error {
	return fmt.Errorf("%w. %w%s: put the object back, or give --accept-loss, which gives up what is missing, in the copy too. To see what is lost, run %s",
		cause, ErrLoss, outcome, c.command("verify"))
}

// unlessAccepted takes the error of a read of the source.
func (c *copier) unlessAccepted(err error) error {
	switch {
	case !errors.Is(err, errDamaged):
		return err
	case c.AcceptLoss:
		c.lossy.Store(true)
		c.Log.Warn("the copy lacks something that the source has lost", "err", err)
		return nil
	case c.hasEarlier:
		return c.lossError(err, ". An earlier copy is kept, since it may have what is lost")
	}
	return c.lossError(err, "")
}

// lacks takes something that the source has lost. Where there is no copy to keep, the rest is better than none.
func (c *copier) lacks(what string) error {
	if c.hasEarlier || c.AcceptLoss {
		return c.unlessAccepted(fmt.Errorf("%s lacks %s: %w", c.from.Place(), what, errDamaged))
	}
	c.lossy.Store(true)
	c.failAtEnd(errors.New(what))
	return nil
}

func (c *copier) failAtEnd(lacking error) {
	c.incomplete = c.lossError(fmt.Errorf("%s lacks %w", c.from.Place(), lacking), ", and the rest is copied")
}

// spares reports whether a read of the source has found damage in an object that the copy does not need.
// The next run leaves that out.
func (c *copier) spares(key string, err error) bool {
	if !errors.Is(err, errDamaged) || !c.isSpare(key) {
		return false
	}
	c.Log.Warn("a damaged object is left out, because the copy's index does not name it", "key", key)
	c.spared.Store(key, true)
	return true
}

// checkLog looks for holes in the change log, at which a restore of the copy would refuse.
func (c *copier) checkLog(ctx context.Context, recent *mirror.Recent) error {
	holes := recent.Holes()
	switch {
	case len(holes) == 0:
		return nil
	case c.appears(ctx, holes[0]): // It has landed during the listing.
		return errChanged
	}
	return c.lacks(holes[0])
}

// checkSlots looks for missing slots that the backup does not know.
func (c *copier) checkSlots(ctx context.Context, chosen []core.Item, recent *mirror.Recent) error {
	lost, gaps := recent.Missing(chosen)
	if len(lost) > 0 {
		return c.lacks(lost[0])
	}
	for _, gap := range gaps {
		if !slices.Contains(c.gaps, gap) {
			if c.appears(ctx, gap) {
				continue
			}
			c.gaps = append(c.gaps, gap) // The chain may have been cut there meanwhile.
			return errChanged
		}
		switch committed, err := c.wasCommitted(ctx, gap, chosen, recent); {
		case err != nil:
			return err
		case !committed && c.isStopped(): // A star that runs would have written the slot by now.
			c.Log.Warn("no server runs, and the last shared objects have a gap, as is normal after a crash: a restore ends before the gap", "missing", gap)
		case c.AcceptLoss:
			return c.lacks(gap)
		default: // An earlier copy lacks it too, or checkRemovals would have refused.
			c.failAtEnd(fmt.Errorf("%s, and has later shared objects (%w)", gap, ErrRecentGap))
		}
	}
	return nil
}

// wasCommitted reports whether a later slot proves that the slot of a gap was committed.
func (c *copier) wasCommitted(ctx context.Context, gap string, chosen []core.Item, recent *mirror.Recent) (bool, error) {
	for _, item := range mirror.Behind(gap, chosen) {
		tail, _, err := c.from.readTail(ctx, item)
		if err != nil && !errors.Is(err, errDamaged) {
			return false, err
		}
		if recent.Proves(gap, item.Key, &tail) {
			return true, nil
		}
	}
	return false, nil
}

// gapWait is how long a slot may take after a later one. It also lets an auditor cut the chain of a dead star.
const gapWait = 10 * time.Second

// appears waits for a slot. One that comes now was not acknowledged when the run began.
func (c *copier) appears(ctx context.Context, key string) bool {
	ctx, cancel := context.WithTimeout(ctx, gapWait)
	defer cancel()
	for {
		if reply, err := c.from.do(ctx, core.Stat(c.from.obj(key)), nil); err == nil && reply.Outcome == core.OK {
			return true
		}
		if retry.Sleep(ctx, gapWait/50) != nil {
			return false
		}
	}
}
