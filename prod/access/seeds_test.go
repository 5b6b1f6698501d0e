package access

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/prod/s2"
)

// Tokens are issued, used and revoked while reads of the metastore are slow or fail. None is trusted for over
// four seconds after its revocation, and no valid one is called unknown.
func TestSeedsOfTheTokenCache(t *testing.T) {
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c, rows: map[string]*issued{}, revocation: 1}
		s.cache, c.Latency = NewCache(s), steptest.Pick(c, "latency", 0, time.Millisecond, 400*time.Millisecond)
		watch := steptest.NewWatch(c, s.cache, "Cache.valid", "Cache.bytes", "Cache.invalid", "Cache.latest")
		s.issue()
		c.Step("use", 10, s.use)
		c.Pauses(8, time.Millisecond, 100*time.Millisecond, pollAfter, time.Second, freshFor, trustFor)
		c.Step("issue", 3, s.issue)
		c.Step("revoke", 2, func() { s.revoke(s.pick()) })
		c.Faults(2, "", "token", "revocation")
		c.Delays(2, "token")
		c.Run(s.checkSize)
		time.Sleep(trustFor)
		watch.CheckAsNew(s.cache)
	}))
}

type seed struct {
	*steptest.Case
	cache      *Cache
	tokens     []*issued
	rows       map[string]*issued // by id
	revocation int64
}

type issued struct {
	id, token string
	rights    Rights
	revoked   time.Time
	rejected  bool // it was revoked through this process
}

// ReadToken outlasts its context, as in a process that is paused.
func (s *seed) ReadToken(ctx context.Context, id string) (string, Rights, error) {
	row, err := steptest.Call(context.WithoutCancel(ctx), s.Case, "token", func() *issued { return s.rows[id] })
	if row == nil {
		return "", Rights{}, err
	}
	return Hash(row.token), row.rights, nil
}

func (s *seed) ReadRevocation(ctx context.Context) (int64, error) {
	return steptest.Call(ctx, s.Case, "revocation", func() int64 { return s.revocation })
}

func (s *seed) pick() *issued { return s.tokens[max(len(s.tokens)-1-s.Below("age", 3), 0)] }

func (s *seed) issue() {
	id := steptest.Pick(s.Case, "id", "a", "b", "c")
	if old := s.rows[id]; old != nil {
		s.revoke(old)
	}
	t := &issued{id: id, token: NewToken(id), rights: Rights{Grants: []Grant{{Basins: Set{Name: fmt.Sprint(len(s.tokens))}}}}}
	if steptest.Pick(s.Case, "expires", false, false, true) {
		t.rights.ExpiresAt = time.Now().Add(5 * time.Second)
	}
	s.rows[id], s.tokens = t, append(s.tokens, t)
}

func (s *seed) revoke(t *issued) {
	if s.rows[t.id] != t {
		return
	}
	delete(s.rows, t.id)
	s.revocation++
	t.revoked, t.rejected = time.Now(), steptest.Pick(s.Case, "here", false, false, true)
	if t.rejected {
		s.cache.Reject(Hash(t.token))
	}
}

func (s *seed) use() {
	t, began := s.pick(), time.Now()
	rejected := t.rejected
	ctx, cancel := context.WithTimeout(s.Context(), steptest.Pick(s.Case, "patience", 24*time.Hour, 24*time.Hour, time.Millisecond))
	s.Go(func() {
		defer cancel()
		rights, err := s.cache.Rights(ctx, t.token)
		s.Lock()
		defer s.Unlock()
		expired := !t.rights.ExpiresAt.IsZero() && !time.Now().Before(t.rights.ExpiresAt)
		var isRight bool
		switch refusal, isRefusal := errors.AsType[*s2.Error](err); {
		case err == nil:
			isRight = !rejected && !expired && rights.Grants[0].Basins == t.rights.Grants[0].Basins &&
				time.Now().Before(rights.TrustedUntil) && time.Until(rights.TrustedUntil) <= 4*time.Second &&
				(t.revoked.IsZero() || rights.TrustedUntil.Sub(t.revoked) <= 4*time.Second)
		case !isRefusal:
		case refusal.Code == s2.CodeAuthn:
			isRight = expired || !t.revoked.IsZero()
		case refusal.Code == s2.CodeHotServer: // It may share a read that began earlier.
			isRight = ctx.Err() != nil || s.DisturbedSince(began.Add(-2*s.Latency))
		}
		if !isRight {
			s.Errorf("at %v, a token (revoked: %v, expired: %t) gets %+v, %v", time.Now(), t.revoked, expired, rights, err)
		}
	})
}

func (s *seed) checkSize() {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	size := 0
	for _, e := range s.cache.valid {
		size += e.size()
	}
	if size != s.cache.bytes {
		s.Fatalf("%d bytes are counted as %d", size, s.cache.bytes)
	}
}
