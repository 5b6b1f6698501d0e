package store

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"nova/core"
	"nova/internal/retry"
	"nova/prod/store/provider"
)

const (
	// shortListing is the most pages that a caller's timeouts, retries and hedges treat as one request.
	shortListing = 8
	// A page gets another try for each shortListing before it, up to this many, which take about a minute.
	mostPageTries = 40
	pageWithin    = 15 * time.Second
	progressEvery = 10 * time.Second
)

var errOtherCopy = errors.New("another copy of the listing is further on")

// listing reads the pages for one answer. A store that keeps deleted keys scans them too, so that may take thousands
// of empty pages. Each page has its own timeout and retries: a failure does not lose the pages before it.
type listing struct {
	s   *Store
	ctx context.Context // also for the requests that follow the pages; see retry.Lift
	via provider.Sender

	read, empty int // pages
	reported    time.Time
}

func (s *Store) newListing(ctx context.Context, via provider.Sender) *listing {
	return &listing{s: s, ctx: ctx, via: via, reported: time.Now()}
}

// list performs a core.KList.
func (s *Store) list(ctx context.Context, op core.Op) (core.Reply, error) {
	strays, err := repeatFor(ctx, core.KFetch, s.guard.admitRequest)
	if err != nil {
		return unsure(err)
	}
	op.Key = s.e.prefix + op.Key
	if op.End != "" {
		op.End = s.e.prefix + op.End
	}
	l := s.newListing(ctx, s.http)
	answered := s.guard.expectAnswer()
	reply, err := s.medium.listKeys(l, op)
	answered()
	if reply.Outcome == core.OK {
		if err := l.repeat(func(ctx context.Context) error { return s.guard.confirm(ctx, strays) }); err != nil {
			return unsure(err)
		}
	}
	return s.withoutPrefix(reply), err
}

// repeat sends one request of the listing.
func (l *listing) repeat(send func(context.Context) error) error {
	policy := usual
	policy.Tries, policy.Within, policy.Longest = min(usual.Tries+l.read/shortListing, mostPageTries), pageWithin, retry.LongestPage
	return policy.ByDefault(l.ctx, func(ctx context.Context) (bool, error) {
		err := send(ctx)
		return isFinal(core.KList, err) || ctx.Err() != nil && !l.isMerelySlow(), err
	})
}

// isMerelySlow tells a page that needs more time from a store that answers nothing.
func (l *listing) isMerelySlow() bool {
	if l.ctx.Err() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(l.ctx, lookWithin)
	defer cancel()
	_, err := l.s.readCluster(ctx, l.via, cmp.Or(l.s.e.cluster.ID, "none"))
	return isAnswer(err)
}

func (l *listing) page(q provider.Query) (page provider.Page, err error) {
	if l.read == shortListing {
		ctx, granted := retry.Lift(l.ctx)
		if !granted {
			return page, errOtherCopy
		}
		l.ctx = ctx
	}
	if err := l.repeat(func(ctx context.Context) (err error) {
		page, err = l.s.pageOfObjects(ctx, l.via, q)
		return err
	}); err != nil {
		return page, err
	}
	l.read++
	if page.Next != "" && page.Next == q.Token {
		return page, errCutOff
	}
	if page.Next != "" && len(page.Objects)+len(page.Folders) == 0 {
		l.noteEmpty(q.Prefix)
	}
	return page, nil
}

func (l *listing) noteEmpty(prefix string) {
	l.empty++
	if time.Since(l.reported) >= progressEvery {
		l.reported = time.Now()
		l.s.e.log.Info("a listing is passing deleted keys that the store still keeps",
			"bucket", l.s.bucket, "prefix", prefix, "empty_pages", l.empty)
	}
}

// pages yields all pages of a query. An error is the last that it yields.
func (l *listing) pages(q provider.Query) iter.Seq2[provider.Page, error] {
	return func(yield func(provider.Page, error) bool) {
		for {
			page, err := l.page(q)
			if !yield(page, err) || err != nil || page.Next == "" {
				return
			}
			q.Token = page.Next
		}
	}
}
