package streams

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/store"
	"nova/prod/usage"
)

// A tenant appends, empties and deletes streams, while an auditor rewrites them. Its stored bytes and those of its
// basin depend only on what it has done, and it is refused only if that has filled its limit.
func TestSeedsOfStoredBytes(t *testing.T) {
	tier.Long(t)
	const rewritten, nearLimit = "rewritten records are measured", "an append passes that the objects' footers would stop"
	coverage := steptest.Cover(t, rewritten, nearLimit)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &storingSeed{Case: c, limit: steptest.Pick[int64](c, "limit", 1000, 3000), streams: map[string]storedSize{}}
		defer s.start()()
		for range 10 {
			name := steptest.Pick(c, "stream", "acme/a", "acme/b")
			switch c.Below("step", 8) {
			case 0:
				s.remove(name)
			case 1:
				s.trimAll(name)
			default:
				isNear := s.objectBytes() >= s.limit
				coverage.Event(c, nearLimit, s.appendSome(name) && isNear)
			}
			time.Sleep(steptest.Pick(c, "pause", time.Second, 12*time.Second)) // Its slots are absorbed, or also rewritten.
			s.checkSizes()
			coverage.Event(c, rewritten, s.objectBytes() > 0)
		}
	}))
}

// storedSize is the size of some batches.
type storedSize struct {
	encoded int64 // as chunks
	most    int64 // that a server may count before it has measured them
}

func (s storedSize) plus(batch s2.AppendInput) storedSize {
	const ofChunk, ofRecord, ofHeader = 6, 2, 2 // the version and the first timestamp; a timestamp and a count; two lengths
	encoded, metered := ofChunk, 0
	for _, r := range batch.Records {
		encoded += ofRecord + len(binary.AppendUvarint(nil, uint64(len(r.Body)))) + len(r.Body)
		for _, h := range r.Headers {
			encoded += ofHeader + len(h.Name) + len(h.Value)
		}
		metered += r.MeteredSize()
	}
	return storedSize{s.encoded + int64(encoded), s.most + int64(max(encoded, metered))}
}

type storingSeed struct {
	*steptest.Case
	limit   int64
	streams map[string]storedSize

	cluster *cluster.Cluster
	handler http.Handler
	token   string
}

var acme = tenant.ID{Basin: basinName, Stream: "acme/", StreamIsPrefix: true}

func (s *storingSeed) start() (stop func()) {
	dials, call := shipped.Dials(), steptest.Caller[core.Reply](s.Case)
	dials.Shards, dials.AbsorbEvery, dials.TrimBucket = 1, 500, 5000
	dials.Linger[core.Standard], dials.AgeCap[core.Standard] = 5000, 5000
	config := cluster.Config{
		Meta: memstores.NewTable(&dials, call), Dials: dials, Log: slog.New(slog.DiscardHandler), Unprobed: true,
		Buckets: [core.Classes][]string{{"std"}, {"std"}},
		S3:      store.Config{Backend: &memstores.Directory{Name: "std", Call: call, Objects: map[string]string{}}},
	}
	_, err := cluster.Init(s.Context(), config, cluster.InitOptions{Name: "test"})
	s.must(err)
	s.cluster, err = cluster.Open(s.Context(), config)
	s.must(err)
	session, err := star.NewSession(s.cluster, nil)
	s.must(err)
	leader, err := star.Start(s.cluster, star.Config{ID: "star", URL: "http://star"})
	s.must(err)
	auditor, err := auditor.Start(s.cluster, auditor.Config{ID: "auditor"})
	s.must(err)
	service := New(session, func(c core.Class) *star.Star { return [core.Classes]*star.Star{core.Standard: leader}[c] })
	_, _, err = service.EnsureBasin(s.Context(), basinName, s2.EnsureBasin{Config: &s2.BasinConfig{CreateStreamOnAppend: true}})
	s.must(err)
	s.token, err = service.IssueToken(s.Context(), s2.TokenInfo{ID: "acme", Scope: access.FileScope(basinName, acme.Stream, []string{"read", "append", "manage"})}, api.Rights{})
	s.must(err)
	tenants := &access.Tenants{}
	measure := func(ctx context.Context, id tenant.ID) (int64, error) { return usage.MeasureTenant(ctx, s.cluster, id) }
	tenants.Limit(s.Context(), api.TenantLimits{StoredBytes: s.limit}, measure, nil)
	s.handler = api.New(api.Config{Service: service, Tenants: tenants, Log: config.Log})
	return func() {
		leader.Kill()
		auditor.Kill()
		s.must(session.Close(s.Context()))
		s.cluster.Close()
	}
}

func (s *storingSeed) must(err error) {
	if err != nil {
		s.Fatal(err)
	}
}

func (s *storingSeed) send(method, name, path, body string) *httptest.ResponseRecorder {
	return s.sendAs(s2.JSON, method, name, path, body)
}

func (s *storingSeed) sendAs(media s2.Media, method, name, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(s.Context(), method, "/v1/streams/"+url.PathEscape(name)+path, strings.NewReader(body))
	r.Header = http.Header{"Authorization": {"Bearer " + s.token}, "S2-Basin": {basinName}, "Content-Type": {media.ContentType()}}
	answer := httptest.NewRecorder()
	s.handler.ServeHTTP(answer, r)
	return answer
}

func (s *storingSeed) total() (sum storedSize) {
	for _, size := range s.streams {
		sum = storedSize{sum.encoded + size.encoded, sum.most + size.most}
	}
	return sum
}

// appendSome appends some equal batches, and reports whether the first has passed.
func (s *storingSeed) appendSome(name string) (passed bool) {
	body := strings.Repeat("x", steptest.Pick(s.Case, "bytes", 4, 0, 200))
	batch, records := s2.AppendInput{}, []string{}
	for range steptest.Pick(s.Case, "records", 1, 1, 3) {
		batch.Records, records = append(batch.Records, text(body)), append(records, `{"body":"`+body+`"}`)
	}
	for range steptest.Pick(s.Case, "batches", 12, 1, 4) {
		answer := s.send(http.MethodPost, name, "/records", `{"records":[`+strings.Join(records, ",")+`]}`)
		if answer.Code == http.StatusForbidden && s.total().most >= s.limit {
			break
		} else if answer.Code != http.StatusOK {
			s.Fatalf("a tenant within its limit must be served: with %+v of %d bytes it gets %s", s.total(), s.limit, answer.Body)
		}
		s.streams[name], passed = s.streams[name].plus(batch), true
	}
	return passed
}

// awaitRoom waits for two measurements. A server measures a tenant that appends, or is at its limit.
func (s *storingSeed) awaitRoom() {
	const name = "acme/c"
	if s.send(http.MethodPost, name, "/records", `{"records":[{}]}`).Code == http.StatusOK {
		s.streams[name] = s.streams[name].plus(s2.AppendInput{Records: []s2.AppendRecord{{}}})
	}
	time.Sleep(125 * time.Second)
}

func (s *storingSeed) remove(name string) {
	if _, exists := s.streams[name]; !exists {
		return
	}
	if answer := s.send(http.MethodDelete, name, "", ""); answer.Code != http.StatusAccepted {
		s.Fatalf("the deletion fails: %s", answer.Body)
	}
	delete(s.streams, name)
	s.awaitRoom()
}

// trimAll leaves only the trim's own record.
func (s *storingSeed) trimAll(name string) {
	if _, exists := s.streams[name]; !exists {
		return
	}
	var got struct{ Tail s2.Position }
	s.must(json.Unmarshal(s.send(http.MethodGet, name, "/records/tail", "").Body.Bytes(), &got))
	trim := s2.Record{Headers: []s2.Header{{Value: []byte(s2.Trim)}}, Body: binary.BigEndian.AppendUint64(nil, got.Tail.SeqNum)}
	line := `{"headers":[["","trim"]],"base64":"` + base64.StdEncoding.EncodeToString(trim.Body) + `"}`
	if answer := s.sendAs(s2.Lines, http.MethodPost, name, "/records", line); answer.Code != http.StatusOK {
		s.Fatalf("the trim fails: %s", answer.Body)
	}
	s.streams[name] = storedSize{}.plus(s2.AppendInput{Records: []s2.AppendRecord{{Record: trim}}})
	s.awaitRoom()
}

func (s *storingSeed) checkSizes() {
	ofTenant, err := usage.MeasureTenant(s.Context(), s.cluster, acme)
	s.must(err)
	basins, err := usage.Measure(s.Context(), s.cluster)
	s.must(err)
	if want := s.total().encoded; ofTenant != want || basins.Bytes[basinName] != want {
		s.Fatalf("stored bytes must be those of the records: the tenant has %d and the basin %d, not %d", ofTenant, basins.Bytes[basinName], want)
	}
}

// objectBytes is the size of the settled objects that refs name.
func (s *storingSeed) objectBytes() (sum int64) {
	from, end := keys.RefsRange()
	_, err := s.cluster.Rows(s.Context(), 0, from, end, func(r core.Row) error {
		ref, err := format.DecodeRef(r.Val)
		for _, e := range ref.Entries {
			sum += e.Bytes
		}
		return err
	})
	s.must(err)
	return sum
}
