package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/sizes"
	"nova/prod/store"
)

// target is a store that may hold a copy, with its state as this process knows it.
type target struct {
	patientStore
	number uint64 // 0: it has no state
	state  mirror.State
	signs  []core.Item // from which mirror.State.InUse judges
}

// openTarget returns the target together with errDamaged if its state is damaged or missing.
func openTarget(ctx context.Context, s patientStore) (t *target, err error) {
	for try := 1; ; try++ {
		t = &target{patientStore: s}
		if t.signs, err = t.listOwn(ctx, mirror.Prefix); err != nil {
			return nil, err
		}
		switch t.number = mirror.NewestState(t.signs); {
		case mirror.IsMarkedInUse(t.signs), t.number == 0 && !mirror.Has(t.signs, mirror.TargetKey):
			return t, nil
		case t.number == 0:
			return t, fmt.Errorf("%s lacks %s (if a server uses this store, delete %s): %w", t.Place(), mirror.StatesPrefix, mirror.TargetKey, errDamaged)
		}
		more, err := t.listOwn(ctx, keys.GenerationsPrefix, mirror.MovesPrefix)
		if err != nil {
			return nil, err
		}
		t.signs = append(t.signs, more...)
		val, err := t.unseal(ctx, t.signs, mirror.StateKey(t.number))
		if err == nil {
			return t, json.Unmarshal([]byte(val), &t.state)
		} else if !errors.Is(err, errGone) || try == tries { // Otherwise a run has written the next.
			return t, err
		}
	}
}

func (t *target) isCopy() bool { return t.number > 0 && !t.state.InUse(t.signs) }

// checkOwn fails once another process has written a state.
func (t *target) checkOwn(ctx context.Context) (listed []core.Item, err error) {
	if listed, err = t.listOwn(ctx, mirror.Prefix); err == nil && (mirror.NewestState(listed) != t.number || mirror.IsMarkedInUse(listed)) {
		err = fmt.Errorf("%s: %w", Shown(t.Place()), errOvertaken)
	}
	return listed, err
}

// advance writes the next state, unless another process has, and deletes the earlier ones.
func (t *target) advance(ctx context.Context, next mirror.State) error {
	next.Writer = store.NewID()
	val, err := json.Marshal(next)
	if err != nil {
		return err
	}
	key := mirror.StateKey(t.number + 1)
	existed, err := t.create(ctx, key, format.Seal(key, string(val)))
	if err != nil {
		return err
	}
	t.number, t.state = t.number+1, next
	listed, err := t.checkOwn(ctx)
	if mirror.NewestState(listed) > t.number { // Should the newest get lost, this one would stand in for it.
		err = errors.Join(err, t.delete(ctx, key))
	}
	if err != nil {
		return err
	}
	if existed {
		if stored, err := t.unseal(ctx, listed, key); err != nil && !errors.Is(err, errGone) {
			return err
		} else if stored != string(val) {
			return fmt.Errorf("%s: %w", Shown(t.Place()), errOvertaken)
		}
	}
	return t.delete(ctx, slices.DeleteFunc(keysUnder(listed, mirror.StatesPrefix), func(state string) bool { return state == key })...)
}

// remove deletes objects, for as long as the state is this process's.
func (t *target) remove(ctx context.Context, keys []string) error {
	for batch := range slices.Chunk(keys, sizes.Limit(page, 5)) {
		if _, err := t.checkOwn(ctx); err != nil {
			return err
		}
		if err := t.delete(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}

// discard ends the run that has added some objects, and removes them.
func (t *target) discard(ctx context.Context, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	// They may have filled a directory. Its lock has ended that run anyway.
	if err := t.advance(ctx, t.state); err != nil && (!isFull(err) || !t.isDirectory()) {
		return err
	}
	return t.remove(ctx, keys)
}

// listOwn leaves out other programs' files. listAll does not: an earlier release may have made them part of a copy.
func (s patientStore) listOwn(ctx context.Context, prefixes ...string) ([]core.Item, error) {
	all, err := s.list(ctx, prefixes...)
	return slices.DeleteFunc(all, func(item core.Item) bool { return mirror.IsForeign(item.Key) }), err
}
