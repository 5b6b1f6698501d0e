package budget

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// Clients borrow, extend, fall silent and leave. The pool counts what they hold, lends no more than it has, serves
// them in order as soon as it can, and recalls only the loans of the silent.
func TestSeedsOfAPool(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c, pool: NewPool(seedCommon + Small)}
		watch := s.watchPool()
		c.Step("borrow", 5, s.borrow)
		c.Pauses(3, time.Millisecond, 1100*time.Millisecond, 5300*time.Millisecond)
		s.onClient("leave", 4, s.leave)
		s.onClient("move", 2, func(b *borrower) {
			b.loan.Moved()
			b.moved = time.Now()
		})
		s.onClient("resize", 2, s.resize)
		c.Run(s.check)
		for len(s.clients) > 0 {
			s.leave(s.clients[0])
		}
		watch.CheckAsNew(s.pool)
	}))
}

const seedCommon = 7 * Small // the pool without its reserve

type seed struct {
	*steptest.Case
	pool    *Pool
	clients []*borrower // in order of arrival
}

type borrower struct {
	ctx      context.Context
	done     func()
	loan     *Reservation // nil while it waits
	least    int64
	moved    time.Time
	recalled bool
}

func (s *seed) watchPool() *steptest.Watch[Pool] {
	watch := steptest.NewWatch(s.Case, s.pool, "Reservation", "request")
	watch.CheckWaiters(func() {
		s.pool.mu.Lock()
		defer s.pool.mu.Unlock()
		s.pool.grantToWaiting()
	})
	return watch
}

func (s *seed) onClient(name string, weight int, do func(*borrower)) {
	s.Step(name, weight, func() {
		if len(s.clients) > 0 {
			do(s.clients[s.Below("client", len(s.clients))])
		}
	})
}

func (s *seed) drawSize() int64 {
	return steptest.Pick[int64](s.Case, "bytes", 2*Small, Small/2, Small, Small+1, 5*Small, seedCommon)
}

func (s *seed) borrow() {
	b, began := &borrower{least: s.drawSize()}, time.Now()
	b.ctx, b.done = Recallable(Within(s.Context(), MaxWait))
	s.clients = append(s.clients, b)
	s.Go(func() {
		loan, err := s.pool.BorrowSmall(b.ctx, b.least)
		s.Lock()
		defer s.Unlock()
		b.loan, b.moved = loan, time.Now()
		if took := time.Since(began); took > MaxWait || err != nil && b.ctx.Err() == nil && (took < MaxWait || !errors.Is(err, ErrBusy)) {
			s.Errorf("a wait ends after %v with %v", took, err)
		}
		if err != nil {
			s.leave(b)
		}
	})
}

func (s *seed) leave(b *borrower) {
	b.done()
	b.loan.Return()
	s.clients = slices.DeleteFunc(s.clients, func(other *borrower) bool { return other == b })
}

func (s *seed) resize(b *borrower) {
	switch n := s.drawSize(); {
	case b.loan == nil:
	case n <= b.least:
		b.loan.Resize(n)
		b.least = n
	case b.loan.TryGrow(n, n, 1) || b.loan.TryExtend(n):
		b.least = n
		if slices.ContainsFunc(s.clients, func(b *borrower) bool { return b.loan == nil }) {
			s.Error("a loan grows while others wait")
		}
	}
}

func (s *seed) check() {
	var held int64
	var waits, smallWaits bool
	free := s.pool.FreeBytes()
	freeReserve := seedCommon + Small - s.pool.UsedBytes() - free
	for i, b := range s.clients {
		if b.loan == nil {
			if !waits && b.least <= free || !smallWaits && b.least <= freeReserve {
				s.Errorf("client %d waits for %d bytes; %d are free, and %d of the reserve", i, b.least, free, freeReserve)
			}
			waits, smallWaits = true, smallWaits || b.least <= Small
			continue
		}
		held += b.least
		if waits && b.least > Small {
			s.Errorf("client %d has overtaken another", i)
		}
		if b.ctx.Err() != nil && !b.recalled && time.Since(b.moved) < Patience {
			s.Errorf("client %d is recalled %v after it has moved", i, time.Since(b.moved))
		}
		b.recalled = b.ctx.Err() != nil
	}
	if held != s.pool.UsedBytes() || free < 0 || freeReserve < 0 {
		s.Errorf("%d bytes are held, and %d lent; %d are free, and %d of the reserve", held, s.pool.UsedBytes(), free, freeReserve)
	}
}
