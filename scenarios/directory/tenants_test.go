package directory

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"nova/internal/testkit/bodies"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// tenant sends requests with an issued token, and repeats none.
type tenant struct {
	url, token string
	over       *http.Transport
	created    atomic.Int64
}

func (r *rig) newTenant(server *fleet.Process, prefix string) *tenant {
	return r.issueTenant(r.client(server), server.URL, &http.Transport{MaxIdleConnsPerHost: 256}, prefix)
}

// issueTenant returns a tenant that has the stream "1".
func (r *rig) issueTenant(admin *client.Client, url string, over *http.Transport, prefix string) *tenant {
	scope := s2.Scope{
		Basins: &s2.ResourceSet{Exact: new(client.DefaultBasin)}, Streams: &s2.ResourceSet{Prefix: &prefix},
		Ops: []s2.Op{s2.OpAppend, s2.OpCreateStream, s2.OpRead},
	}
	token, err := admin.IssueToken(r.t.Context(), s2.TokenInfo{ID: prefix, Scope: scope, AutoPrefixStreams: true})
	must(r.t, err)
	t := &tenant{url: url, token: token, over: over}
	must(r.t, t.create(r.t.Context()))
	return t
}

func (t *tenant) post(ctx context.Context, path string, media s2.Media, body io.Reader) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, t.url+"/v1/streams"+path, body)
	if err != nil {
		return err
	}
	request.Header = http.Header{"Authorization": {"Bearer " + t.token}, "S2-Basin": {client.DefaultBasin}}
	request.Header.Set("Content-Type", media.ContentType())
	answer, err := t.over.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode >= http.StatusMultipleChoices {
		return s2.DecodeError(answer.StatusCode, text)
	}
	return err
}

func (t *tenant) create(ctx context.Context) error {
	return t.post(ctx, "", s2.JSON, strings.NewReader(fmt.Sprintf(`{"stream":"%d"}`, t.created.Add(1))))
}

func (t *tenant) appender(size int) func(context.Context) error {
	batch := (&s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: bodies.Random(size)}}}}).EncodeProto()
	return func(ctx context.Context) error { return t.post(ctx, "/1/records", s2.Protobuf, bytes.NewReader(batch)) }
}
