package front

import (
	"context"

	"nova/prod/budget"
	"nova/prod/s2"
)

// smallAnswer is enough memory for an answer of some small records.
const smallAnswer = 32 << 10

// allowance is the memory of one answer. It grows with the records, but only by what is free.
type allowance struct {
	ctx   context.Context
	pool  *budget.Pool
	loans []*budget.Loan
	free  int64
	size  int64
}

// borrow waits for the memory with which an answer begins.
func borrow(ctx context.Context, pool *budget.Pool, size int64) (allowance, error) {
	l, err := pool.Borrow(ctx, size, size)
	if err != nil {
		return allowance{}, s2.Errorf(s2.CodeRateLimited, "too many read at the same time: %v", err)
	}
	return allowance{ctx: ctx, pool: pool, loans: []*budget.Loan{l}, free: size, size: size}, nil
}

// take takes a part of the allowance. It reports whether there was enough.
func (a *allowance) take(size int64) bool {
	if size > a.free {
		l := a.pool.TryBorrow(a.ctx, size, max(size, a.size))
		if l == nil {
			return false
		}
		a.loans, a.free, a.size = append(a.loans, l), a.free+l.Bytes(), a.size+l.Bytes()
	}
	a.free -= size
	return true
}

// sent has the allowance whole again: the client has taken what it was for.
func (a *allowance) sent() { a.free = a.size }

func (a *allowance) giveBack() {
	for _, l := range a.loans {
		l.Return()
	}
}
