package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/internal/wait"
	"nova/prod/exec"
	"nova/prod/s3store"
)

const (
	tries         = 6
	requestWithin = 2 * time.Minute
	slowestRate   = 100 << 10 // bytes a second, at which an object still arrives in time
	page          = 1000
)

var (
	errGone      = errors.New("it is not there")
	errDamaged   = errors.New("it is damaged")
	errOvertaken = errors.New("another nova backup copy, or a server, has begun to use it")
)

// store is a source or a target.
type store struct{ *s3store.Store }

// retry sends a request for an object of some size until its answer is definite, or a few times.
func retry(ctx context.Context, size int64, send func(context.Context) error) error {
	for try := 1; ; try++ {
		within, cancel := context.WithTimeout(ctx, requestWithin+time.Duration(size/slowestRate)*time.Second)
		err := send(within)
		cancel()
		if err == nil || errors.Is(err, errGone) || try == tries || wait.Sleep(ctx, 25*time.Millisecond<<try) != nil {
			return err
		}
	}
}

func (s store) list(ctx context.Context, prefixes ...string) (all []core.Item, err error) {
	limit := page
	if s.Endpoint().Backend() != nil { // Each page would read whole folders.
		limit = math.MaxInt32
	}
	for _, prefix := range prefixes {
		for reply, after := (core.Reply{More: true}), ""; reply.More; {
			if err := retry(ctx, 0, func(ctx context.Context) (err error) {
				reply, err = s.Do(ctx, core.List(s.Name(), prefix, after, limit), nil)
				return err
			}); err != nil {
				return nil, fmt.Errorf("list %s: %w", s.Place(), err)
			}
			if all = append(all, reply.Items...); len(reply.Items) > 0 {
				after = all[len(all)-1].Key
			}
		}
	}
	return all, nil
}

// listAll lists everything that a cluster stores, in the order of the keys.
func (s store) listAll(ctx context.Context) ([]core.Item, error) {
	return s.list(ctx, keys.SlotsPrefix, "data/", keys.OwnPrefix)
}

// read returns the object together with errDamaged, if no read finds it intact.
func (s store) read(ctx context.Context, item core.Item, intact func(key, object string) bool) (object string, err error) {
	err = retry(ctx, item.Size, func(ctx context.Context) error {
		var reply core.Reply
		var err error
		if item.Size > 0 {
			reply, err = s.Do(ctx, core.ReadRange(core.Obj{Store: s.Name(), Key: item.Key}, 0, item.Size), nil)
		}
		switch object = reply.Val; {
		case reply.Outcome == core.Absent:
			return errGone
		case err == nil && !intact(item.Key, object):
			return errDamaged
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("read %s in %s: %w", item.Key, s.Place(), err)
	}
	return object, err
}

// unseal reads a sealed object, which a listing has found.
func (s store) unseal(ctx context.Context, listed []core.Item, key string) (val string, err error) {
	i := slices.IndexFunc(listed, func(item core.Item) bool { return item.Key == key })
	if i < 0 {
		return "", fmt.Errorf("%s lacks %s: %w", s.Place(), key, errDamaged)
	}
	_, err = s.read(ctx, listed[i], func(key, object string) bool {
		val, err = format.Unseal(key, object)
		return err == nil
	})
	return val, err
}

// create writes an object, and reports whether its key existed. That may be by an earlier try.
func (s store) create(ctx context.Context, key, object string) (existed bool, err error) {
	body := &exec.Body{N: int64(len(object)), CRC: format.CRC([]byte(object)), HasCRC: true, Open: func() io.ReadCloser { return io.NopCloser(strings.NewReader(object)) }}
	err = retry(ctx, body.N, func(ctx context.Context) error {
		deadline, _ := ctx.Deadline()
		reply, err := s.Do(ctx, core.Create(core.Obj{Store: s.Name(), Key: key}, nil, core.Ms(deadline.UnixMilli())), body)
		if existed = reply.Outcome == core.Exists; existed {
			return nil
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("write %s to %s: %w", key, s.Place(), err)
	}
	return existed, err
}

func (s store) delete(ctx context.Context, keys ...string) error {
	for batch := range slices.Chunk(keys, page) {
		if err := retry(ctx, 0, func(ctx context.Context) error { _, err := s.Delete(ctx, batch); return err }); err != nil {
			return fmt.Errorf("delete from %s: %w", s.Place(), err)
		}
	}
	return nil
}

// target is a store that may hold a copy, with its state as this process knows it.
type target struct {
	store
	number uint64 // 0: it has no state
	state  mirror.State
	signs  []core.Item // from which mirror.State.InUse judges
}

func openTarget(ctx context.Context, s *s3store.Store) (t *target, err error) {
	for try := 1; ; try++ {
		t = &target{store: store{s}}
		if t.signs, err = t.list(ctx, mirror.Prefix); err != nil {
			return nil, err
		}
		if t.number = mirror.NewestState(t.signs); t.number == 0 || mirror.IsMarkedInUse(t.signs) {
			return t, nil
		}
		more, err := t.list(ctx, keys.GenerationsPrefix, mirror.MovesPrefix)
		if err != nil {
			return nil, err
		}
		t.signs = append(t.signs, more...)
		val, err := t.unseal(ctx, t.signs, mirror.StateKey(t.number))
		if err == nil {
			return t, json.Unmarshal([]byte(val), &t.state)
		} else if !errors.Is(err, errGone) || try == tries { // Otherwise a run has written the next.
			return nil, err
		}
	}
}

func (t *target) isCopy() bool { return t.number > 0 && !t.state.InUse(t.signs) }

// checkOwn fails once another process has written a state.
func (t *target) checkOwn(ctx context.Context) (listed []core.Item, err error) {
	if listed, err = t.list(ctx, mirror.Prefix); err == nil && (mirror.NewestState(listed) != t.number || mirror.IsMarkedInUse(listed)) {
		err = fmt.Errorf("%s: %w", t.Place(), errOvertaken)
	}
	return listed, err
}

// advance writes the next state, unless another process has, and deletes the earlier ones.
func (t *target) advance(ctx context.Context, next mirror.State) error {
	next.Writer = s3store.NewID()
	val, err := json.Marshal(next)
	if err != nil {
		return err
	}
	t.number, t.state = t.number+1, next
	key := mirror.StateKey(t.number)
	existed, err := t.create(ctx, key, format.Seal(key, string(val)))
	if err != nil {
		return err
	}
	listed, err := t.checkOwn(ctx)
	if err != nil {
		return err
	}
	if existed {
		if stored, err := t.unseal(ctx, listed, key); err != nil && !errors.Is(err, errGone) {
			return err
		} else if stored != string(val) {
			return fmt.Errorf("%s: %w", t.Place(), errOvertaken)
		}
	}
	return t.deleteStates(ctx, listed, key)
}

func (t *target) deleteStates(ctx context.Context, listed []core.Item, except string) error {
	var states []string
	for _, item := range listed {
		if strings.HasPrefix(item.Key, mirror.StatesPrefix) && item.Key != except {
			states = append(states, item.Key)
		}
	}
	return t.delete(ctx, states...)
}

// remove deletes objects, for as long as the state is this process's.
func (t *target) remove(ctx context.Context, keys []string) error {
	for batch := range slices.Chunk(keys, page) {
		if _, err := t.checkOwn(ctx); err != nil {
			return err
		}
		if err := t.delete(ctx, batch...); err != nil {
			return err
		}
	}
	return nil
}
