package reload

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
)

// source gives credentials, and has the last report of their watcher.
type source struct {
	*Credentials
	t *testing.T

	guard    sync.Mutex
	life     time.Duration // 0: they do not expire
	secret   string        // "": a load hangs, and then fails
	provider string
	loads    int
	problem  error
}

func newSource(t *testing.T, life time.Duration) *source {
	s := &source{t: t, life: life, secret: "first"}
	first, _ := s.give(t.Context())
	s.Credentials = NewCredentials(first, s.give)
	go s.Watch(t.Context(), slog.New(slog.DiscardHandler), func(err error) { s.locked(func() { s.problem = err }) })
	return s
}

func (s *source) locked(f func()) {
	s.guard.Lock()
	defer s.guard.Unlock()
	f()
}

func (s *source) give(context.Context) (a Access, _ error) {
	s.locked(func() {
		s.loads++
		a.Keys = aws.Credentials{SecretAccessKey: s.secret, Source: s.provider, CanExpire: s.life != 0, Expires: time.Now().Add(s.life)}
	})
	if a.Keys.SecretAccessKey == "" {
		time.Sleep(31 * time.Second)
		return Access{}, errors.New("the provider is down")
	}
	return a, nil
}

func (s *source) set(secret string) { s.locked(func() { s.secret = secret }) }

// after requires a secret without any wait, and a part of the problem's text.
func (s *source) after(d time.Duration, secret, problem string) {
	s.t.Helper()
	time.Sleep(d)
	began := time.Now()
	if keys, err := s.Retrieve(s.t.Context()); err != nil || keys.SecretAccessKey != secret || time.Since(began) > 0 {
		s.t.Fatalf("%q and %v after %v; want %q at once", keys.SecretAccessKey, err, time.Since(began), secret)
	}
	var got error
	if s.locked(func() { got = s.problem }); !strings.Contains(fmt.Sprint(got), problem) {
		s.t.Fatalf("the problem is %v; want %q", got, problem)
	}
}

const none = "<nil>"

func TestAFailingProviderStopsNoRequestBeforeTheExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, time.Hour)
		s.set("second")
		s.after(49*time.Minute, "first", none)
		s.after(2*time.Minute, "second", none)
		s.set("")
		time.Sleep(50 * time.Minute)
		for range 9*60 - 1 {
			s.after(time.Second, "second", "the provider is down")
		}
		time.Sleep(time.Minute)
		if _, err := s.Retrieve(t.Context()); !strings.Contains(fmt.Sprint(err), "have expired, and cannot be renewed: the provider is down") {
			t.Error(err)
		}
		s.set("third")
		s.after(time.Minute, "third", none)
	})
}

func TestRefusedCredentialsAreLoadedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, 0)
		answer := func(d time.Duration, statuses ...int) {
			for i := range int(d / (100 * time.Millisecond)) {
				s.Observe(&http.Response{StatusCode: statuses[i%len(statuses)]}, nil)
				time.Sleep(100 * time.Millisecond)
			}
		}
		s.set("second")
		answer(time.Minute, http.StatusForbidden, http.StatusOK)
		s.after(0, "first", none)
		answer(time.Minute, http.StatusForbidden)
		s.after(0, "second", "the store refuses the credentials")
		s.set("third")
		answer(longestPause+2*time.Second, http.StatusForbidden)
		answer(2*time.Second, http.StatusNotFound)
		s.after(0, "third", none)
		s.locked(func() {
			if s.loads > 12 {
				t.Errorf("the provider was asked %d times", s.loads)
			}
		})
	})
}

func TestARequestLoadsCredentialsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSource(t, 0)
		s.set("second")
		s.after(time.Minute, "first", none)
		Request()
		s.after(2*time.Second, "second", none)
	})
}

func TestWorkingCredentialsAreNotReplacedByWorseOnes(t *testing.T) {
	for _, c := range []struct {
		provider, problem string
		life              time.Duration
	}{
		{ec2rolecreds.ProviderName, "the machine's role", time.Hour},
		{endpointcreds.ProviderName, "the machine's role", time.Hour},
		{"", "the new ones expired", -time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSource(t, 0)
			s.locked(func() { s.secret, s.provider, s.life = "worse", c.provider, c.life })
			Request()
			s.after(time.Minute, "first", c.problem)
			s.locked(func() { s.secret, s.provider, s.life = "second", "", 0 })
			s.after(time.Minute, "second", none)
		})
		if same := (Access{Keys: aws.Credentials{Source: c.provider}}).terms(); checkReplacement(same, same) != nil {
			t.Errorf("%q cannot renew its own credentials", c.provider)
		}
	}
}
