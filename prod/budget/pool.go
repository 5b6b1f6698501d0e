// Package budget bounds how many bytes a process holds for its clients, however many of
// them there are and whatever they do. It knows no protocol and no store.
//
// Whoever wants to hold bytes takes a loan from a pool first, and waits in line while the
// pool has none left. A client that is silent holds what it has for as long as it likes,
// unless others need it: then its loan is recalled, by the end of its context.
//
//	ctx, done := budget.Recallable(ctx) // its end must break off whatever the client hangs in
//	defer done()
//	loan, err := pool.Borrow(ctx, least, most)
//	if err != nil {
//		return err
//	}
//	defer loan.Return()
//	for … {
//		… // serve the client from loan.Bytes() bytes
//		loan.Moved()
//	}
package budget

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Patience is how long a silent client's loan may stand still while others want its bytes.
const Patience = 5 * time.Second

// storePatience replaces Patience while the holder waits for a store. A busy store should get to
// answer, but one that hangs must not keep the memory from the clients of the others.
const storePatience = 30 * time.Second

// ErrRecalled is the cause of a context's end when a loan under it stood still for too long.
var ErrRecalled = errors.New("it held memory that others waited for, and nothing moved for seconds")

// Pool is a number of bytes from which many draw.
type Pool struct {
	size    int64
	lasting bool // no loan is recalled

	mu      sync.Mutex
	taken   int64 // more than size only while one loan that is larger than the pool stands alone
	loans   map[*Loan]struct{}
	waiting []*request // in the order in which they came
	looked  time.Time  // for loans that stand still
}

// NewPool makes a pool of size bytes.
func NewPool(size int64) *Pool { return &Pool{size: size, loans: map[*Loan]struct{}{}} }

// NewLasting makes a pool whose loans stand until they are returned: for bytes that wait for
// something else than their client.
func NewLasting(size int64) *Pool {
	p := NewPool(size)
	p.lasting = true
	return p
}

// Loan is bytes that somebody holds.
type Loan struct {
	pool   *Pool
	bytes  int64
	holder *holder // nil: it stands until it is returned
	moves  atomic.Uint32

	// When the pool last looked, there had been so many moves, and none since a time.
	seenMoves uint32
	stillFrom time.Time
	recalled  bool
}

// request is somebody who waits for a loan.
type request struct {
	loan        *Loan
	least, most int64
	granted     chan struct{}
}

// Borrow waits until at least least bytes are free, and takes up to most: the fuller the pool,
// the fewer, so that many find something. A loan that is larger than the pool is granted
// when no other stands. Borrow fails only if ctx ends before, with its cause.
func (p *Pool) Borrow(ctx context.Context, least, most int64) (*Loan, error) {
	if l := p.TryBorrow(ctx, least, most); l != nil {
		return l, nil
	}
	r := &request{loan: p.loan(ctx), least: least, most: most, granted: make(chan struct{})}
	p.mu.Lock()
	p.waiting = append(p.waiting, r)
	p.grantToWaiting()
	p.mu.Unlock()
	look := time.NewTicker(Patience / 5)
	defer look.Stop()
	for {
		select {
		case <-r.granted:
			return r.loan, nil
		case <-look.C:
			p.mu.Lock()
			p.recallStill(0)
			p.mu.Unlock()
		case <-ctx.Done():
			p.giveUp(r)
			return nil, context.Cause(ctx)
		}
	}
}

// TryBorrow is Borrow for those who can do without: nil if they would have to wait.
func (p *Pool) TryBorrow(ctx context.Context, least, most int64) *Loan {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) > 0 || !p.hasRoomFor(least) {
		return nil
	}
	l := p.loan(ctx)
	p.giveBytes(l, least, most)
	return l
}

func (p *Pool) loan(ctx context.Context) *Loan {
	return &Loan{pool: p, holder: holderOf(ctx)}
}

// hasRoomFor reports whether so many bytes can be given. p.mu is held.
func (p *Pool) hasRoomFor(n int64) bool { return p.taken == 0 || p.taken+n <= p.size }

// grantToWaiting gives those who wait what they can have, in their order. p.mu is held.
func (p *Pool) grantToWaiting() {
	for len(p.waiting) > 0 && p.hasRoomFor(p.waiting[0].least) {
		r := p.waiting[0]
		p.waiting = slices.Delete(p.waiting, 0, 1)
		p.giveBytes(r.loan, r.least, r.most)
		close(r.granted)
	}
}

// giveUp takes a request out of the line.
func (p *Pool) giveUp(r *request) {
	p.mu.Lock()
	i := slices.Index(p.waiting, r)
	if i >= 0 {
		p.waiting = slices.Delete(p.waiting, i, i+1)
		p.grantToWaiting() // smaller ones may have stood behind it
	}
	p.mu.Unlock()
	if i < 0 {
		r.loan.Return() // it was granted just now
	}
}

// share is the part of what is free that one loan may have beyond its least.
const share = 8

// giveBytes gives a loan its bytes. p.mu is held.
func (p *Pool) giveBytes(l *Loan, least, most int64) {
	l.bytes = max(least, min(most, (p.size-p.taken)/share))
	p.taken += l.bytes
	p.loans[l] = struct{}{}
	if l.bytes < most/4 { // others hold what this one could well use
		p.recallStill(share * min(most, p.size))
	}
}

// recallStill recalls loans that have stood still for too long: enough to serve those who wait,
// and to leave spare bytes free. p.mu is held.
func (p *Pool) recallStill(spare int64) {
	now := time.Now()
	if p.lasting || now.Sub(p.looked) < Patience/5 {
		return
	}
	p.looked = now
	missing := p.taken + spare - p.size
	for _, r := range p.waiting {
		missing += r.least
	}
	var still []*Loan
	for l := range p.loans {
		if l.holder == nil {
			continue
		}
		turns, patience := l.holder.turns.Load(), Patience
		if turns%2 == 1 {
			patience = storePatience
		}
		switch moves := l.moves.Load() + turns; {
		case l.recalled: // It has not come back, and the next may not either.
			missing += l.bytes
		case l.stillFrom.IsZero() || moves != l.seenMoves:
			l.seenMoves, l.stillFrom = moves, now
		case now.Sub(l.stillFrom) >= patience:
			still = append(still, l)
		}
	}
	for _, l := range still {
		if missing <= 0 {
			return
		}
		l.holder.recall(ErrRecalled)
		l.recalled, missing = true, missing-l.bytes
	}
}

// UsedBytes is how many bytes are lent.
func (p *Pool) UsedBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken
}

// Bytes is how many bytes the loan is for.
func (l *Loan) Bytes() int64 { return l.bytes }

// Moved notes that the client has taken or given something. It may be called on nil.
func (l *Loan) Moved() {
	if l != nil {
		l.moves.Add(1)
	}
}

// Return gives the bytes back. It may be called more than once, and on nil.
func (l *Loan) Return() {
	if l == nil {
		return
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, ok := p.loans[l]; ok {
		delete(p.loans, l)
		p.taken -= l.bytes
		p.grantToWaiting()
	}
}

// holder is the request to which the loans under one context belong.
type holder struct {
	recall context.CancelCauseFunc
	turns  atomic.Uint32 // between waiting for the client and for a store; odd during the latter
}

type holderKey struct{}

func holderOf(ctx context.Context) *holder {
	h, _ := ctx.Value(holderKey{}).(*holder)
	return h
}

// AwaitsStore says whether the holder of the loans under ctx now waits for a store, or for its client,
// as it does at first. A change counts as a move of each loan. Only one goroutine may call it.
func AwaitsStore(ctx context.Context, store bool) {
	if h := holderOf(ctx); h != nil && store != (h.turns.Load()%2 == 1) {
		h.turns.Add(1)
	}
}

// Recallable makes a context that ends when a loan under it is recalled. The
// caller calls done when no loan is left.
func Recallable(ctx context.Context) (_ context.Context, done context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	return context.WithValue(ctx, holderKey{}, &holder{recall: cancel}), func() { cancel(nil) }
}
