// Package budget shares a process's memory and connections among its clients, however many of
// them there are and whatever they do. It knows no protocol and no store.
//
// Whoever wants to hold bytes takes a loan from a pool first. Borrow and BorrowSmall wait for one, and
// Extend for more. The methods that begin with Try never wait. Resize corrects an estimate. In every pool:
//
//   - An eighth of the pool is reserved for small requests (BorrowSmall). They never queue behind
//     large ones while that reserve has room.
//   - Everybody else waits in order of arrival. While somebody waits, no loan grows, and holders are
//     asked for the loans that they can do without (Loan.Optional).
//   - If silent clients keep others waiting, their loans are recalled, the largest first.
//   - A client's wait ends with ErrBusy at the limit that its context has (Within).
//
// A request uses it like this:
//
//	ctx, done := budget.Recallable(budget.Within(ctx, budget.MaxWait))
//	defer done() // The end of ctx must break off whatever the client hangs in.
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
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// Small is the most that one loan takes of a pool's reserve.
	Small = 64 << 10
	// MaxWait is how long a client waits for one resource.
	MaxWait = 10 * time.Second

	// reservePart divides a pool's size into that of its reserve.
	reservePart = 8
	// newLoanPart divides what is free into the most that a new loan gets beyond its least.
	newLoanPart = 8
)

// ErrBusy ends a wait that has reached its limit.
var ErrBusy = errors.New("other clients use all of it: try again")

// Options describe a pool.
type Options struct {
	Size     int64
	Patience time.Duration // replaces the constant Patience, unless it is 0
	Lasting  bool          // no loan is recalled
	Meter    *Meter        // or nil; pools may share one
}

// Pool is a number of bytes from which many draw.
type Pool struct {
	options Options

	mu sync.Mutex
	// The common part is overdrawn only by Loan.Resize, or by one loan that could never fit otherwise.
	common, reserve part
	optional        map[*Reservation]struct{} // whose holders have not been asked for them yet

	waiting, waitingSmall []*request // each in order of arrival
	arrivals              uint64
	heldByWaiting         int64     // of the common part
	served                bool      // the common part has served a waiting request since the last look
	looked                time.Time // for silent clients
}

// part is the common part of a pool, or its reserve.
type part struct {
	size, taken int64
	loans       []*Reservation // each at its Loan.index
}

func (p *part) free() int64 { return p.size - p.taken }

// New makes a pool. One whose reserve would be too small to be useful has none.
func New(o Options) *Pool {
	o.Patience = cmp.Or(o.Patience, Patience)
	reserve := o.Size / reservePart
	if reserve < Small/2 {
		reserve = 0
	}
	return &Pool{
		options: o, optional: map[*Reservation]struct{}{},
		common:  part{size: o.Size - reserve},
		reserve: part{size: reserve},
	}
}

// NewPool makes a pool of size bytes.
func NewPool(size int64) *Pool { return New(Options{Size: size}) }

// NewLasting makes a pool whose loans stand until they are returned: for bytes that wait for
// something else than their client.
func NewLasting(size int64) *Pool { return New(Options{Size: size, Lasting: true}) }

// request is somebody who waits until a loan has at least least bytes.
type request struct {
	loan        *Reservation
	least, most int64
	small       bool // it may use the reserve
	arrival     uint64
	granted     chan struct{}
}

// Borrow waits until at least least bytes are free, and takes up to most: the fuller the pool,
// the fewer, so that many find something. A loan that is larger than the pool is granted
// when no other stands. Borrow fails with the cause of ctx's end, or with ErrBusy.
func (p *Pool) Borrow(ctx context.Context, least, most int64) (*Reservation, error) {
	return p.obtain(ctx, request{loan: p.NewReservation(ctx), least: least, most: most})
}

// BorrowSmall is Borrow for a request that needs n bytes in all. Up to Small, it may use the reserve.
func (p *Pool) BorrowSmall(ctx context.Context, n int64) (*Reservation, error) {
	return p.obtain(ctx, request{loan: p.NewReservation(ctx), least: n, most: n, small: n <= Small})
}

// TryBorrow is Borrow for those who can do without: nil if they would have to wait.
func (p *Pool) TryBorrow(ctx context.Context, least, most int64) *Reservation {
	r := request{loan: p.NewReservation(ctx), least: least, most: most}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.grantAtOnce(&r) {
		return nil
	}
	return r.loan
}

// NewReservation returns a loan without bytes, for Loan.Extend.
func (p *Pool) NewReservation(ctx context.Context) *Reservation {
	if p.options.Lasting {
		return &Reservation{pool: p}
	}
	return &Reservation{pool: p, holder: holderOf(ctx)}
}

// UsedBytes is how many bytes are lent.
func (p *Pool) UsedBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.common.taken + p.reserve.taken
}

// FreeBytes is how many bytes are not lent, without the reserve.
func (p *Pool) FreeBytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.common.free()
}

// obtain grants a request, at once or after a wait.
func (p *Pool) obtain(ctx context.Context, wanted request) (*Reservation, error) {
	p.mu.Lock()
	if p.grantAtOnce(&wanted) {
		p.mu.Unlock()
		return wanted.loan, nil
	}
	r := new(wanted)
	p.enqueue(r)
	p.mu.Unlock()

	defer r.loan.holder.beginWait()()
	wait := p.options.Meter.Begin(ctx)
	defer wait.End()
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	for {
		select {
		case <-r.granted:
			return r.loan, nil
		case <-look.C:
			p.recallSilent()
		case <-wait.Limit():
			if p.giveUp(r) {
				return nil, wait.Refuse()
			}
		case <-ctx.Done():
			if !p.giveUp(r) {
				r.loan.Return() // It was granted just now.
			}
			return nil, context.Cause(ctx)
		}
	}
}

// giveUp takes a request out of its queue, unless it has just been granted.
func (p *Pool) giveUp(r *request) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.Contains(*p.queueOf(r), r) {
		return false
	}
	p.dequeue(r)
	p.grantToWaiting() // Smaller requests may have been behind it.
	return true
}

// The remaining methods need p.mu.

func (p *Pool) queueOf(r *request) *[]*request {
	if r.small {
		return &p.waitingSmall
	}
	return &p.waiting
}

func (p *Pool) enqueue(r *request) {
	p.arrivals++
	r.arrival, r.granted = p.arrivals, make(chan struct{})
	queue := p.queueOf(r)
	*queue = append(*queue, r)
	p.heldByWaiting += r.loan.bytesIn(&p.common)
	p.askForOptional()
	p.grantToWaiting()
}

func (p *Pool) dequeue(r *request) {
	queue := p.queueOf(r)
	i := slices.Index(*queue, r)
	*queue = slices.Delete(*queue, i, i+1)
	p.heldByWaiting -= r.loan.bytesIn(&p.common)
}

// first returns the request that has waited longest, or nil.
func (p *Pool) first() (r *request) {
	for _, queue := range [...][]*request{p.waiting, p.waitingSmall} {
		if len(queue) > 0 && (r == nil || queue[0].arrival < r.arrival) {
			r = queue[0]
		}
	}
	return r
}

func (r *request) fits(in *part) bool { return r.least <= in.free()+r.loan.bytesIn(in) }

func (p *Pool) grantAtOnce(r *request) bool {
	switch {
	case r.small && r.fits(&p.reserve):
		r.loan.set(&p.reserve, r.least)
	case p.first() == nil && (r.fits(&p.common) || p.common.taken == r.loan.bytesIn(&p.common)):
		p.grantCommon(r)
	default:
		return false
	}
	r.loan.Moved()
	return true
}

// grantToWaiting serves the waiting requests in their order. If all who hold bytes wait for more,
// none would ever come back: then the first request overdraws the pool.
func (p *Pool) grantToWaiting() {
	for r := p.first(); r != nil; r = p.first() {
		switch {
		case len(p.waitingSmall) > 0 && p.waitingSmall[0].fits(&p.reserve):
			r = p.waitingSmall[0]
			p.dequeue(r)
			r.loan.set(&p.reserve, r.least)
		case r.fits(&p.common) || p.common.taken == p.heldByWaiting:
			p.dequeue(r)
			p.grantCommon(r)
			p.served = true
		default:
			return
		}
		close(r.granted)
	}
}

func (p *Pool) grantCommon(r *request) {
	r.loan.set(&p.common, max(r.least, min(r.most, p.common.free()/newLoanPart)))
	if r.loan.bytes < r.most/4 { // Others hold what this one could well use.
		p.askForOptional()
	}
}

func (p *Pool) askForOptional() {
	for l := range p.optional {
		l.holder.want()
	}
	clear(p.optional)
}
