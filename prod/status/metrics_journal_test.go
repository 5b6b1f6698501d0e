package status

import (
	"context"
	"net/http/httptest"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/serve"
	"nova/internal/testkit/clustertest"
	"nova/prod/cluster"
	"nova/prod/journal"
	"nova/prod/star"
)

// How the journal fares is among the metrics; without one it is not.
func TestJournalMetrics(t *testing.T) { synctest.Test(t, testJournalMetrics) }
func testJournalMetrics(t *testing.T) {
	c := clustertest.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	sample := func(name string) int64 {
		t.Helper()
		h := Metrics(&cluster.Counters{}, c)
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/metrics", nil))
		m := regexp.MustCompile(`(?m)^` + name + ` (\d+)$`).FindStringSubmatch(w.Body.String())
		if m == nil {
			return -1
		}
		n, err := strconv.ParseInt(m[1], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	if n := sample("nova_journal_turns_total"); n != -1 {
		t.Errorf("without a journal, %d turns are recorded", n)
	}
	var err error
	if c.Journal, err = journal.Open(journal.Config{Dir: t.TempDir()}); err != nil {
		t.Fatal(err)
	}
	s, err := star.NewSession(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: "n"}); err != nil {
		t.Fatal(err)
	}
	if err := c.Journal.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	if turns, dropped, bytes := sample("nova_journal_turns_total"), sample("nova_journal_dropped_total"), sample("nova_journal_bytes_total"); turns < 2 || dropped != 0 || bytes < 100 {
		t.Errorf("%d turns, %d dropped, %d bytes", turns, dropped, bytes)
	}
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
	if err := c.Journal.Close(); err != nil {
		t.Error(err)
	}
}
