package driver

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core"
	"nova/core/keys"
)

// keyRequest is an effect on one key that will share a request with others.
type keyRequest struct {
	ctx    context.Context
	key    string
	answer func(core.Reply)
}

// dropCancelled returns the requests whose machine still waits for an answer.
func dropCancelled(all []keyRequest) []keyRequest {
	keep := all[:0]
	for _, r := range all {
		if r.ctx.Err() != nil {
			r.answer(unknown)
			continue
		}
		keep = append(keep, r)
	}
	return keep
}

// getBatcher joins point reads into transactions. All reads of one turn go together.
// While Widths.Gets transactions are in flight, new reads wait and go with the next.
type getBatcher struct {
	driver   *Driver
	mu       sync.Mutex
	waiting  []keyRequest
	inFlight int
}

// batcherFor keeps the two reads that follow each slot apart from the thousands of an absorb or of
// a burst of opens, which they would otherwise queue behind.
func (d *Driver) batcherFor(key string) *getBatcher {
	if key == keys.Notices || strings.HasPrefix(key, "chain/") && strings.HasSuffix(key, keys.PartHead) {
		return d.ackBatches
	}
	return d.getBatches
}

func (d *Driver) flushGets() {
	d.ackBatches.flush()
	d.getBatches.flush()
}

func (b *getBatcher) add(request keyRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, request)
	if len(b.waiting) >= core.TxnOps && b.inFlight < b.driver.options.Widths.Gets {
		b.startBatch()
	}
}

// flush sends the reads that wait, as far as Widths.Gets allows. The driver calls
// flush at the end of a turn.
func (b *getBatcher) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.waiting) > 0 && b.inFlight < b.driver.options.Widths.Gets {
		b.startBatch()
	}
}

// startBatch sends one batch. b.mu is held.
func (b *getBatcher) startBatch() {
	n := min(len(b.waiting), core.TxnOps)
	batch := append([]keyRequest(nil), b.waiting[:n]...)
	b.waiting = append(b.waiting[:0], b.waiting[n:]...)
	b.inFlight++
	b.driver.background.Go(func() {
		b.send(dropCancelled(batch))
		b.mu.Lock()
		b.inFlight--
		b.mu.Unlock()
		b.flush()
	})
}

func (b *getBatcher) send(batch []keyRequest) {
	if len(batch) == 0 {
		return
	}
	keys := make([]string, len(batch))
	for i := range batch {
		keys[i] = batch[i].key
	}
	slices.Sort(keys)
	keys = slices.Compact(keys) // Concurrent requests all read their basin's row.
	replies := slices.Repeat([]core.Reply{unknown}, len(keys))
	err := b.driver.tryUntilDone(b.driver.ctx, nil, b.driver.metastoreTimeout(), func(ctx context.Context) (bool, error) {
		r, err := b.driver.options.Meta.Get(ctx, keys)
		if len(r) != len(keys) {
			return false, err
		}
		replies = r
		return !slices.ContainsFunc(r, func(r core.Reply) bool { return r.Outcome == core.Unknown }), err
	})
	for i := range batch {
		op := core.Get(batch[i].key)
		at, _ := slices.BinarySearch(keys, op.Key)
		b.driver.log.logReply(&op, replies[at], err)
		batch[i].answer(replies[at])
	}
}

// deleteBatcher joins deletes of one store into multi-deletes. A full batch is sent at
// once, a smaller one after Options.DeleteDelay.
type deleteBatcher struct {
	driver *Driver
	name   core.Store
	store  *boundedStore
	keys   *Budget

	mu      sync.Mutex
	waiting []keyRequest
	timer   *time.Timer
}

func (b *deleteBatcher) add(request keyRequest) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = append(b.waiting, request)
	switch {
	case len(b.waiting) >= b.driver.options.Dials.DeleteBatch:
		b.startBatch()
	case len(b.waiting) == 1:
		b.timer = time.AfterFunc(b.driver.options.DeleteDelay, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.startBatch()
		})
	}
}

// startBatch sends the deletes that wait. b.mu is held.
func (b *deleteBatcher) startBatch() {
	if b.timer != nil {
		b.timer.Stop()
		b.timer = nil
	}
	if batch := b.waiting; len(batch) > 0 {
		b.waiting = nil
		b.driver.background.Go(func() { b.send(batch) })
	}
}

// answerUnsent answers the deletes that wait without sending them. Their timer then finds none.
func (b *deleteBatcher) answerUnsent() {
	b.mu.Lock()
	defer b.mu.Unlock()
	answerAll(b.waiting, unknown)
	b.waiting = nil
}

// send deletes a batch. Keys without a definite answer are sent again: an object never
// returns under a deleted key, so a delete may be repeated. Each key is answered as
// soon as its own outcome is known, whatever becomes of the others.
func (b *deleteBatcher) send(batch []keyRequest) {
	if b.store.multiDeletes.enter(b.driver.ctx) != nil {
		answerAll(batch, unknown)
		return
	}
	defer b.store.multiDeletes.leave()
	left := dropCancelled(batch)
	if b.keys.Wait(b.driver.ctx, int64(len(left))) != nil {
		answerAll(left, unknown)
		return
	}
	err := b.driver.tryUntilDone(b.driver.ctx, b.store.requests, b.driver.serviceTime(), func(ctx context.Context) (bool, error) {
		if left = dropCancelled(left); len(left) == 0 {
			return true, nil
		}
		keys := make([]string, len(left))
		for i := range left {
			keys[i] = left[i].key
		}
		replies, err := b.checkAndDelete(ctx, keys)
		open := left[:0]
		for i, request := range left {
			if i >= len(replies) || replies[i].Outcome == core.Unknown {
				open = append(open, request)
				continue
			}
			b.driver.options.Cache.forget(core.Obj{Store: b.name, Key: request.key})
			b.log(request, replies[i], err)
			request.answer(replies[i])
		}
		left = open
		return len(left) == 0, err
	})
	b.logUnanswered(left, err)
	answerAll(left, unknown)
}

func (b *deleteBatcher) checkAndDelete(ctx context.Context, keys []string) ([]core.Reply, error) {
	for _, check := range b.driver.options.DeleteChecks {
		if err := check(ctx, b.name, keys); err != nil {
			return slices.Repeat([]core.Reply{{Outcome: core.Refused}}, len(keys)), err
		}
	}
	return b.store.Delete(ctx, keys)
}

// logUnanswered counts the keys of one request as one failure of the store: many objects that cannot be deleted are
// no outage. The store returns only its first error.
func (b *deleteBatcher) logUnanswered(left []keyRequest, err error) {
	if len(left) == 0 {
		return
	}
	b.log(left[0], unknown, err)
	if err != nil {
		err = fmt.Errorf("it is one of %d keys that failed in one request, whose first error is: %w", len(left), err)
	}
	for _, request := range left[1:] {
		b.driver.log.logFailing(new(core.Delete(core.Obj{Store: b.name, Key: request.key})), unknown, err)
	}
}

func (b *deleteBatcher) log(request keyRequest, r core.Reply, err error) {
	op := core.Delete(core.Obj{Store: b.name, Key: request.key})
	b.driver.log.logReply(&op, r, err)
}

func answerAll(batch []keyRequest, r core.Reply) {
	for _, request := range batch {
		request.answer(r)
	}
}
