package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/keys"
	copies "nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/prod/cluster"
	"nova/prod/mirror"
	"nova/prod/store"
)

// judgeDates compares the dates of the slots that a restore has left out with their stores' own times. It adds a loss
// for each that a wrong clock has dated, and withdraws those that only waiting appends have caused.
func (p *Past) judgeDates(ctx context.Context, late []corerestore.LateSlot, until core.Ms) error {
	c := p.cluster
	for _, l := range late {
		key := keys.Slot(l.Star, l.Epoch, l.Slot)
		written, err := firstWritten(ctx, c.Buckets, l.Class, key)
		switch {
		case err != nil:
			return err
		case written == 0:
		case l.What == "" && l.WrittenTooEarly(written, until, &c.Dials):
			l.What = fmt.Sprintf("shared object %s was written by the time to recover, but a clock that was %v ahead has dated it later: a stream may lack "+
				"the records from that object on. To get them, give a time that is later by as much", key, (time.Duration(l.Date-written) * time.Millisecond).Round(time.Second))
			p.Losses, p.OfSlots = append(p.Losses, l.What), append(p.OfSlots, l.SlotLoss)
		case l.Earlier != 0:
			earlier, unanswered := firstWritten(ctx, c.Buckets, l.Class, keys.Slot(l.Star, l.Epoch, l.Earlier))
			copied, untraced := p.copiedUntil(ctx)
			if err := errors.Join(unanswered, untraced); err != nil {
				return err
			}
			if l.OnlyWaited(written, earlier, copied, &c.Dials) {
				p.Losses = slices.DeleteFunc(p.Losses, func(what string) bool { return what == l.What })
				p.OfSlots = slices.DeleteFunc(p.OfSlots, func(other corerestore.SlotLoss) bool { return other == l.SlotLoss })
			}
		}
	}
	return nil
}

// firstWritten returns the earliest time that a store of a class has for an object, or 0 if none has one.
func firstWritten(ctx context.Context, c *cluster.Buckets, class core.Class, key string) (first core.Ms, _ error) {
	var unanswered error
	for _, name := range c.Stores.ByClass[class] {
		at, err := c.Bucket(name).Written(ctx, key)
		if fault, ok := errors.AsType[*store.Fault](err); ok && fault.Unavailable() {
			unanswered = fmt.Errorf("%w: %w", cluster.ErrStoreUnavailable, err)
		}
		if err == nil && (first == 0 || at < first) {
			first = at
		}
	}
	if first != 0 {
		return first, nil
	}
	return 0, unanswered
}

// copiedUntil returns the time until which objects may have come into the buckets by a copy or a move.
func (p *Past) copiedUntil(ctx context.Context) (until core.Ms, _ error) {
	standard, err := p.cluster.StandardStores()
	if err != nil {
		return 0, err
	}
	store, facts, err := mirror.Trace(ctx, standard)
	facts.Unused = p.isUnusedCopy
	if err != nil || facts.Decide("").IsCopy {
		return math.MaxInt64, err
	}
	for _, mark := range facts.Listed {
		if strings.HasPrefix(mark.Key, copies.ChoicesPrefix) || strings.HasPrefix(mark.Key, copies.MovesPrefix) {
			at, err := store.Written(ctx, mark.Key)
			if err != nil {
				return 0, err
			}
			until = max(until, at)
		}
	}
	return until, nil
}
