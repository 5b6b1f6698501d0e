package budget

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// common is the part of a pool of 8 MiB that large loans may take.
const common = 7 << 20

func TestSmallRequestsPassLargeOnesWhoseWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var meter Meter
		p, ctx := New(Options{Size: 8 << 20, Meter: &meter}), Within(t.Context(), MaxWait)
		take(t, ctx, p, common, common)
		refused := make(chan error)
		go func() {
			_, err := p.BorrowSmall(ctx, Small+1)
			refused <- err
		}()
		synctest.Wait()
		for range 17 { // The last one waits until the reserve has room.
			l, err := p.BorrowSmall(ctx, Small)
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(time.Second, l.Return)
		}
		if err := <-refused; !errors.Is(err, ErrBusy) || meter.Counts() != (Counts{2, MaxWait + time.Second, 1}) {
			t.Errorf("the large request ended with %v, and the meter has %+v", err, meter.Counts())
		}
	})
}

func TestHalfReceivedBodiesAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const whole = 1 << 20
		p := NewPool(8 << 20)
		var uploads sync.WaitGroup
		for range 50 {
			uploads.Go(func() {
				l := p.NewReservation(t.Context())
				defer l.Return()
				for n := int64(Small); n <= whole; n += Small {
					if !l.TryExtend(n) && l.Extend(Within(t.Context(), MaxWait), whole) != nil || p.UsedBytes() > common {
						t.Errorf("an upload has %d of %d bytes, and all have %d", l.Bytes(), n, p.UsedBytes())
					}
					time.Sleep(time.Millisecond)
				}
			})
		}
		uploads.Wait()
	})
}

func TestALoanGrowsToItsShare(t *testing.T) {
	p := NewPool(1000)
	l := take(t, t.Context(), p, 10, 10)
	if !l.TryGrow(20, 1000, 1) || l.Bytes() != 500 {
		t.Errorf("alone, it has %d", l.Bytes())
	}
	l.Resize(10)
	for range 9 {
		take(t, t.Context(), p, 10, 10)
	}
	if l.TryGrow(92, 1000, 1) || !l.TryGrow(20, 1000, 1) || l.Bytes() != 91 {
		t.Errorf("as one of ten, it has %d", l.Bytes())
	}
}

func TestAnOptionalLoanIsWantedOnlyWhenSomebodyWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		ctx, done := Recallable(t.Context())
		defer done()
		l := take(t, ctx, p, 60, 60)
		l.Optional()
		go func() { <-Wanted(ctx); l.Return() }()
		take(t, t.Context(), p, 30, 30)
		if synctest.Wait(); p.UsedBytes() != 90 {
			t.Errorf("%d bytes are lent", p.UsedBytes())
		}
		take(t, Within(t.Context(), time.Millisecond), p, 30, 30)
	})
}

func TestTheLargestSilentLoanIsRecalledFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100)
		for _, n := range []int64{10, 10, 10, 40, 10, 10, 10} {
			ctx, done := Recallable(t.Context())
			defer done()
			context.AfterFunc(ctx, take(t, ctx, p, n, n).Return)
		}
		if take(t, t.Context(), p, 5, 5); p.UsedBytes() != 65 {
			t.Errorf("%d bytes are lent", p.UsedBytes())
		}
	})
}
