package budget

import "context"

// Reservation is bytes that somebody holds. One goroutine at a time may change its size.
type Reservation struct {
	pool     *Pool
	holder   *holder // nil: it stands until it is returned
	part     *part   // nil: it has no bytes yet, or is returned
	index    int     // in part.loans
	bytes    int64
	recalled bool
}

// Bytes is how many bytes the loan is for.
func (l *Reservation) Bytes() int64 { return l.bytes }

func (l *Reservation) bytesIn(p *part) int64 {
	if l.part != p {
		return 0
	}
	return l.bytes
}

// set gives the loan so many bytes of a part, or with nil returns it. The pool's lock is held.
func (l *Reservation) set(in *part, bytes int64) {
	if from := l.part; from != nil {
		from.taken -= l.bytes
		last := len(from.loans) - 1
		from.loans[last].index = l.index
		from.loans[l.index] = from.loans[last]
		from.loans[last] = nil
		from.loans = from.loans[:last]
	}
	l.part, l.bytes = in, bytes
	if in != nil {
		in.taken += bytes
		l.index, in.loans = len(in.loans), append(in.loans, l)
	}
}

// TryGrow raises the loan to at least least and at most most bytes, if nobody waits and that is
// within so many fair shares. A fair share is the free bytes divided by the loans. No loan grows
// beyond half of what is free.
func (l *Reservation) TryGrow(least, most, shares int64) bool {
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	free := p.common.free() + l.bytesIn(&p.common)
	limit := min(free/2, shares*free/int64(max(len(p.common.loans), 1)))
	if p.first() != nil || least > limit {
		return false
	}
	l.set(&p.common, max(least, min(most, limit)))
	return true
}

// TryExtend raises the loan to n bytes, if nobody waits and a quarter of the pool stays free. That
// quarter lets those finish who have to call Extend.
func (l *Reservation) TryExtend(n int64) bool {
	if n <= l.bytes {
		return true
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.first() != nil || n-l.bytesIn(&p.common) > p.common.free()-p.common.size/4 {
		return false
	}
	l.set(&p.common, n)
	return true
}

// Extend waits like BorrowSmall until the loan has n bytes. That must be all that its holder will
// need: holders that each waited for a little more would overdraw the pool in turn.
func (l *Reservation) Extend(ctx context.Context, n int64) error {
	if n <= l.bytes {
		return nil
	}
	_, err := l.pool.obtain(ctx, request{loan: l, least: n, most: n, small: n <= Small})
	return err
}

// Resize corrects an estimate: the holder has n bytes in fact. It never waits.
func (l *Reservation) Resize(n int64) {
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.part != nil {
		l.set(l.part, n)
		p.grantToWaiting()
	}
}

// Optional says that the holder can return the loan without failing, and get its content again
// later. Wanted tells it when.
func (l *Reservation) Optional() {
	if l.holder == nil {
		return
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.optional[l] = struct{}{}
	if p.first() != nil {
		p.askForOptional()
	}
}

// Moved notes that the client has taken or given something. It may be called on nil.
func (l *Reservation) Moved() {
	if l != nil {
		l.holder.move()
	}
}

// Return gives the bytes back. It may be called more than once, and on nil.
func (l *Reservation) Return() {
	if l == nil {
		return
	}
	p := l.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if l.part != nil {
		l.set(nil, l.bytes)
		delete(p.optional, l)
		p.grantToWaiting()
	}
}
