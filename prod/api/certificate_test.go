package api

import (
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/internal/reload"
	"nova/internal/testkit/certtest"
)

func TestTheExpiryOfACertificateIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "tls.pem")
		write := func(left time.Duration) *x509.Certificate {
			c := certtest.Write(t, path, left)
			if err := os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)); err != nil { // Only the request shows the change.
				t.Fatal(err)
			}
			reload.Request()
			return c
		}
		var log strings.Builder
		expired := write(-time.Hour)
		config, watch, err := WatchedCertificate(path, path, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		reports := make(chan error, 100)
		go watch(t.Context(), func(err error) { reports <- err })
		want := func(inUse *x509.Certificate, problem string) {
			t.Helper()
			for range 10 {
				err = <-reports
			}
			c, _ := config.GetCertificate(nil)
			if !c.Leaf.Equal(inUse) || !strings.Contains(fmt.Sprint(err), problem) {
				t.Fatalf("the certificate in use expires at %v, and the problem is %v; want %v and %q", c.Leaf.NotAfter, err, inUse.NotAfter, problem)
			}
		}
		want(expired, "expired at")
		good := write(certtest.Life / 2)
		want(good, "<nil>")
		write(-time.Hour)
		want(good, "expired at")
		early := write(certtest.Life + 15*time.Second)
		want(good, "is not valid before")
		want(early, "<nil>")
		ending := write(15 * time.Second)
		want(ending, "expires at")
		want(ending, "expired at")
		if strings.Count(log.String(), "level=ERROR") != 5 {
			t.Errorf("each of five problems must be logged once:\n%s", &log)
		}
	})
}
