package streams

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/access"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/api"
	"nova/prod/s2"
	"nova/prod/star"
)

// forwarding is a star that leads no stream.
type forwarding struct {
	*Service
	leader string
}

func (f forwarding) Resolve(context.Context, api.Request) (api.Stream, *api.Destination, error) {
	return nil, &api.Destination{URL: f.leader}, nil
}

// secured is two stars with a tokens file. The second forwards to the first.
type secured struct {
	*fleet
	leader *Service
	urls   []string
	admin  string
	tokens *api.Tokens
}

func newSecured(t *testing.T, changes ...func(*core.Dials)) *secured {
	s, path := &secured{fleet: newFleet(t, changes...)}, filepath.Join(t.TempDir(), "tokens")
	admin, line, err := api.NewToken(api.Right{Basin: "*", May: []api.Operation{api.MayRead, api.MayAppend, api.MayManage}})
	unwritten := os.WriteFile(path, line, 0o600)
	tokens, unread := api.ReadTokens(path, nil)
	if err := errors.Join(err, unwritten, unread); err != nil {
		t.Fatal(err)
	}
	listen := func(service api.Service, session *star.Session) {
		url, _ := s.stores.Serve(api.New(api.Config{Service: service, Tokens: tokens, Stars: s.transport}))
		s.urls = append(s.urls, url)
	}
	s.leader, _ = s.service("a")
	other, _ := s.service("b")
	listen(s.leader, s.leader.Session)
	listen(forwarding{other, s.urls[0]}, other.Session)
	s.admin, s.tokens = admin, tokens
	return s
}

// send sends a request, such as "GET /streams", to a star.
func (s *secured) send(star int, token, request string, body io.Reader, media s2.Media) *http.Response {
	s.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.urls[star]+"/v1"+path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {media.ContentType()}, "Accept": {media.ContentType()}}
	if !strings.Contains(path, "bucket=") {
		r.Header.Set("S2-Basin", basinName)
	}
	answer, err := (&http.Client{Transport: s.transport, Timeout: time.Minute}).Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	return answer
}

func (s *secured) body(answer *http.Response) string {
	s.t.Helper()
	b, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		s.t.Fatal(err)
	}
	return string(b)
}

// expect sends a request to the forwarding star, and checks the status and a part of the answer.
func (s *secured) expect(token, request, body string, status int, part string) string {
	s.t.Helper()
	answer := s.send(1, token, request, strings.NewReader(body), s2.JSON)
	got := s.body(answer)
	if answer.StatusCode != status || !strings.Contains(got, part) {
		s.t.Fatalf("%s %s: %d %s\nwant %d %s", request, body, answer.StatusCode, got, status, part)
	}
	return got
}

func (s *secured) issue(id, fields string) string {
	s.t.Helper()
	return strings.Split(s.expect(s.admin, "POST /access-tokens", fmt.Sprintf(`{"id":%q,%s}`, id, fields), 201, "access_token"), `"`)[3]
}

const everyResource = `"basins":{"prefix":""},"streams":{"prefix":""},"access_tokens":{"prefix":""}`

func TestATokenForSomeStreamsLeavesTheirBasinAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		s.expect(s.admin, "PUT /streams/of-another-tenant", "", 201, "")
		const ops = `"basins":{"exact":"test-basin"},"access_tokens":{"prefix":""},"op_groups":{"account":{"write":true}}`
		acme := s.issue("acme", `"scope":{"streams":{"prefix":"acme/"},`+ops+`}`)
		const cause, shorter = "limited to some streams", `{"default_stream_config":{"retention_policy":{"age":1}}}`
		s.expect(acme, "DELETE /basins/test-basin", "", 403, cause)
		s.expect(acme, "PATCH /basins/test-basin", shorter, 403, cause)
		s.expect(acme, "PUT /basins/test-basin", `{"config":`+shorter+`}`, 403, cause)
		s.expect(acme, "POST /access-tokens", `{"id":"wider","scope":{`+ops+`}}`, 403, "more than it holds")
		s.expect(acme, "POST /access-tokens", `{"id":"narrower","scope":{"streams":{"prefix":"acme/a"},`+ops+`}}`, 201, "")
		s.expect(s.admin, "GET /streams/of-another-tenant", "", 200, "")
		s.expect(s.issue("of-basin", `"scope":{`+ops+`}`), "DELETE /basins/test-basin", "", 202, "")
	})
}

func TestEveryRouteWithEveryScope(t *testing.T) {
	tier.Long(t)
	synctest.Test(t, testEveryRouteWithEveryScope)
}
func testEveryRouteWithEveryScope(t *testing.T) {
	s := newSecured(t)
	s.create(s.leader, "t/x", s2.StreamConfig{})
	s.mustAppend(s.open(s.leader, "t/x", api.ToAppend), text("first"))
	s.issue("t/taken", `"scope":{"ops":["read"]}`)
	const x, records = "/streams/t%2Fx", "/streams/t%2Fx/records"
	frame, err := s2.EncodeFrame((&s2.AppendInput{Records: []s2.AppendRecord{text("a")}}).EncodeProto(), s2.NoCompression, false)
	if err != nil {
		t.Fatal(err)
	}
	// Creations find their name taken and deletions find nothing, so that all requests can be repeated.
	requests := []struct {
		request, body     string
		media             s2.Media
		ops, group        string // all of these operations allow it, or this group
		basin, stream, id string // what it touches
		status            int
	}{
		{"GET /basins", "", s2.JSON, "list-basins", "account read", "", "", "", 200},
		{"POST /basins", `{"basin":"test-basin"}`, s2.JSON, "create-basin", "account write", basinName, "", "", 409},
		{"PUT /basins/test-basin", "", s2.JSON, "create-basin reconfigure-basin", "account write", basinName, "", "", 200},
		{"GET /basins/test-basin", "", s2.JSON, "get-basin-config", "basin read", basinName, "", "", 200},
		{"PATCH /basins/test-basin", "{}", s2.JSON, "reconfigure-basin", "account write", basinName, "", "", 200},
		{"DELETE /basins/test-none", "", s2.JSON, "delete-basin", "account write", "test-none", "", "", 404},
		{"GET /access-tokens?limit=1", "", s2.JSON, "list-access-tokens", "account read", "", "", "", 200},
		{"POST /access-tokens", `{"id":"t/taken","scope":{"ops":["issue-access-token"]}}`, s2.JSON, "issue-access-token", "account write", "", "", "t/taken", 409},
		{"DELETE /access-tokens/t%2Fnone", "", s2.JSON, "revoke-access-token", "account write", "", "", "t/none", 404},
		{"GET /streams", "", s2.JSON, "list-streams", "basin read", basinName, "", "", 200},
		{"POST /streams", `{"stream":"t/x"}`, s2.JSON, "create-stream", "basin write", basinName, "t/x", "", 409},
		{"PUT " + x, "", s2.JSON, "create-stream reconfigure-stream", "basin write", basinName, "t/x", "", 200},
		{"GET " + x, "", s2.JSON, "get-stream-config", "stream read", basinName, "t/x", "", 200},
		{"PATCH " + x, "{}", s2.JSON, "reconfigure-stream", "basin write", basinName, "t/x", "", 200},
		{"DELETE /streams/t%2Fnone", "", s2.JSON, "delete-stream", "basin write", basinName, "t/none", "", 404},
		{"GET " + records + "/tail", "", s2.JSON, "check-tail", "stream read", basinName, "t/x", "", 200},
		{"GET " + records + "?seq_num=0&count=1", "", s2.JSON, "read", "stream read", basinName, "t/x", "", 200},
		{"GET " + records + "?seq_num=0&count=1", "", s2.Events, "read", "stream read", basinName, "t/x", "", 200},
		{"GET " + records + "?seq_num=0&count=1", "", s2.Session, "read", "stream read", basinName, "t/x", "", 200},
		{"POST " + records, `{"records":[{}]}`, s2.JSON, "append", "stream write", basinName, "t/x", "", 200},
		{"POST " + records, "a", s2.Text, "append", "stream write", basinName, "t/x", "", 200},
		{"POST " + records, string(frame), s2.Session, "append", "stream write", basinName, "t/x", "", 200},
		{"POST " + records, `{"headers":[["","trim"]],"base64":"AAAAAAAAAAA="}`, s2.Lines, "trim", "stream write", basinName, "t/x", "", 200},
		{"POST " + records, `{"records":[{"headers":[["","fence"]]}]}`, s2.JSON, "fence", "stream write", basinName, "t/x", "", 200},
		{"POST " + records, `{"records":[{},{"headers":[["","fence"]]}]}`, s2.JSON, "append fence", "stream write", basinName, "t/x", "", 200},
	}
	issued := 0
	try := func(scope string, autoPrefix bool, allows func(request int) bool) {
		issued++
		token := s.issue(strconv.Itoa(issued), fmt.Sprintf(`"auto_prefix_streams":%t,"scope":{%s}`, autoPrefix, scope))
		for i, r := range requests {
			if autoPrefix && r.stream != "" {
				r.request, r.body = strings.Replace(r.request, "t%2F", "", 1), strings.Replace(r.body, "t/", "", 1)
			}
			for star := range s.urls {
				answer := s.send(star, token, r.request, strings.NewReader(r.body), r.media)
				body := s.body(answer)
				if r.media == s2.Session && strings.Contains(body, "permission_denied") {
					answer.StatusCode = 403
				}
				if want := map[bool]int{true: r.status, false: 403}[allows(i)]; answer.StatusCode != want {
					t.Errorf("scope %s, star %d, %s %q: %d %q, want %d", scope, star, r.request, r.body, answer.StatusCode, body, want)
				}
			}
		}
	}
	for _, op := range s2.AllOps() {
		try(fmt.Sprintf(`%s,"ops":[%q]`, everyResource, op), false, func(i int) bool { return requests[i].ops == string(op) })
	}
	for _, level := range []string{"account", "basin", "stream"} {
		for _, mode := range []string{"read", "write"} {
			try(fmt.Sprintf(`%s,"op_groups":{%q:{%q:true}}`, everyResource, level, mode), false, func(i int) bool { return requests[i].group == level+" "+mode })
		}
	}
	everything := everyResource + `,"ops":` + strings.ReplaceAll(fmt.Sprintf("%q", s2.AllOps()), " ", ",")
	narrowed := func(field, set string) string {
		return strings.Replace(everything, field+`":{"prefix":""}`, field+`":`+set, 1)
	}
	for field, name := range map[string]string{"basins": basinName, "streams": "t/x", "access_tokens": "t/taken"} {
		for set, pattern := range map[string]string{
			`null`: "", `{"exact":""}`: "", `{"prefix":"u"}`: "", `{"exact":"` + name[:len(name)-1] + `"}`: "",
			`{"exact":"` + name + `"}`: name, `{"prefix":"t"}`: "t.*",
		} {
			within := regexp.MustCompile("^(|" + pattern + ")$")
			try(narrowed(field, set), false, func(i int) bool {
				r := requests[i]
				ofWholeBasin := strings.Contains(r.ops, "reconfigure-basin") || r.ops == "delete-basin"
				hasSomeStreams := field == "streams" && set != `null` && set != `{"exact":""}`
				if ofWholeBasin && hasSomeStreams {
					return false
				}
				return within.MatchString(map[string]string{"basins": r.basin, "streams": r.stream, "access_tokens": r.id}[field])
			})
		}
	}
	try(narrowed("streams", `{"prefix":"t/"}`), true, func(i int) bool {
		r := requests[i]
		return !strings.Contains(r.request, "bucket=") && !strings.Contains(r.ops, "reconfigure-basin") && r.ops != "delete-basin"
	})
	for _, r := range requests {
		s.expect("", r.request, r.body, 401, "")
		s.expect(access.NewToken("1"), r.request, r.body, 401, "")
	}
}

func TestLifeOfAToken(t *testing.T) { synctest.Test(t, testLifeOfAToken) }
func testLifeOfAToken(t *testing.T) {
	s := newSecured(t)
	s.create(s.leader, "other", s2.StreamConfig{})
	const scope = `"scope":{"basins":{"exact":"test-basin"},"streams":{"prefix":"t/"},"access_tokens":{"exact":"tenant"},"ops":["create-stream","list-streams","list-access-tokens"]}`
	tenant, plain := s.issue("tenant", `"auto_prefix_streams":true,`+scope), s.issue("tenant2", scope)
	s.expect(tenant, "POST /streams", `{"stream":"a"}`, 201, `"name":"a"`)
	s.expect(tenant, "POST /streams", `{"stream":"b"}`, 201, `"name":"b"`)
	s.expect(tenant, "POST /streams", `{"stream":"`+strings.Repeat("n", 511)+`"}`, 422, "513 bytes")
	s.expect(tenant, "GET /streams?start_after=a", "", 200, `[{"name":"b"`)
	s.expect(plain, "GET /streams", "", 200, `[{"name":"t/a"`)
	if got := s.expect(plain, "GET /streams", "", 200, "t/b") + s.expect(plain, "GET /access-tokens", "", 200, `"id":"tenant"`); strings.Contains(got, "other") || strings.Contains(got, "tenant2") {
		t.Errorf("lists show too much: %s", got)
	}
	for _, invalid := range []string{
		`"scope":{}`, `"scope":{"ops":["write"]}`, `"scope":{"ops":["read"],"streams":{}}`, `"scope":{"ops":["read"],"basins":{"prefix":"*"}}`,
		`"scope":{"ops":["read"]},"auto_prefix_streams":true`, `"scope":{"ops":["read"]},"expires_at":"1999-01-01T00:00:00Z"`,
	} {
		s.expect(s.admin, "POST /access-tokens", `{"id":"x",`+invalid+`}`, 422, "invalid")
	}
	rows, err := s.leader.Session.Get(t.Context(), keys.Token("tenant"))
	if err != nil || !strings.Contains(rows[0].Val, access.Hash(tenant)) || strings.Contains(rows[0].Val, tenant[len(tenant)-20:]) {
		t.Errorf("the row must hold the hash only: %+v, %v", rows, err)
	}
	s.expect(s.admin, "DELETE /access-tokens/tenant", "", 204, "")
	s.expect(s.admin, "DELETE /access-tokens/tenant", "", 404, "access_token_not_found")
	s.expect(s.issue("tenant", scope), "GET /streams", "", 200, "")
	s.expect(tenant, "GET /streams", "", 401, "revoked")

	for i := range 65 { // More than two transactions delete.
		token, err := s.leader.IssueToken(t.Context(), s2.TokenInfo{ID: fmt.Sprint("expired", i), ExpiresAt: new(time.Now().Add(-time.Hour))}, api.Rights{})
		if err != nil {
			t.Fatal(err)
		}
		s.expect(token, "GET /streams", "", 401, "expired at")
	}
	s.expect(s.admin, "GET /access-tokens?limit=1", "", 200, `[{"id":"tenant"`)
	s.issue("expired0", `"expires_at":"2999-01-01T00:00:00Z",`+scope)
	if _, err := s.leader.Session.SweepTokens(t.Context(), "", true); err != nil {
		t.Fatal(err)
	}
	from, end := keys.TokensRange()
	if rows, _, err := s.leader.Session.Scan(t.Context(), from, end, 100); err != nil || len(rows) != 3 {
		t.Errorf("%d rows are left, want 3: %v", len(rows), err)
	}
	if v, err := admin.Verify(t.Context(), s.cluster, verify.Options{}); err != nil || len(v.Breaches) > 0 {
		t.Errorf("verify: %+v, %v", v, err)
	}
}

func TestARevocationEndsIdleRequestsOnAnotherStar(t *testing.T) {
	synctest.Test(t, testARevocationEndsIdleRequestsOnAnotherStar)
}

func testARevocationEndsIdleRequestsOnAnotherStar(t *testing.T) {
	s := newSecured(t)
	s.create(s.leader, "x", s2.StreamConfig{})
	token := s.issue("t", `"scope":{`+everyResource+`,"ops":["read","append"]}`)
	var open []*http.Response
	for star := range s.urls {
		idle, input := io.Pipe()
		context.AfterFunc(t.Context(), func() { _ = input.Close() })
		open = append(open, s.send(star, token, "POST /streams/x/records", idle, s2.Session),
			s.send(star, token, "GET /streams/x/records", nil, s2.Events), s.send(star, token, "GET /streams/x/records", nil, s2.Session))
	}
	s.expect(s.admin, "DELETE /access-tokens/t", "", 204, "")
	revoked := time.Now()
	for i, answer := range open {
		body := s.body(answer)
		if answer.StatusCode != 200 || !strings.Contains(body, "revoked") {
			t.Errorf("request %d: %d %q", i, answer.StatusCode, body)
		}
	}
	t.Logf("all ended after %v", time.Since(revoked))
	idle, input := io.Pipe()
	defer func() { _ = input.Close() }()
	giveUp := time.AfterFunc(30*time.Second, func() { _ = input.Close() })
	answer := s.send(0, token, "POST /streams/x/records", idle, s2.Text)
	if body := s.body(answer); !giveUp.Stop() || answer.StatusCode != 401 {
		t.Errorf("an append is not refused before its body ends: %s", body)
	}
}
