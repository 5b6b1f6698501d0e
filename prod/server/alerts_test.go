package server

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/clustertest"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/star"
	"nova/prod/status"
)

// alerts is where the rules are.
const alerts = "../../docs/alerts"

// told reads the metrics of a process until one scrape has all texts.
func told(t *testing.T, h http.Handler, texts ...string) string {
	t.Helper()
	for deadline := time.Now().Add(time.Hour); ; time.Sleep(10 * time.Second) {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		missing := slices.IndexFunc(texts, func(text string) bool { return !strings.Contains(w.Body.String(), text) })
		if missing < 0 {
			return w.Body.String()
		}
		if time.Now().After(deadline) {
			t.Fatalf("no metric has %q:\n%s", texts[missing], w.Body)
		}
	}
}

// The metrics of a process that works keep Prometheus' conventions, and are all that the alerts
// name. Every alert has its page.
func TestMetricsAndAlerts(t *testing.T) {
	tier.Computing(t)
	synctest.Test(t, testMetricsAndAlerts)
}

func testMetricsAndAlerts(t *testing.T) {
	c, _ := clustertest.On(t, memstores.ForLongWaits(shipped.Dials()))
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
	defer cancel()
	tally := &cluster.Counters{}
	stop := NewShutdown(c.Log)
	a, err := auditor.Start(c, auditor.Config{ID: "a", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	s, err := star.NewSession(c, tally)
	if err != nil {
		t.Fatal(err)
	}
	id, err := s.Create(ctx, serve.Spec{Bucket: "b", Name: "n"})
	if err != nil {
		t.Fatal(err)
	}
	leader, err := star.Start(c, star.Config{ID: "s", Counters: tally})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := leader.Open(ctx, id); err != nil {
		t.Fatal(err)
	}
	stop.Auditors, stop.Stars = []*auditor.Auditor{a}, []*star.Star{leader}
	mux := http.NewServeMux()
	stop.Probes(mux, c)
	mux.HandleFunc("GET /records/{name}", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "x") })
	ask := func(path string) (int, string) {
		w := httptest.NewRecorder()
		tally.Serve(mux).ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		return w.Code, w.Body.String()
	}
	for code := 0; code != http.StatusOK; time.Sleep(10 * time.Millisecond) {
		text := ""
		if code, text = ask("/readyz"); ctx.Err() != nil {
			t.Fatalf("never ready: %d %s", code, text)
		}
	}
	ask("/records/x")
	ask("/nowhere")

	h := status.Metrics(tally, c)
	told(t, h, `nova_duty_duration_seconds_count{duty="settle"}`)
	told(t, h, `nova_etcd_rows{kind="streams"} 4`)
	text := told(t, h, "nova_backup_age_seconds", "nova_queue_backlog", "nova_damage_records", "nova_invariant_violations", "nova_star_replicas")
	for _, want := range []string{
		"nova_build_info{", `nova_s3_requests_total{kind="copy"}`, `nova_outage{of="nova-standard"} 0`,
		`nova_http_request_duration_seconds_count{code="200",route="GET /records/{name}"} 1`,
		`nova_request_duration_seconds_count{of="etcd",operation="txn",outcome="ok"}`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no metric has %q", want)
		}
	}
	if strings.Contains(text, "nowhere") {
		t.Error("a path that somebody made up is in the metrics")
	}
	problems, err := promlint.New(strings.NewReader(text)).Lint()
	if err != nil || len(problems) > 0 {
		t.Errorf("%v %+v", err, problems)
	}
	checkAlerts(t, text)

	// A process is alive, and not ready, once its star is not registered any more.
	m, err := c.BeginSession()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.Txn(ctx, []core.Write{core.Put(keys.Star("s"), format.Star{Process: "another"}.Encode())}); err != nil {
		t.Fatal(err)
	}
	code, text := ask("/readyz")
	if code != http.StatusServiceUnavailable || !strings.Contains(text, "the name is taken") {
		t.Errorf("%d %s", code, text)
	}
	if code, _ := ask("/healthz"); code != http.StatusOK {
		t.Errorf("it is dead: %d", code)
	}
	leader.Kill()
	a.Kill()
	if err := s.Close(ctx); err != nil {
		t.Error(err)
	}
}

// checkAlerts holds the alert rules to the metrics that there are.
func checkAlerts(t *testing.T, metrics string) {
	t.Helper()
	rules, err := os.ReadFile(filepath.Join(alerts, "nova.rules.yml"))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range regexp.MustCompile(`\bnova_\w+`).FindAllString(string(rules), -1) {
		if !slices.Contains(names, m) {
			names = append(names, m)
		}
		if !regexp.MustCompile(`(?m)^` + m + `[{ ]`).MatchString(metrics) {
			t.Errorf("an alert names %s, which no process tells", m)
		}
	}
	all := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(rules), -1)
	for _, m := range all {
		page, err := os.ReadFile(filepath.Join(alerts, m[1]+".md"))
		if err != nil || !strings.HasPrefix(string(page), "# "+m[1]+"\n") || !strings.Contains(string(rules), "runbook: docs/alerts/"+m[1]+".md") {
			t.Errorf("%s has no page, or does not name it: %v", m[1], err)
		}
	}
	if len(all) < 5 || len(names) < 5 {
		t.Errorf("%d alerts name %v", len(all), names)
	}
	tool, err := exec.LookPath("promtool")
	if err != nil {
		t.Log("promtool (Debian's package prometheus) is not installed: the rules' own tests are not run")
		return
	}
	if out, err := exec.Command(tool, "test", "rules", filepath.Join(alerts, "nova.test.yml")).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	check := exec.Command(tool, "check", "metrics")
	check.Stdin = strings.NewReader(metrics)
	if out, err := check.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
