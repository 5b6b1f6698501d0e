package status

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
)

// get asks a console for a part of its page.
func get(t *testing.T, c *Console, part string, header ...string) (status int, text string, h http.Header) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, ConsolePath+part, nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	c.ServeHTTP(w, r)
	body, err := io.ReadAll(w.Result().Body)
	if err != nil {
		t.Fatal(err)
	}
	return w.Code, string(body), w.Header()
}

func console(t *testing.T, cfg Config) *Console {
	t.Helper()
	c := NewConsole(cfg)
	t.Cleanup(c.Close)
	return c
}

// The console says what the commands say, and writes nothing. A name is text, whatever is in it.
func TestConsole(t *testing.T) { synctest.Test(t, testConsole) }
func testConsole(t *testing.T) {
	b := newBench(t)
	const evil = `<script>alert("1")</script>`
	b.append(evil, "one", "two")
	b.put(core.Put(keys.Park(keys.Reap, "due/reap/x"), format.Parked{Reason: "why", At: 1}.Encode()))
	_, err := auditor.PauseDuties(b.ctx, b.cluster.Metadata, time.Hour, evil, keys.GC)
	b.must(err)
	c, before := console(t, b.config), b.newest()
	for _, want := range []struct{ part, has string }{
		{"status", "<h1><i></i>Look here</h1>"},
		{"status", "no auditor runs: nothing is compacted"},
		{"status", "1 task failed for good"},
		{"status", "gc paused by "},
		{"status", "<td>backups</td><td>the newest began "},
		{"status", "<td>nova-standard<small>answers, and belongs to this cluster</small></td>"},
		{"status", "live, in shared objects, to be compacted"},
		{"streams", `<td class="n">2</td>`},
		{"streams?begin=b/%3Cs", "alert("},
		{"streams?begin=b/x", "No stream begins with b/x."},
		{"why?what=" + url.QueryEscape("b/"+evil), "no server has it open now"},
		{"why?what=" + url.QueryEscape("b/"+evil+"@1"), `title="chain/s1/0000000000000001/0000000000000001">chain/s1/1/1</a>`},
		{"why?what=" + url.QueryEscape(evil), "there is nothing of this name"},
	} {
		status, text, _ := get(t, c, want.part)
		if status != http.StatusOK || !strings.Contains(text, want.has) {
			t.Errorf("%s: %d, and no %q:\n%s", want.part, status, want.has, text)
		}
		if strings.Contains(text, "<script") {
			t.Errorf("%s: a name became a script:\n%s", want.part, text)
		}
	}
	if now := b.newest(); now != before {
		t.Errorf("the console wrote something: revision %d, and %d before", now, before)
	}
}

// The life of an object that the page draws has no moment at which nothing watches the object.
func TestConsoleDrawsALife(t *testing.T) { synctest.Test(t, testConsoleDrawsALife) }
func testConsoleDrawsALife(t *testing.T) {
	b := newBench(t)
	b.append("n", "one")
	o := b.open()
	e := b.why(o, "b/n@0", "in use: its records wait for compaction")
	if !e.Life.Known() || e.Life.Lives[0].To < e.Life.Lives[0].From || e.Life.Object != found(t, &e, "chain/") {
		t.Fatalf("its slot lives %+v", e.Life)
	}
	a, err := auditor.Start(b.cluster, auditor.Config{ID: "a"})
	b.must(err)
	e = b.why(o, "b/n@0", "in object data/")
	b.must(a.Close(b.ctx))
	if !e.Life.Known() || e.Life.Lives[0].To != -1 || e.Life.Watchers[0].Kind != "ref" || e.Life.Watchers[0].To != -1 {
		t.Errorf("its object lives %+v", e.Life)
	}
	if _, text, _ := get(t, console(t, b.config), "why?what=b/n@0"); !strings.Contains(text, `data-life="{&#34;lives&#34;:[{&#34;from&#34;:`) {
		t.Errorf("no life is drawn:\n%s", text)
	}
}

// The page is one file that asks no other host. Its parts are for no page of another site.
func TestConsoleIsForItsOwnPage(t *testing.T) {
	t.Parallel()
	c := console(t, Config{})
	status, text, h := get(t, c, "", "Sec-Fetch-Site", "cross-site") // a link led there
	if status != http.StatusOK || !strings.Contains(text, "function drawLife(") {
		t.Errorf("%d:\n%s", status, text)
	}
	if bad := regexp.MustCompile(`(?i)\ssrc\s*=|https?://|@import|url\(`).FindString(text); bad != "" {
		t.Errorf("the page refers to something: %q", bad)
	}
	for _, element := range []string{"style", "script"} {
		m := regexp.MustCompile(`(?s)<` + element + `>(.*)</` + element + `>`).FindStringSubmatch(text)
		if !strings.Contains(h.Get("Content-Security-Policy"), element+"-src '"+hashOf(m[1])+"'") {
			t.Errorf("a browser refuses the page's own %s", element)
		}
	}
	for _, from := range []string{"cross-site", "same-site"} {
		if status, text, _ := get(t, c, "status", "Sec-Fetch-Site", from); status != http.StatusForbidden {
			t.Errorf("a page that is %s gets %d %q", from, status, text)
		}
	}
	w := httptest.NewRecorder()
	c.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, ConsolePath+"status", nil))
	if w.Code != http.StatusMethodNotAllowed {
		t.Errorf("a POST: %d", w.Code)
	}
}

// A store that hangs or refuses costs seconds, and the page says which it is.
func TestConsoleWhileSomethingHangs(t *testing.T) { synctest.Test(t, testConsoleWhileSomethingHangs) }
func testConsoleWhileSomethingHangs(t *testing.T) {
	b := newBench(t)
	refused := b.config
	refused.S3.URL = "http://nowhere.invalid"
	defer b.stores.Inject(memstores.StoreHung)()
	for says, config := range map[string]Config{
		"store nova-standard: no answer for 4s":                             b.config,
		"<li>store nova-standard: no answer: dial tcp nowhere.invalid:80: ": refused,
	} {
		began := time.Now()
		_, text, _ := get(t, console(t, config), "status")
		if took := time.Since(began); took > time.Minute || !strings.Contains(text, says) {
			t.Errorf("after %v:\n%s", took, text)
		}
	}
}

// A day's looks are kept, the older ones one a minute. Where nothing was known the line has a gap.
func TestConsoleHistory(t *testing.T) {
	tier.Long(t)
	var h history
	const every = 5000
	for at := core.Ms(0); at <= 2*historyFor; at += every {
		p := point{at: at, garbage: 1 << 20}
		if age := 2*historyFor - at; age > 5*minute && age < 6*minute {
			p.garbage = -1
		}
		h.add(p)
	}
	first, n := h.points[0].at, len(h.points)
	if first < historyFor || first > historyFor+minute || n < 1500 || n > 1600 {
		t.Errorf("%d points, the first at %d", n, first)
	}
	c := chartOf("Garbage", h.points, 2*historyFor, func(p *point) float64 { return p.garbage }, func(v float64) string { return Bytes(v).String() })
	if len(c.Lines) != 2 || c.Now != "1.0 MiB" || c.Most != "1.0 MiB" || c.Since != "24h ago" || !strings.HasSuffix(c.Lines[1].Line, "600.0,4.0") {
		t.Errorf("%d lines, now %s, most %s, since %s", len(c.Lines), c.Now, c.Most, c.Since)
	}
}
