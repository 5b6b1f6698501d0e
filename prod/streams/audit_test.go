package streams

import (
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"nova/prod/api"
	"nova/prod/s2"
)

// behindProxy adds what a proxy adds to each request.
type behindProxy struct{ http.Handler }

func (p behindProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r.RemoteAddr = "proxy:1"
	r.Header.Add("X-Forwarded-For", "192.0.2.7")
	p.Handler.ServeHTTP(w, r)
}

func TestAnAuditLineNamesTheClientAndTheSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, text := newSecured(t), &strings.Builder{}
		log := slog.New(slog.NewTextHandler(text, nil))
		leader, _ := s.stores.Serve(api.New(api.Config{Service: s.leader, Tokens: s.tokens, Log: log}))
		other, _ := s.service("c")
		entry := api.Config{Service: forwarding{other, leader}, Tokens: s.tokens, Stars: s.transport, Log: log}
		s.urls[1], _ = s.stores.Serve(behindProxy{api.New(entry)})
		s.expect(s.admin, "PUT /streams/a", `{"retention_policy":{"age":111}}`, 201, "")
		s.expect(s.admin, "POST /streams/a/records", batchOfSize(1), 200, "")
		const direct = `from=proxy:1 forwarded_for=192.0.2.7`
		for _, c := range []struct{ request, body, logged string }{
			{"POST /streams/a/records", trimFirst, `op=trim .* from=proxy:1 via=127\S+ forwarded_for=192.0.2.7\n`},
			{"PATCH /streams/a", `{"retention_policy":{"age":222}}`, direct + ` was=.*:111}.* config=.*:222}`},
			{"PUT /streams/a", `{"retention_policy":{"age":333}}`, direct + ` was=.*:222}.* config=.*:333}`},
			{"PATCH /basins/" + basinName, `{"create_stream_on_read":true}`, `was=.*on_read..:false.* config=.*on_read..:true`},
			{"PUT /basins/" + basinName, `{"config":{}}`, `was=.*on_read..:true.* config=.*on_read..:false`},
			{"DELETE /streams/a", "", `op=delete-stream .* ` + direct},
		} {
			text.Reset()
			answer := s.body(s.send(1, s.admin, c.request, strings.NewReader(c.body), s2.JSON))
			if !regexp.MustCompile(c.logged).MatchString(text.String()) {
				t.Errorf("%s answers %s, and logs %s", c.request, answer, text)
			}
		}
	})
}
