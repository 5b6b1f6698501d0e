package streams

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/s2"
	"nova/prod/usage"
)

// restartFront replaces the star that expect asks by a new front of the leader, and returns its log.
func (s *secured) restartFront(limits api.TenantLimits) *strings.Builder {
	text, tenants := &strings.Builder{}, &access.Tenants{}
	log := slog.New(slog.NewTextHandler(text, nil))
	measure := func(ctx context.Context, id tenant.ID) (int64, error) { return usage.MeasureTenant(ctx, s.cluster, id) }
	tenants.Limit(s.t.Context(), limits, measure, log)
	s.urls[1], _ = s.stores.Serve(api.New(api.Config{Service: s.leader, Tokens: s.tokens, Tenants: tenants, Log: log}))
	return text
}

func (s *secured) issueFor(prefix string) string {
	const ops = `"ops":["append","read","trim","create-stream","reconfigure-stream","delete-stream","get-basin-config"]`
	return s.issue(prefix, fmt.Sprintf(`"scope":{"basins":{"prefix":"test"},"streams":{"prefix":%q},%s}`, prefix, ops))
}

const trimFirst = `{"records":[{"headers":[["","trim"]],"body":"\u0000\u0000\u0000\u0000\u0000\u0000\u0000\u0001"}]}`

func batchOfSize(bytes int) string {
	return `{"records":[{"body":"` + strings.Repeat("x", bytes) + `"}]}`
}

func TestEveryWayToCreateCountsAndAnExistingStreamDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		s.restartFront(api.TenantLimits{StreamsPerMinute: 3})
		s.expect(s.admin, "PATCH /basins/"+basinName, `{"create_stream_on_append":true}`, 200, "")
		s.expect(s.admin, "PUT /streams/a-old", "", 201, "")
		alice := s.issueFor("a")
		create := func(n string, says string, statuses ...int) {
			s.expect(alice, "POST /streams/a-used"+n+"/records", batchOfSize(1), statuses[0], says)
			s.leader.forget(api.Address{Basin: basinName, Stream: "a-old"})
			s.expect(alice, "POST /streams/a-old/records", batchOfSize(1), 200, "")
			s.expect(alice, "PUT /streams/a-old", "", 200, "")
			s.expect(alice, "POST /streams", `{"stream":"a-old"}`, 409, "")
			s.expect(alice, "PUT /streams/a-put"+n, "", statuses[1], says)
			s.expect(alice, "POST /streams", `{"stream":"a-post`+n+`"}`, statuses[1], says)
		}
		create("1", "", 200, 201)
		create("2", "streams-per-minute=3", 429, 429)
		s.expect(s.admin, "PUT /streams/a-of-admin", "", 201, "")
		time.Sleep(time.Minute)
		create("2", "", 200, 201)
	})
}

func TestStoredBytesOutlastARestartAndGoWithADeletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, limits := newSecured(t), api.TenantLimits{StoredBytes: 10_000}
		s.restartFront(limits)
		alice, bob := s.issueFor("a"), s.issueFor("b")
		for _, name := range []string{"a1", "a2", "b"} {
			s.expect(s.admin, "PUT /streams/"+name, "", 201, "")
		}
		s.expect(alice, "POST /streams/a1/records", `{"match_seq_num":7,`+batchOfSize(10_000)[1:], 412, "")
		s.expect(alice, "POST /streams/a1/records", batchOfSize(10_000), 200, "")
		for range 30 {
			s.expect(alice, "POST /streams/a2/records", batchOfSize(1), 403, "stored-bytes=10000")
			time.Sleep(time.Second)
		}
		s.restartFront(limits)
		s.expect(alice, "POST /streams/a2/records", batchOfSize(1), 200, "")
		s.expect(bob, "POST /streams/b/records", batchOfSize(1), 200, "")
		time.Sleep(2 * time.Second)
		s.expect(bob, "POST /streams/b/records", batchOfSize(1), 200, "")
		s.expect(alice, "POST /streams/a2/records", batchOfSize(1), 403, "quota_exhausted")
		s.expect(alice, "PUT /streams/a3", "", 403, "quota_exhausted")
		s.expect(alice, "GET /streams/a1/records?seq_num=0", "", 200, "xxx")
		s.expect(alice, "DELETE /streams/a1", "", 202, "")
		time.Sleep(22 * time.Second)
		s.expect(alice, "POST /streams/a2/records", batchOfSize(1), 200, "")

		s.expect(alice, "PUT /streams/a3", "", 201, "")
		s.expect(alice, "POST /streams/a3/records", batchOfSize(10_000), 200, "")
		s.expect(alice, "POST /streams/a3/records", batchOfSize(1), 403, "")
		s.expect(alice, "POST /streams/a3/records", trimFirst, 200, "")
		time.Sleep(30 * time.Second)
		s.expect(alice, "POST /streams/a3/records", batchOfSize(1), 200, "")
	})
}

func TestARewriteLeavesATenantsStoredBytesAlone(t *testing.T) {
	tier.Long(t)
	t.Run("plain", func(t *testing.T) { rewriteLeavesStoredBytesAlone(t, 300, `{"records":[{"body":"word"}]}`, 13) })
	t.Run("compressed", func(t *testing.T) { rewriteLeavesStoredBytesAlone(t, 30, batchOfSize(5000), 5010) })
}

// rewriteLeavesStoredBytesAlone appends a batch whose chunk has so many plain bytes.
func rewriteLeavesStoredBytesAlone(t *testing.T, appends int, batch string, encoded int64) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, func(d *core.Dials) { d.Linger[core.Standard], d.AgeCap[core.Standard] = 40_000, 40_000 })
		s.restartFront(api.TenantLimits{StoredBytes: 2 * int64(appends) * encoded})
		auditor, err := auditor.Start(s.cluster, auditor.Config{ID: "auditor"})
		if err != nil {
			t.Fatal(err)
		}
		defer auditor.Kill()
		token := s.issueFor("acme")
		s.expect(token, "PUT /streams/acme", "", 201, "")
		for range appends {
			s.expect(token, "POST /streams/acme/records", batch, 200, "")
		}
		for _, waits := range []bool{true, false} {
			time.Sleep(map[bool]time.Duration{true: 6 * time.Second, false: 2 * time.Minute}[waits])
			rows, _, err := s.leader.Session.Scan(t.Context(), keys.Ref(0, 0), keys.Ref(math.MaxUint64, 0), appends)
			last, damaged := format.DecodeRef(rows[len(rows)-1].Val)
			if err != nil || damaged != nil || (last.Kind == format.SpanRow) != waits {
				t.Fatalf("the last ref is %+v: %v, %v", last, err, damaged)
			}
			ofTenant, err := usage.MeasureTenant(t.Context(), s.cluster, tenant.ID{Basin: basinName, Stream: "acme"})
			basins, failed := usage.Measure(t.Context(), s.cluster)
			if ofTenant != int64(appends)*encoded || basins.Bytes[basinName] != ofTenant || errors.Join(err, failed) != nil {
				t.Errorf("records wait: %v; the tenant stores %d bytes, and the basin %d: %v, %v", waits, ofTenant, basins.Bytes[basinName], err, failed)
			}
		}
		s.expect(token, "POST /streams/acme/records", batch, 200, "")
	})
}

func TestALargeBatchIsRefusedBeforeItIsDecoded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		s.restartFront(api.TenantLimits{BytesPerSecond: 100_000})
		alice := s.issueFor("a")
		s.expect(alice, "PUT /streams/a", "", 201, "")
		s.expect(alice, "POST /streams/a/records", batchOfSize(390_000), 200, "")
		answer := s.send(1, alice, "POST /streams/a/records", strings.NewReader(strings.Repeat("?", 1<<20)), s2.JSON)
		if text := s.body(answer); answer.Header.Get("Retry-After") != "1" || !strings.Contains(text, "bytes-per-second=100000") {
			t.Errorf("%v %s", answer.Header, text)
		}
		time.Sleep(time.Second) // The refusal was held for two.
		s.expect(alice, "POST /streams/a/records", batchOfSize(390_000), 200, "")
	})
}

func TestChangesAreLoggedWithTheTokensName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		log, alice := s.restartFront(api.TenantLimits{}), s.issueFor("a")
		const stream, basin = " basin=test-basin stream=a ", " basin=test-basin token=sha256:"
		for _, c := range []struct {
			token, request, body string
			status               int
			logged               string
		}{
			{s.admin, "POST /access-tokens", `{"id":"new","scope":{"ops":["read"]}}`, 201, "op=issue-access-token id=new token=sha256:"},
			{s.admin, "DELETE /access-tokens/new", "", 204, "op=revoke-access-token id=new token=sha256:"},
			{alice, "PUT /streams/a", "", 201, ""},
			{alice, "POST /streams/a/records", batchOfSize(1), 200, ""},
			{alice, "PUT /streams/a", `{"retention_policy":{"age":999}}`, 200, "op=reconfigure-stream" + stream + "token=a "},
			{alice, "PATCH /streams/a", `{"retention_policy":null}`, 200, "op=reconfigure-stream" + stream + "token=a "},
			{alice, "POST /streams/a/records", trimFirst, 200, "op=trim" + stream + "before=1 conditional=false token=a "},
			{alice, "POST /streams/a/records", strings.Replace(trimFirst, `\u0001`, `\u0000`, 1), 200, ""},
			{alice, "DELETE /streams/a", "", 202, "op=delete-stream" + stream + "token=a "},
			{alice, "DELETE /streams/a", "", 404, ""},
			{alice, "DELETE /basins/test-basin", "", 403, ""},
			{s.admin, "PUT /basins/test-basin", `{"config":{"create_stream_on_read":true}}`, 200, "op=reconfigure-basin" + basin},
			{s.admin, "PATCH /basins/test-basin", `{"create_stream_on_read":false}`, 200, "op=reconfigure-basin" + basin},
			{s.admin, "DELETE /basins/test-basin", "", 202, "op=delete-basin" + basin},
		} {
			log.Reset()
			answer, got := s.expect(c.token, c.request, c.body, c.status, ""), log.String()
			if !strings.Contains(got, c.logged) || c.logged == "" && got != "" || strings.Contains(got, "nova.") || strings.Contains(got, "nova_") {
				t.Errorf("%s answers %s and logs %q, want %q", c.request, answer, got, c.logged)
			}
		}
	})
}

func TestReadersGetTokensWhileAppendsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t)
		issue := func(id string, life time.Duration, status int) {
			t.Helper()
			body := fmt.Sprintf(`{"id":%q,"scope":{"ops":["read"]},"expires_at":%q}`, id, time.Now().Add(life).Format(time.RFC3339))
			s.expect(s.admin, "POST /access-tokens", body, status, "")
		}
		synctest.Wait()
		s.leader.Session.Pressure().Disk = func() error { return errors.New("the disk is full") }
		s.expect(s.admin, "PUT /streams/a", "", 429, "the disk is full")
		issue("lasting", 48*time.Hour, 201)
		s.stores.SetPercentFull(core.RefuseAppends)
		time.Sleep(2 * time.Second)
		issue("too long", 48*time.Hour, 429)
		issue("a day", 24*time.Hour, 201)
		s.stores.SetPercentFull(core.SlowRewrites)
		time.Sleep(2 * time.Second)
		issue("too full", time.Hour, 429)
	})
}
