package main

import (
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"nova/internal/testkit/novabin"
	"nova/internal/testkit/poll"
	"nova/internal/testkit/tier"
	"nova/prod/client"
)

// A drill: the store is away for a minute, while a client appends. Prometheus watches a star and
// an auditor with the alert rules that come with Nova: the alert of the store fires, no other
// does, and it ends when the store is back.
func TestTheStoreIsAwayForAMinute(t *testing.T) {
	tier.Soak(t)
	t.Parallel()
	prometheus, err := exec.LookPath("prometheus")
	if err != nil {
		t.Fatal("prometheus (Debian's package of that name) is not installed")
	}
	_, at := daemonOf(t, []string{"dev", "--data", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0"},
		`--etcd (\S+)`, `--s3 (\S+)`, `AWS_ACCESS_KEY_ID=(\S+)`, `AWS_SECRET_ACCESS_KEY=(\S+)`)
	store := strings.TrimPrefix(at[1], "http://")
	way := newPort(t, store)
	args := []string{"--etcd", at[0], "--s3", "http://" + way.Addr().String(), "--local-dials", "--metrics-listen", "127.0.0.1:0"}
	_, star := daemonOf(t, append([]string{"star", "--star", "drilled", "--listen", "127.0.0.1:0"}, args...), `for=clients address=(\S+)`, `for=metrics address=(\S+)`)
	_, auditor := daemonOf(t, append([]string{"auditor", "--auditor", "drilled"}, args...), `for=metrics address=(\S+)`)
	ask := watch(t, prometheus, star[1], auditor[0])

	// A star that loses its lease during the outage refuses appends, instead of holding them.
	c, err := client.New(star[0], client.Patience(2*time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	code, _, errs := nova(t, "", "stream", "create", "drill", "--server", star[0])
	if code != 0 {
		t.Fatal(errs)
	}
	w := c.Stream(client.DefaultBasin, "drill").Writer(t.Context())
	records := 0
	appendFor := func(long time.Duration) {
		for end := time.Now().Add(long); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
			if err := w.Add(client.Text("drill")); err != nil {
				t.Fatal(err)
			}
			records++
		}
	}
	appendFor(5 * time.Second)
	way.lead("127.0.0.1:1") // Nobody listens there.
	appendFor(time.Minute)
	way.lead(store)
	appendFor(15 * time.Second)
	if err := w.Close(); err != nil {
		t.Errorf("appends did not outlast the outage: %v", err)
	}
	if n := w.Progress().Records; n != uint64(records) {
		t.Errorf("%d of %d records are in", n, records)
	}
	if fired := ask(`max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[5m]))`); len(fired) != 1 || fired[0] != "NovaStoreAway" {
		t.Errorf("alerts %v have fired, want NovaStoreAway alone; pending: %v, outages reported: %d, processes with a failed scrape: %d", fired,
			ask(`max_over_time(ALERTS{alertstate="pending"}[5m])`), len(ask(`max_over_time(nova_outage[5m]) == 1`)), len(ask(`min_over_time(up[5m]) == 0`)))
	}
	awaitCondition(t, "no alert fires once the store is back", func() bool { return len(ask(`ALERTS{alertstate="firing"}`)) == 0 })
}

// watch runs a Prometheus with Nova's alert rules over some processes. The function that it
// returns asks which alerts an expression finds.
func watch(t *testing.T, prometheus string, targets ...string) func(expression string) []string {
	t.Helper()
	dir := filepath.Join(deployDir, "../docs/alerts")
	config := filepath.Join(t.TempDir(), "prometheus.yml")
	text, err := json.Marshal(map[string]any{ // JSON is YAML, too.
		"global":         map[string]string{"scrape_interval": "5s", "scrape_timeout": "5s", "evaluation_interval": "1s"},
		"rule_files":     []string{filepath.Join(dir, "nova.rules.yml")},
		"scrape_configs": []any{map[string]any{"job_name": "nova", "static_configs": []any{map[string]any{"targets": targets}}}},
	})
	if err == nil {
		err = os.WriteFile(config, text, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
	address := freeAddress(t)
	novabin.Start(t, exec.Command(prometheus, "--config.file", config, "--storage.tsdb.path", filepath.Join(t.TempDir(), "tsdb"), "--web.listen-address", address, "--log.level", "error"))
	ask := func(expression string) (alerts []string, err error) {
		resp, err := http.Get("http://" + address + "/api/v1/query?query=" + url.QueryEscape(expression))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		var answer struct {
			Data struct {
				Result []struct{ Metric map[string]string }
			}
		}
		if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
			return nil, err
		}
		for _, r := range answer.Data.Result {
			alerts = append(alerts, r.Metric["alertname"])
		}
		return alerts, nil
	}
	poll.Within(2*time.Minute).Until(t, "Prometheus has scraped every process", func() bool {
		up, err := ask(`up == 1`)
		return err == nil && len(up) >= len(targets)
	})
	return func(expression string) []string {
		t.Helper()
		alerts, err := ask(expression)
		if err != nil {
			t.Fatal(err)
		}
		return alerts
	}
}
