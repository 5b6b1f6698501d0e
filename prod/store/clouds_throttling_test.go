package store_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/driver"
	"nova/prod/meta"
	"nova/prod/store"
)

func (m *mockCloud) throttle(requests, status int, code string) {
	m.change(func(s *mockState) { s.busy, s.busyStatus, s.busyCode = requests, status, code })
}

// cloudThrottles are the answers with which the providers ask for fewer requests.
var cloudThrottles = []struct {
	identity string
	status   int
	code     string
	creates  int // that the store sends, before the driver decides
}{
	{"authorized_user", 429, "rateLimitExceeded", 3},
	{"authorized_user", 503, "backendError", 1},
	{"client_secret", 503, "ServerBusy", 1},
	{"client_secret", 500, "OperationTimedOut", 1},
}

func TestAThrottledCreateOfACloudIsUndecided(t *testing.T) {
	for _, c := range cloudThrottles {
		t.Run(fmt.Sprint(c.status, c.code), func(t *testing.T) {
			m := newMockCloud(t, c.identity)
			m.throttle(c.creates, c.status, c.code)
			synctest.Test(t, func(t *testing.T) {
				s := m.open(t)
				outcome, err := createAfter(t, s, 0)
				sent := m.seen().arrivals
				if f, isFault := errors.AsType[*store.Fault](err); outcome != core.Unknown || !isFault || !f.Throttled() || len(sent) != c.creates {
					t.Errorf("%s after %d requests: %v", outcome, len(sent), err)
				}
				for i := 1; i < len(sent); i++ {
					if gap := sent[i].Sub(sent[i-1]); gap <= time.Second {
						t.Errorf("the key is written again after %s", gap)
					}
				}
				if outcome, err := createAfter(t, s, time.Minute); outcome != core.OK || m.seen().issued != 1 {
					t.Errorf("%s with %d credentials: %v", outcome, m.seen().issued, err)
				}
			})
		})
	}
}

func TestGoogleIsAskedAgainAfterItsLimitOnAKey(t *testing.T) {
	m := newMockCloud(t, "authorized_user")
	m.throttle(1, 429, "rateLimitExceeded")
	synctest.Test(t, func(t *testing.T) {
		s := m.open(t)
		do(t, s, core.Create(obj, nil, soon()), body("bytes"), core.OK)
		if counts := s.Endpoint().Requests(); counts["put"] != 2 || counts["post"] != 0 || !strings.Contains(m.seen().lastBody, "\r\nbytes\r\n") {
			t.Errorf("%v, the last with %q", counts, m.seen().lastBody)
		}
	})
}

func TestGoogleIsNotAskedAgainAfterNotAfter(t *testing.T) {
	m := newMockCloud(t, "authorized_user")
	m.throttle(1, 429, "rateLimitExceeded")
	synctest.Test(t, func(t *testing.T) {
		r, err := m.open(t).Do(t.Context(), core.Create(obj, nil, core.Ms(time.Now().Add(time.Second).UnixMilli())), body("x"))
		if r.Outcome != core.Refused || !errors.Is(err, driver.ErrNotSent) || len(m.seen().arrivals) != 1 {
			t.Error(r.Outcome, err, m.seen().arrivals)
		}
	})
}

func TestTheDriverWaitsForAThrottledCloud(t *testing.T) {
	const tries, throttled = 2, 8
	for _, c := range cloudThrottles {
		t.Run(fmt.Sprint(c.status, c.code), func(t *testing.T) {
			m := newMockCloud(t, c.identity)
			m.throttle(throttled, c.status, c.code)
			synctest.Test(t, func(t *testing.T) {
				var unused struct {
					meta.Metastore
					driver.Blobs
					driver.Sinks
				}
				driver, err := driver.New(driver.Options{
					Dials: core.SpecDials(), Meta: unused, Blobs: unused, Sinks: unused, Log: slog.New(slog.DiscardHandler),
					Tries: tries, Backoff: 100 * time.Millisecond, Stores: map[core.Store]driver.ObjectStore{obj.Store: m.open(t)},
				})
				must(t, err)
				defer driver.Close()
				r := driver.Do(t.Context(), core.Stat(obj))
				sent := m.seen().arrivals
				if r.Outcome != core.OK || len(sent) != throttled+1 {
					t.Fatalf("%s after %d requests", r.Outcome, len(sent))
				}
				if last := sent[throttled].Sub(sent[throttled-1]); last < 500*time.Millisecond {
					t.Errorf("the last pause is only %s", last)
				}
			})
		})
	}
}
