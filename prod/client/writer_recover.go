package client

import (
	"errors"
	"fmt"
	"time"

	"nova/internal/retry"
	"nova/prod/s2"
)

// A Writer waits so long for a batch that may still be on its way, and looks for it so often.
const lateWithin, lookEvery = 5 * time.Second, 250 * time.Millisecond

var (
	errMayStillLand = errors.New("the records are not in the stream yet, but may still be on their way")
	errMayBeOwn     = fmt.Errorf("%w: equal records are at their position, without a tag that says whose they are", ErrUndecided)
	errNotMoved     = errors.New("a server has refused the position at which the stream ends")
)

// settle decides how to go on after a session. Without an error the next one begins at once.
func (w *Writer) settle(err error) (_ error, hopeless bool) {
	w.mu.Lock()
	if err != nil && isUndecided(err) {
		for _, p := range w.queue[:w.sent] {
			p.risk = true
		}
	}
	others := w.others
	w.mu.Unlock()

	_, _, unanswered := w.firstAtRisk()
	if others && unanswered {
		if bad := w.recoverUnmatched(); bad != nil {
			return fmt.Errorf("%w; then: %w", err, bad), true
		}
		return nil, false
	}
	moved, ok := errors.AsType[*Moved](err)
	if !ok {
		return err, false
	}
	if unanswered {
		if displaced, bad := w.recoverMatched(); !displaced {
			return bad, errors.Is(bad, ErrUndecided)
		}
	}
	if w.strict {
		return err, true
	}
	return w.meetRival(moved), false
}

// meetRival goes on behind what another has appended.
func (w *Writer) meetRival(moved *Moved) (err error) {
	// A single append of another, such as a trim, is no reason to give up expecting numbers.
	others := !w.alone || time.Since(w.rivalAt) <= calm
	var bound binding
	if others {
		bound, others, err = w.bind()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.others, w.bound = others, bound
	w.next, w.alone, w.rivalAt = moved.Next, false, time.Now()
	return err
}

// bind returns the binding for batches that expect no number, and whether to send such batches now. A Writer that may
// not read, or whose server has no epochs, sends them without a binding.
func (w *Writer) bind() (_ binding, ready bool, err error) {
	end, err := w.s.askEnd(w.ctx, "")
	switch {
	case err == nil:
		return end.binding, !end.hasEpoch || end.epoch != 0, nil
	case !retryable(err), s2.HasCode(err, s2.CodeRateLimited): // A tenant's readers must not hold up its producer.
		return binding{}, true, nil
	}
	return binding{}, false, err
}

// firstAtRisk returns the first batch if its answer was lost, and the lowest number that it can have.
func (w *Writer) firstAtRisk() (in s2.AppendInput, from uint64, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 || !w.queue[0].risk {
		return in, 0, false
	}
	return w.queue[0].in, w.next, true
}

// clearRisk notes that the first batch is not in, and never will be. Then no later one is.
func (w *Writer) clearRisk() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.queue {
		p.risk = false
	}
}

// recoverMatched acknowledges the unanswered batches that have got the numbers that they expected. It reports whether
// another's records have displaced the first one. Otherwise the rest can be sent again with the same numbers.
func (w *Writer) recoverMatched() (displaced bool, err error) {
	for some := false; ; some = true {
		in, from, ok := w.firstAtRisk()
		if !ok {
			return false, nil
		}
		search := search{s: w.s, batch: &in, next: from}
		switch err := search.upTo(w.ctx, from+1); {
		case err != nil:
			return false, err
		case search.found:
			w.acked(search.first, search.end)
		case search.trimmed:
			return false, errTrimmed
		case search.untaggedTwin: // A server without tags may have stored the batch.
			return false, errMayBeOwn
		case some:
			return false, nil
		case search.next == from:
			return false, errNotMoved
		default:
			w.clearRisk()
			return true, nil
		}
	}
}

// recoverUnmatched acknowledges the unanswered batches that expected no number, as far as they are in the stream.
// Unless it fails, the others are not, and never will be.
func (w *Writer) recoverUnmatched() error {
	var looking search
	var deadline time.Time
	for ended := false; ; {
		end, err := w.s.awaitEnd(w.ctx, w.bound.stream)
		if err != nil {
			return err
		}
		if done, err := w.ackFound(&looking, end.tail); done || err != nil {
			return err
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(lateWithin)
		}
		switch {
		case looking.trimmed:
			return errTrimmed
		case ended: // It had ended before this tail was asked for.
			w.clearRisk()
			return nil
		case w.bound.epoch != 0 && end.hasEpoch && end.epoch != w.bound.epoch:
			ended = true
		case time.Now().After(deadline):
			return errMayStillLand
		default:
			if err := retry.Sleep(w.ctx, lookEvery); err != nil {
				return err
			}
		}
	}
}

// ackFound goes on with a search up to a tail, and acknowledges the batches that it finds. It reports whether no batch
// is left unanswered.
func (w *Writer) ackFound(looking *search, tail uint64) (done bool, err error) {
	for {
		in, from, ok := w.firstAtRisk()
		if !ok {
			return true, nil
		}
		if looking.batch == nil {
			*looking = search{s: w.s, stream: w.bound.stream, batch: &in, next: from}
		}
		if err := looking.upTo(w.ctx, tail); err != nil || !looking.found {
			return false, err
		}
		w.acked(looking.first, looking.end)
		*looking = search{}
	}
}
