package realstores

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/meta/etcd"
	"nova/prod/star"
	"nova/prod/status"
)

func TestStatusTellsUsage(t *testing.T) {
	tier.Processes(t)
	b := newBench(t)
	b.cluster.WatchFile("tokens", func(_ context.Context, report func(error)) { report(errors.New("line 2 is broken")) })
	b.cluster.ReportUsage()
	for ; status.StatusOf(b.ctx, b.config).Usage.Reports == 0; time.Sleep(200 * time.Millisecond) {
		b.must(b.ctx.Err())
	}
	session, err := star.NewSession(b.cluster, nil)
	b.must(err)
	star, err := star.Start(b.cluster, star.Config{ID: "s1"})
	b.must(err)
	fill(b.ctx, t, session, star, "n", 1)
	b.must(errors.Join(star.Close(b.ctx), session.Close(b.ctx)))
	_, compacted, err := b.etcd.History(b.ctx, 0)
	b.must(err)
	_, err = b.stack.Client().Compact(b.ctx, compacted)
	b.must(err)
	b.put(core.Put(keys.RevocationKey, "")) // a revision after the compacted one
	var s status.Status
	for ; s.Usage.Requests["put"] == 0; time.Sleep(200 * time.Millisecond) {
		b.must(b.ctx.Err())
		s = status.StatusOf(b.ctx, b.config)
	}
	for _, known := range []int64{0, compacted - 1, compacted} {
		if oldest, newest, err := b.etcd.History(b.ctx, known); err != nil || oldest != compacted || newest <= oldest {
			t.Errorf("compacted at %d, and the history is %d to %d: %v", compacted, oldest, newest, err)
		}
	}
	rows := map[string]int64{}
	for _, r := range s.Usage.Rows {
		rows[r.Kind] = r.Rows
	}
	// The rows of streams are a name, a descriptor, a writer record and notice/any.
	if rows["spans"] != 1 || rows["catalog"] != 0 || rows["streams"] != 4 || rows["markers"] == 0 || s.Usage.Reports != 1 {
		t.Errorf("%+v", s.Usage)
	}
	var text strings.Builder
	b.must(s.Print(&text))
	for _, want := range []string{"etcd holds", ", compacted", "PUT ", "at $0.005 for 1,000 PUTs", "cannot use its --tokens", "line 2 is broken"} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("the status lacks %q:\n%s", want, &text)
		}
	}
}

// An etcd that does not answer costs a few seconds, and the status and the console say so.
func TestStatusOfASilentEtcd(t *testing.T) {
	tier.Processes(t)
	b := newBench(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	b.must(err)
	defer func() { _ = silent.Close() }()
	cfg := etcd.ClientConfig([]string{"http://" + silent.Addr().String()})
	cfg.Logger = zap.NewNop()
	b.etcd.Client, err = clientv3.New(cfg)
	b.must(err)
	b.config.Meta = status.Connected(b.etcd)
	defer func() { _ = b.etcd.Client.Close() }()
	began := time.Now()
	s := status.StatusOf(b.ctx, b.config)
	if took := time.Since(began); took > time.Minute || s.Verdict != status.NoAnswer {
		t.Errorf("%s after %v", s.Verdict, took)
	}
	var text strings.Builder
	b.must(s.Print(&text))
	if !strings.HasPrefix(text.String(), "NO ANSWER") || !strings.Contains(text.String(), "does not answer") {
		t.Errorf("printed:\n%s", &text)
	}
	var asking sync.WaitGroup
	for part, says := range map[string]string{
		"status": "<h1><i></i>etcd does not answer</h1>", "why?what=b/n": "There is no answer: ", "streams": "etcd has not answered",
	} {
		asking.Go(func() {
			console, page, began := status.NewConsole(b.config), httptest.NewRecorder(), time.Now()
			defer console.Close()
			console.ServeHTTP(page, httptest.NewRequestWithContext(b.ctx, http.MethodGet, status.ConsolePath+part, nil))
			if took := time.Since(began); took > time.Minute || !strings.Contains(page.Body.String(), says) {
				t.Errorf("the console's %s after %v:\n%s", part, took, page.Body)
			}
		})
	}
	asking.Wait()
}
