package mirror

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"net/http"
	"strings"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/store"
)

const (
	tries         = 6           // of a request that a store refuses
	retryFor      = time.Minute // after the first failure of a request to a bucket that is unavailable
	mostRetrying  = 4
	requestWithin = 2 * time.Minute
	checkWithin   = 15 * time.Second // instead, without patience: a server is waiting
	slowestRate   = 100 << 10        // bytes a second, at which an object still arrives in time
)

// patience is shared by a command's requests to one store. Only a few of them are retried at a time,
// and the others wait. So a store that asks for fewer requests gets fewer.
type patience struct {
	log      *slog.Logger
	retrying chan struct{}
	warning  rate.Sometimes
}

func patient(s *store.Store, limits Limits, log *slog.Logger) patientStore {
	return patientStore{s, limits, &patience{cmp.Or(log, slog.Default()), make(chan struct{}, mostRetrying), rate.Sometimes{Interval: 10 * time.Second}}}
}

// undecided is the error of a request whose outcome is core.Unknown.
type undecided struct{ error }

func (u undecided) Unwrap() error { return u.error }

// retry sends a request for an object of some size until it succeeds, or its failure is final.
func (s patientStore) retry(ctx context.Context, size int64, send func(context.Context) error) error {
	var giveUp time.Time // unless zero, the request is among those that are retried
	defer func() {
		if !giveUp.IsZero() {
			<-s.patience.retrying
		}
	}()
	try, within := 0, requestWithin
	if s.patience == nil {
		within = checkWithin
	}
	within += time.Duration(size/slowestRate) * time.Second
	policy := retry.Policy{Tries: math.MaxInt, Backoff: 100 * time.Millisecond, Within: within, Longest: retry.LongestPage}
	return policy.Do(ctx, func(bounded context.Context) (done bool, _ error) {
		try++
		err := send(bounded)
		switch {
		case err == nil, errors.Is(err, errGone), isFull(err), errors.Is(err, store.ErrAbility):
			return true, err
		case errors.Is(err, errDamaged) && try >= core.DamagedReads:
			return true, err
		case s.patience == nil || s.isDirectory() || !isTemporary(err):
			return try >= tries, err
		case giveUp.IsZero():
			select {
			case s.patience.retrying <- struct{}{}:
				giveUp = time.Now().Add(retryFor)
			case <-ctx.Done():
			}
			return false, err
		}
		s.patience.warning.Do(func() {
			s.patience.log.Warn("a store is unavailable, and is tried for a minute", "store", s.Place(), "err", err)
		})
		return time.Now().After(giveUp), err
	})
}

// isTemporary reports whether a bucket may answer the same request differently in a while.
func isTemporary(err error) bool {
	if errors.As(err, new(*store.WrongStore)) {
		return false
	}
	f, isFault := errors.AsType[*store.Fault](err)
	return errors.As(err, new(undecided)) || (isFault && f.Unavailable())
}

// isFull reports whether a store has no room for a write.
func isFull(err error) bool {
	f, isFault := errors.AsType[*store.Fault](err)
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) ||
		isFault && (f.Status == http.StatusInsufficientStorage || strings.HasSuffix(f.Code, "QuotaExceeded"))
}
