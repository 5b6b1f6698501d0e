package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/mirror"
	"nova/internal/human"
	"nova/prod/store"
)

// Look reports whether a store holds a copy that no server has used, and when its last whole run
// began. That is 0 if none has finished. A copy whose state is damaged counts as such.
func Look(ctx context.Context, s *store.Store) (isCopy bool, began core.Ms, err error) {
	t, err := openTarget(ctx, patientStore{Store: s})
	if err != nil {
		if isCopy = errors.Is(err, errDamaged); isCopy {
			err = nil
		}
		return isCopy, 0, err
	}
	return t.isCopy(), t.state.Whole.Began(), nil
}

const mendOrAccept = "if its source still exists, repeat the nova backup copy that made it, which mends it. Otherwise use another copy, or give --accept-loss, which gives up what the copy lacks"

// Take makes a copy the store of a restore. It ends any run that still writes to it, and removes what
// is no part of the last whole one. With acceptLoss it takes a copy that is not whole, and removes nothing
// from that. It records the choice for the tokens while the store is still known as a copy. It can be interrupted and
// repeated.
func Take(ctx context.Context, s *store.Store, acceptLoss bool, tokens mirror.Tokens) error {
	finish := func(at core.Ms) error {
		if err := RecordOrigin(ctx, s, mirror.Origin{IsCopy: true, At: at, Tokens: tokens}); err != nil {
			return err
		}
		return MarkTaken(ctx, s, mirror.Restored)
	}
	t, err := openTarget(ctx, patientStore{Store: s})
	switch {
	case errors.Is(err, errDamaged) && acceptLoss:
		return finish(0)
	case err != nil || !t.isCopy():
		return err
	}
	closed := t.state
	closed.Closed = true
	present, err := t.listAll(ctx)
	if err != nil {
		return err
	}
	_, lacking := closed.Tidy(present)
	var damaged []string
	if whole := closed.Among(present); !acceptLoss && t.needsFullCheck(whole) {
		if damaged, err = t.findDamaged(ctx, whole, nil); err != nil {
			return err
		}
		damaged = slices.DeleteFunc(damaged, func(key string) bool { return slices.Contains(closed.Damaged, key) }) // That loss was accepted.
	}
	if _, err := t.checkOwn(ctx); err != nil {
		return err
	} else if lacking > 0 && !acceptLoss {
		return fmt.Errorf("the copy in %s lacks all or part of %s that it had when it was made: %s", Shown(s.Place()), human.Count(lacking, "object"), mendOrAccept)
	} else if len(damaged) > 0 {
		return fmt.Errorf("the copy in %s has %s, such as %s: %s", Shown(s.Place()), human.Count(len(damaged), "damaged object"), damaged[0], mendOrAccept)
	}
	if err := t.advance(ctx, closed); err != nil {
		return err
	}
	if lacking == 0 && closed.Whole != "" {
		if present, err = t.listAll(ctx); err != nil { // A run may have added more until now.
			return err
		}
		surplus, _ := closed.Tidy(present)
		if err := t.remove(ctx, surplus); err != nil {
			return err
		}
	}
	return finish(closed.Whole.Began())
}

// MarkTaken records that a store is a server's, so that no run writes to it any more. A bucket also gets a
// receipt of the given name, which says that it is no partial upload.
func MarkTaken(ctx context.Context, s *store.Store, receipt string) error {
	t := patientStore{Store: s}
	if !t.isDirectory() {
		if _, err := t.create(ctx, mirror.MovesPrefix+receipt, ""); err != nil {
			return err
		}
	}
	signs, err := t.listOwn(ctx, mirror.Prefix)
	ofCopy := append(keysUnder(signs, mirror.StatesPrefix), keysUnder(signs, mirror.TargetKey)...)
	if len(ofCopy) == 0 {
		return err
	}
	t.abortUploads(ctx) // No duty would watch them.
	if _, err := t.create(ctx, mirror.TakenKey, ""); err != nil {
		return err
	}
	return t.delete(ctx, ofCopy...)
}
