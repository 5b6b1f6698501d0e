package store_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/prod/store"
)

// withEachIdentity runs a test in a bubble, once for each kind of credentials.
func withEachIdentity(t *testing.T, test func(*testing.T, *mockCloud, *store.Store)) {
	for identity := range mockIdentities {
		t.Run(identity, func(t *testing.T) {
			m := newMockCloud(t, identity)
			synctest.Test(t, func(t *testing.T) { test(t, m, m.open(t)) })
		})
	}
}

// createAfter lets time pass, creates an object, and lets a renewal run that this has begun.
func createAfter(t *testing.T, s *store.Store, pause time.Duration) (core.Outcome, error) {
	time.Sleep(pause)
	r, err := s.Do(t.Context(), core.Create(obj, nil, soon()), body("x"))
	synctest.Wait()
	return r.Outcome, err
}

func TestCloudCredentialsAreRenewedBeforeTheyExpire(t *testing.T) {
	withEachIdentity(t, func(t *testing.T, m *mockCloud, s *store.Store) {
		for _, minutesLeft := range []int{30, 5, 30, 5, 30} {
			if outcome, err := createAfter(t, s, time.Until(m.seen().lastExpiry)-time.Duration(minutesLeft)*time.Minute); outcome != core.OK {
				t.Fatal(outcome, err)
			}
		}
		if seen := m.seen(); seen.issued != 3 || seen.refused != 0 {
			t.Errorf("%d credentials for three lives, and %d refusals", seen.issued, seen.refused)
		}
	})
}

func TestCloudCredentialsOutlastAnOutageUntilTheyExpire(t *testing.T) {
	withEachIdentity(t, func(t *testing.T, m *mockCloud, s *store.Store) {
		m.change(func(s *mockState) { s.loginDown = true })
		if outcome, err := createAfter(t, s, time.Until(m.seen().lastExpiry)-5*time.Minute); outcome != core.OK {
			t.Error("valid credentials are not used:", outcome, err)
		}
		outcome, err := createAfter(t, s, 6*time.Minute)
		if outcome != core.Unknown || !strings.Contains(fmt.Sprint(err), "have expired, and cannot be renewed") {
			t.Error(outcome, err)
		}
		m.change(func(s *mockState) { s.loginDown = false })
		if outcome, err := createAfter(t, s, time.Minute); outcome != core.OK {
			t.Error("after the outage:", outcome, err)
		}
		if seen := m.seen(); len(seen.arrivals) != 2 || seen.refused != 0 {
			t.Errorf("%d requests, and %d with expired credentials", len(seen.arrivals), seen.refused)
		}
	})
}

func TestRevokedCloudCredentialsAreReplaced(t *testing.T) {
	withEachIdentity(t, func(t *testing.T, m *mockCloud, s *store.Store) {
		m.change(func(s *mockState) {
			if clear(s.keys); m.scheme == "gs" {
				clear(s.tokens)
			}
		})
		for range 4 { // Three refusals make a renewal due, and the fourth request begins it.
			if outcome, err := createAfter(t, s, time.Second); outcome != core.Refused {
				t.Fatal(outcome, err)
			}
		}
		if outcome, err := createAfter(t, s, 0); outcome != core.OK || m.seen().issued != 2 {
			t.Error(outcome, err, m.seen().issued)
		}
	})
}

func TestARotatedCertificateIsUsedForTheNextRenewal(t *testing.T) {
	m := newMockCloud(t, "client_certificate")
	synctest.Test(t, func(t *testing.T) {
		s, first := m.open(t), m.seen()
		must(t, os.WriteFile(os.Getenv("AZURE_CLIENT_CERTIFICATE_PATH"), newCertificate(t), 0o600))
		if outcome, err := createAfter(t, s, time.Until(first.lastExpiry)); outcome != core.OK || m.seen().certificate == first.certificate {
			t.Errorf("%s with the certificate %s: %v", outcome, first.certificate, err)
		}
	})
}
