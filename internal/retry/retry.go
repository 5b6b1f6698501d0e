// Package retry has the one loop that repeats a request to a store.
//
// prod/store runs it around every read, delete and page of a listing, so no caller needs its own. A caller with
// other limits, such as the driver with its budgets, runs it further out. The store then sends once, so that the
// tries do not multiply.
package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Policy has the limits of one request.
type Policy struct {
	Tries   int
	Backoff time.Duration // the pause before the second try, doubled each time
	// Throttled is for how long a try does not count if the store has asked for fewer requests.
	Throttled time.Duration
	Within    time.Duration // bounds a try; 0: nothing does
	// Longest is how far Within grows, fourfold after each try that has run out of time.
	Longest time.Duration
	// Admit waits for the turn of a try; nil: it begins at once.
	Admit func(context.Context) error
}

// LongestPage is Policy.Longest for a listing. A page of a versioned bucket can take minutes to pass delete markers.
const LongestPage = 5 * time.Minute

const maxBackoff = 2 * time.Second

// Try sends a request once. It is done if another try would not help.
type Try func(context.Context) (done bool, err error)

// Do repeats a try until it is done, the tries are used up or ctx ends. It returns the last error.
func (p Policy) Do(ctx context.Context, try Try) (err error) {
	began := time.Now()
	for failures, pause := 0, p.Backoff; ; pause *= 2 {
		if p.Admit != nil {
			if refused := p.Admit(ctx); refused != nil {
				return errors.Join(err, refused)
			}
		}
		var done bool
		done, err = p.send(ctx, try)
		if done || ctx.Err() != nil {
			return err
		}
		if !IsThrottled(err) || time.Since(began) >= p.Throttled {
			failures++
		}
		pause = min(pause, maxBackoff)
		if failures >= p.Tries || Sleep(ctx, pause/2+rand.N(pause/2+1)) != nil {
			return err
		}
	}
}

// ByDefault is Do, unless ctx is that of a try already.
func (p Policy) ByDefault(ctx context.Context, try Try) error {
	if limitOf(ctx) == nil {
		return p.Do(ctx, try)
	}
	_, err := try(ctx)
	return err
}

func (p *Policy) send(ctx context.Context, try Try) (done bool, err error) {
	if p.Within == 0 {
		return try(Once(ctx))
	}
	ctx, cancel := context.WithTimeout(Once(ctx), p.Within)
	defer cancel()
	done, err = try(ctx)
	if ctx.Err() != nil {
		p.Within = max(p.Within, min(4*p.Within, p.Longest))
	}
	return done, err
}

// limit is in the context of a try.
type limit struct {
	outer  context.Context // without the try's timeout
	lifted atomic.Bool
}

type limitKey struct{}

func limitOf(ctx context.Context) *limit {
	l, _ := ctx.Value(limitKey{}).(*limit)
	return l
}

// Once returns the context of a single try, for a caller that turns elsewhere after a failure.
func Once(ctx context.Context) context.Context {
	return context.WithValue(ctx, limitKey{}, &limit{outer: ctx})
}

// Lift is for a try that turns out to need many requests, whose progress another try would lose. It returns the
// context of whoever runs the loop, in which each of those requests has its own tries and timeouts. Among the hedged
// copies of a try, only the first to ask gets it.
func Lift(ctx context.Context) (_ context.Context, granted bool) {
	l := limitOf(ctx)
	if l == nil {
		return ctx, true
	}
	return l.outer, !l.lifted.Swap(true)
}

// IsThrottled reports whether a store has asked for fewer requests.
func IsThrottled(err error) bool {
	var t interface{ Throttled() bool }
	return errors.As(err, &t) && t.Throttled()
}
