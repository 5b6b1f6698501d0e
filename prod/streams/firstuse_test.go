package streams

import (
	"testing"
	"testing/synctest"
	"time"

	"nova/core/keys"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/s2"
)

func TestCreatesOnUseFollowTheirBasin(t *testing.T) {
	synctest.Test(t, testCreatesOnUseFollowTheirBasin)
}

func testCreatesOnUseFollowTheirBasin(t *testing.T) {
	f := newFleet(t)
	s, _ := f.service("one")
	other, _ := f.service("two")
	createsOnAppend := func(on bool) {
		if _, err := other.ChangeBasin(t.Context(), basinName, func(c s2.BasinConfig) (s2.BasinConfig, error) {
			c.CreateStreamOnAppend = on
			return c, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	isNotCreated := func(purpose api.Purpose) {
		t.Helper()
		if _, err := s.Open(t.Context(), api.Address{Basin: basinName, Stream: "none"}, purpose); said(err) != s2.CodeStreamNotFound {
			t.Errorf("a stream that must not be created: %v", err)
		}
	}
	createsOnAppend(true)
	f.create(other, "exists", s2.StreamConfig{})
	for _, name := range []string{"first", "second", "exists", "third"} {
		f.mustAppend(f.open(s, name, api.ToAppend), text(name))
	}
	if s.firstUses.growingBasin(basinName) != nil {
		t.Error("the next stream that exists would wait for a create too")
	}
	clear(s.firstUses.mixed)
	s.lookups.waiting.Add(tenant.ID{Basin: basinName}, 1<<20, s.Limits.OverloadRequests())
	s.lookups.took = time.Minute
	if _, err := s.Open(t.Context(), api.Address{Basin: basinName, Stream: "none"}, api.ToAppend); !isRateLimited(err) {
		t.Errorf("a new stream in an overload: %v", err)
	}
	s.lookups.waiting = tenant.Shares{}
	s.notices.last.Store(&noticeCopy{}) // The last copy may be older than the star.
	f.eventually("the notices are read", func() bool { return s.recentNotices(t.Context()).Rev != 0 })
	id := f.open(s, "fourth", api.ToAppend).(*stream).known.id
	if rows, err := s.Session.Get(t.Context(), keys.Stream(id), keys.Writer(id)); err != nil || rows[0].Rev != rows[1].Rev {
		t.Errorf("the create and the claim are not one transaction: %v, %v", rows, err)
	}
	isNotCreated(api.ToRead)
	createsOnAppend(false)
	isNotCreated(api.ToAppend)
}
