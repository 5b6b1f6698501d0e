package soak

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/scenarios/internal/fleet"
)

// A follower reads through one star while the other, which leads its stream, stops. Release 0.11 hands the rest
// of a read on in a trailer, and later ones in the body.
func TestAForwardedReadOutlastsItsLeaderAcrossReleases(t *testing.T) {
	tier.Tools(t)
	old, nova := novabin.Release(t, novabin.Exec), novabin.Current(t)
	for name, c := range map[string]struct{ leader, forwarder novabin.Binary }{
		"old leader": {old, nova}, "old forwarder": {nova, old}, "both new": {nova, nova},
	} {
		t.Run(name, func(t *testing.T) {
			f := fleet.Start(t, old, fleet.Config{})
			leader := f.Star(c.leader, "leader")
			const records = "/v1/streams/x/records"
			send(t, http.MethodPut, leader.URL+"/v1/streams/x", "", nil)
			send(t, http.MethodPost, leader.URL+records, "one\n", http.Header{"Content-Type": {"text/plain"}})
			forwarder := f.Star(c.forwarder, "forwarder")
			asks := http.Header{"Accept": {"text/plain"}, "Nova-Pieces": {"1"}} // The old forwarder passes both on.
			lines := bufio.NewReader(send(t, http.MethodGet, forwarder.URL+records+"?seq_num=0&count=2&wait=900", "", asks))
			first, err := lines.ReadString('\n')
			if err != nil || forwarder.Metric("nova_forwarded_requests_total") == 0 {
				t.Fatalf("the read must be forwarded: %q, %v", first, err)
			}
			leader.Stop()
			send(t, http.MethodPost, forwarder.URL+records, "two\n", http.Header{"Content-Type": {"text/plain"}})
			if rest, err := io.ReadAll(lines); first+string(rest) != "one\ntwo\n" || err != nil {
				t.Errorf("the follower gets %q and %q: %v", first, rest, err)
			}
		})
	}
}

// send makes a request in the default basin that must succeed, and returns the body of its answer.
func send(t *testing.T, method, url, body string, header http.Header) io.Reader {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if header != nil {
		r.Header = header
	}
	r.Header.Set("S2-Basin", client.DefaultBasin)
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = answer.Body.Close() })
	if answer.StatusCode >= http.StatusMultipleChoices {
		text, _ := io.ReadAll(answer.Body) // The status is the failure.
		t.Fatalf("%s %s: %s: %s", method, url, answer.Status, text)
	}
	return answer.Body
}
