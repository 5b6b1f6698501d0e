package budget

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// Patience is how long a silent client's loan may stand still while others want its bytes.
	Patience = 5 * time.Second
	// storePatience replaces Patience while the holder waits for a store. A busy store should get to
	// answer, but one that hangs must not keep the memory from the clients of the others.
	storePatience = 30 * time.Second
	// lookEvery is how often a pool looks for silent clients while somebody waits.
	lookEvery = 250 * time.Millisecond
)

// ErrRecalled is the cause of a context's end when a loan under it stood still for too long.
var ErrRecalled = errors.New("it held memory that others waited for, and nothing moved for seconds")

// holder is the request to which the loans under one context belong. Its methods may be called on nil.
type holder struct {
	recall      context.CancelCauseFunc
	wanted      chan struct{} // has a token once an optional loan is wanted
	began       time.Time
	moved       atomic.Int64 // nanoseconds after began
	awaitsStore atomic.Bool
	waits       atomic.Int32 // for pools
}

type holderKey struct{}

func holderOf(ctx context.Context) *holder {
	h, _ := ctx.Value(holderKey{}).(*holder)
	return h
}

// Recallable makes a context that ends when a loan under it is recalled. The
// caller calls done when no loan is left.
func Recallable(ctx context.Context) (_ context.Context, done context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	h := &holder{recall: cancel, wanted: make(chan struct{}, 1), began: time.Now()}
	return context.WithValue(ctx, holderKey{}, h), func() { cancel(nil) }
}

// Wanted returns a channel that gets a value when others need an optional loan under ctx.
func Wanted(ctx context.Context) <-chan struct{} {
	if h := holderOf(ctx); h != nil {
		return h.wanted
	}
	return nil
}

// Unreserved says that the holder under ctx keeps bytes alive that no loan covers, until it calls end. They
// are wanted at once. It must have no optional loan meanwhile.
func Unreserved(ctx context.Context) (end func()) {
	h := holderOf(ctx)
	if h == nil {
		return func() {}
	}
	h.want()
	return func() {
		select {
		case <-h.wanted:
		default:
		}
	}
}

func (h *holder) want() {
	select {
	case h.wanted <- struct{}{}:
	default:
	}
}

// Moved is Loan.Moved for all loans under ctx.
func Moved(ctx context.Context) { holderOf(ctx).move() }

// AwaitsStore says whether the holder of the loans under ctx now waits for a store, or for its client,
// as it does at first. A change counts as a move of each loan. Only one goroutine may call it.
func AwaitsStore(ctx context.Context, store bool) {
	if h := holderOf(ctx); h != nil && store != h.awaitsStore.Load() {
		h.move()
		h.awaitsStore.Store(store)
	}
}

func (h *holder) move() {
	if h != nil {
		h.moved.Store(int64(time.Since(h.began)))
	}
}

// beginWait notes a wait for a pool, which does not count as the client's silence.
func (h *holder) beginWait() (end func()) {
	if h == nil {
		return func() {}
	}
	h.waits.Add(1)
	return func() {
		h.move()
		h.waits.Add(-1)
	}
}

func (h *holder) isSilent(now time.Time, patience time.Duration) bool {
	if h == nil || h.waits.Load() > 0 {
		return false
	}
	if h.awaitsStore.Load() {
		patience = max(patience, storePatience)
	}
	return now.Sub(h.began)-time.Duration(h.moved.Load()) >= patience
}

// recallSilent recalls enough loans of silent clients to serve those who wait. It spares them if
// they hold little and the queue moves, because then they are not why others wait.
func (p *Pool) recallSilent() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.options.Lasting || p.first() == nil || now.Sub(p.looked) < lookEvery {
		return
	}
	moving := p.served
	p.looked, p.served = now, false

	shortfall := -p.common.free() - p.heldByWaiting // what those who wait need beyond what is free or theirs
	for _, r := range slices.Concat(p.waiting, p.waitingSmall) {
		shortfall += r.least
	}
	parts := []*part{&p.common}
	if len(p.waitingSmall) > 0 {
		parts = append(parts, &p.reserve)
	}
	var silent []*Reservation
	var held int64
	for _, in := range parts {
		for _, l := range in.loans {
			if l.recalled { // It has not come back, and the next may not either.
				shortfall += l.bytes
			} else if l.holder.isSilent(now, p.options.Patience) {
				silent, held = append(silent, l), held+l.bytes
			}
		}
	}
	if moving && held < p.common.size/4 {
		return
	}
	slices.SortFunc(silent, func(a, b *Reservation) int { return cmp.Compare(b.bytes, a.bytes) })
	for _, l := range silent {
		if shortfall <= 0 {
			return
		}
		l.holder.recall(ErrRecalled)
		l.recalled, shortfall = true, shortfall-l.bytes
		p.options.Meter.CountRefusal()
	}
}
