package releases

import (
	"errors"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"nova/internal/testkit/novabin"
	oldclient "nova/prod/format0/client"
)

func testOldRoutes(t *testing.T, nova novabin.Binary) {
	tokens := filepath.Join(t.TempDir(), tokensFile)
	token := func(flags ...string) string {
		return strings.TrimSpace(output(t, nova.Command(t, append([]string{"token", "t", "--file", tokens}, flags...)...)))
	}
	admin := token("-b", "*", "--may", "read,append,manage")
	reader, elsewhere := token("-b", "format0-ops"), token("-b", "format0-ops", "--prefix", "other", "--may", "read,append,manage")
	d := startDev(t, nova, t.TempDir(), "--tokens", tokens)
	const at = "?bucket=ops&name=a%2Fb"
	for _, c := range []struct {
		route, body string
		status      int
		says        string
	}{
		{"POST /v1/streams", `{"bucket":"ops","name":"a/b","max_age_ms":3600001}`, 201, `"bucket":"ops","name":"a/b","class":"standard","max_age_ms":3601000`},
		{"POST /v1/streams", `{"bucket":"ops","name":"a/b"}`, 409, `"exists"`},
		{"GET /v1/records" + at, "", 200, ""},
		{"POST /v1/records" + at, "a\nb\n\xff", 200, `{"first":0,"end":3,"records":3}`},
		{"GET /v1/streams?bucket=ops", "", 200, `"first":0,"end":3`},
		{"POST /v1/trim" + at + "&before=1", "", 204, ""},
		{"POST /v1/trim" + at + "&before=9", "", 400, "which is at 3"},
		{"POST /v1/records" + at, "c", 200, `{"first":3,"end":4,"records":1}`},
		{"GET /v1/records" + at, "", 410, `"trimmed"`},
		{"GET /v1/records" + at + "&from=2&limit=1", "", 200, `"base64":"/w=="}`},
		{"GET /v1/records" + at + "&from=x", "", 400, `"bad-request"`},
		{"DELETE /v1/streams" + at, "", 204, ""},
		{"GET /v1/records" + at, "", 404, `"not-found"`},
		{"POST /v1/records" + at, "d", 404, `"not-found"`},
	} {
		method, path, _ := strings.Cut(c.route, " ")
		others := map[string]int{"": 401, elsewhere: 403, reader: 403}
		if method == http.MethodGet {
			others[reader] = c.status
		}
		if method == http.MethodGet && strings.HasPrefix(path, "/v1/streams") {
			others[elsewhere], d.token = 200, elsewhere
			if _, answer := d.request(method, path, ""); answer != "" {
				t.Errorf("a token for another prefix lists %s", answer)
			}
		}
		for d.token = range others {
			if status, answer := d.request(method, path, c.body); status != others[d.token] {
				t.Errorf("%s with a lesser token: %d %s, want %d", c.route, status, answer, others[d.token])
			}
		}
		d.token = admin
		if status, answer := d.request(method, path, c.body); status != c.status || !strings.Contains(answer, c.says) {
			t.Fatalf("%s: %d %s, want %d and %s", c.route, status, answer, c.status, c.says)
		}
	}
	created, _ := d.request(http.MethodPost, "/v1/streams", `{"bucket":"private","name":"p"}`)
	d.token = reader
	if status, answer := d.request(http.MethodGet, "/v1/streams", ""); created != 201 || status != 200 || answer != "" {
		t.Errorf("a token for one basin lists others: %d, %d %s", created, status, answer)
	}
	d.token = admin
	d.request(http.MethodDelete, "/v1/streams?bucket=private&name=p", "")
	if status, answer := d.request(http.MethodPost, "/v1/streams", `{"stream":"s"}`); status != 400 || !strings.Contains(answer, "bad_header") {
		t.Errorf("an S2 request without its basin: %d %s", status, answer)
	}
	testOldClient(t, d, tokens)
	testOldFlags(t, d)
}

// The client asks a star of the other class, which forwards, and has its token in the URL.
func testOldClient(t *testing.T, d *dev, tokens string) {
	star := novabin.Start(t, d.operate("star", "--star", "second", "--class", "express", "--listen", "127.0.0.1:0", "--tokens", tokens))
	address := star.Await(`for=clients address=(\S+)`)
	c, err := oldclient.New("http://nova:" + d.token + "@" + address)
	must(t, err)
	ctx, long := t.Context(), strings.Repeat("y", 100_000)
	_, err = c.Create(ctx, oldclient.Stream{Bucket: "My Bucket", Name: ".."})
	must(t, err)
	done, err := c.Append(ctx, "My Bucket", "..", oldclient.TypeLines, strings.NewReader(`{"seq":7,"data":"x"}`+"\n"+`{"data":"`+long+`"}`+"\nno JSON\n"))
	if p, ok := errors.AsType[*oldclient.Problem](err); !ok || p.Code != oldclient.CodeBadRequest || done != (oldclient.Appended{End: 2, Records: 2}) {
		t.Errorf("an append with a bad third line: %+v, %v", done, err)
	}
	must(t, c.Trim(ctx, "My Bucket", "..", 1))
	var got string
	must(t, c.Read(ctx, "My Bucket", "..", 1, 0, func(r oldclient.Record) error { got += string(r.Data); return nil }))
	if got != long {
		t.Errorf("read %d bytes, want %d", len(got), len(long))
	}
	must(t, c.Delete(ctx, "My Bucket", ".."))
}

func testOldFlags(t *testing.T, d *dev) {
	output(t, d.stream(d.nova, "", "create", "--bucket", "web", "s"))
	output(t, d.stream(d.nova, `{"data":"x"}`, "append", "-b", "web", "--json", "s"))
	if got := output(t, d.stream(d.nova, "", "read", "--bucket", "web", "s")); got != "x\n" {
		t.Errorf("read --bucket: %q", got)
	}
	if got, err := d.stream(d.nova, "", "ls", "--all").CombinedOutput(); err != nil || !strings.Contains(string(got), "\nweb/s ") || !strings.Contains(string(got), "--all is deprecated") {
		t.Errorf("ls --all: %v\n%s", err, got)
	}
	refused(t, d.stream(d.nova, "", "ls", "--bucket", "web", "--basin", "telemetry"), "give one of them")
}
