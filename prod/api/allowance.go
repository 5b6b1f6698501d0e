package api

import (
	"context"
	"errors"

	"nova/prod/budget"
	"nova/prod/s2"
)

const (
	// A read of at most smallRead records is a small request, and begins with smallAnswer bytes.
	// They suffice for 4 KiB of records in any form.
	smallRead, smallAnswer = 16, 48 << 10
	// longAnswer is what other reads begin with. It also bounds how many of them plan at once.
	longAnswer = 64 << 10
)

// allowance is the memory of one batch of an answer. It grows with the records, up to a fair share.
type allowance struct {
	pool   *budget.Pool
	shares int64 // see budget.Reservation.TryGrow
	loan   *budget.Reservation
	used   int64
}

// borrow waits for the memory with which a batch begins, and at least need bytes.
func (a *allowance) borrow(ctx context.Context, records uint64, need int64) (err error) {
	if records <= smallRead {
		a.loan, err = a.pool.BorrowSmall(ctx, max(need, smallAnswer))
	} else {
		a.loan, err = a.pool.Borrow(ctx, max(need, longAnswer), 0)
	}
	return refusedFor("memory for answers", err)
}

// take takes the memory for a record without waiting. It reports whether there was enough.
func (a *allowance) take(ctx context.Context, size int64) bool {
	switch need := a.used + size; {
	case a.loan != nil && need <= a.loan.Bytes():
	case a.used == 0: // One record is a fair share, however large it is.
		a.loan.Return()
		if a.loan = a.pool.TryBorrow(ctx, max(need, longAnswer), 0); a.loan == nil {
			return false
		}
	case !a.loan.TryGrow(need, need+need/2, a.shares):
		return false
	}
	a.used += size
	return true
}

func (a *allowance) giveBack() {
	a.loan.Return()
	a.loan, a.used = nil, 0
}

// refusedFor is the answer to a request whose wait for a resource has failed; nil if err is.
func refusedFor(resource string, err error) error {
	if err == nil {
		return nil
	}
	refusal := s2.Errorf(s2.CodeRateLimited, "the server has no %s: %v", resource, err)
	if errors.Is(err, budget.ErrRecalled) {
		return recalled{refusal}
	}
	return refusal
}

// recalled is the refusal of a silent client whose memory others needed.
type recalled struct{ error }

func (r recalled) Unwrap() error { return r.error }
