package budget

import (
	"context"
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
)

// Holders borrow in every way, wait for more while they hold some, and give up, in pools of every kind. They all
// finish, nobody waits beside an optional loan, and nothing stays behind.
func TestSeedsOfHolders(t *testing.T) {
	ends := map[string]error{"a wait is refused": ErrBusy, "a wait is given up": context.DeadlineExceeded, "a loan is recalled": ErrRecalled}
	coverage := steptest.Cover(t, "a wait is refused", "a wait is given up", "a loan is recalled")
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		options := Options{
			Size: steptest.Pick[int64](c, "size", 8*Small, 3*Small), Patience: steptest.Pick(c, "patience", 0, time.Second),
			Lasting: steptest.Pick(c, "lasting", false, true), Meter: &Meter{},
		}
		steptest.Options(coverage, c, &options)
		s := &holders{seed: seed{Case: c, pool: New(options)}}
		watch := s.watchPool()
		c.Step("hold", 1, func() {
			hold := s.drawHolder()
			c.Go(func() {
				err := hold()
				for event, cause := range ends {
					coverage.Event(c, event, errors.Is(err, cause))
				}
				if options.Lasting && errors.Is(err, ErrRecalled) {
					c.Error("a lasting pool recalls nothing")
				}
			})
		})
		c.Pauses(1, time.Millisecond, 1100*time.Millisecond, 5300*time.Millisecond)
		c.Run(func() {
			if s.waiting > 0 && s.optional > 0 && !options.Lasting {
				c.Errorf("optional loans must give way: %d wait beside %d", s.waiting, s.optional)
			}
		})
		watch.CheckAsNew(s.pool)
	}))
}

type holders struct {
	seed
	waiting, optional int
}

// counted counts a holder while it does something.
func (s *holders) counted(count *int, do func()) {
	s.Locked(func() { *count++ })
	do()
	s.Locked(func() { *count-- })
}

func (s *holders) drawHolder() func() error {
	first, second := s.drawSize(), s.drawSize()
	isSmall, then := steptest.Pick(s.Case, "small", false, true), steptest.Pick(s.Case, "then", "returns", "extends", "optional")
	holds, limit := steptest.Pick(s.Case, "holds", time.Second, 12*time.Second), steptest.Pick(s.Case, "limit", MaxWait, 24*time.Hour)
	ctx, cancel := context.WithTimeout(s.Context(), steptest.Pick(s.Case, "leaves after", 24*time.Hour, time.Second))
	ctx, done := Recallable(Within(ctx, limit))
	use := func() {
		select {
		case <-time.After(holds):
		case <-Wanted(ctx):
		case <-ctx.Done():
		}
	}
	return func() (err error) {
		defer cancel()
		defer done()
		var loan *Reservation
		s.counted(&s.waiting, func() {
			if isSmall {
				loan, err = s.pool.BorrowSmall(ctx, first)
			} else {
				loan, err = s.pool.Borrow(ctx, first, first+second)
			}
		})
		if err != nil {
			return err
		}
		defer loan.Return()
		use()
		switch {
		case errors.Is(context.Cause(ctx), ErrRecalled):
			return ErrRecalled
		case then == "extends":
			s.counted(&s.waiting, func() { err = loan.Extend(ctx, first+second) })
		case then == "optional":
			loan.Optional()
			s.counted(&s.optional, use)
		}
		return err
	}
}
