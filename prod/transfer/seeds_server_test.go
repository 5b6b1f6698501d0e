package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"nova/internal/testkit/memory"
	"nova/internal/testkit/steptest"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// link is a transport to a handler. Its rules match a part of "METHOD PATH BODY".
type link struct {
	api     http.Handler
	refuses rule
	fault   *linkFault // or nil
}

type rule struct {
	part string
	code s2.Code // "": none is refused
}

// linkFault hits one request.
type linkFault struct {
	part, how string
	left      atomic.Int64
	interrupt context.CancelFunc
	meanwhile func()
}

func drawFault(c *steptest.Case, interrupt context.CancelFunc) *linkFault {
	part := steptest.Pick(c, "fault of", "/records", "no request", "POST", "", "PATCH", "/streams ", "/basins")
	f := &linkFault{interrupt: interrupt, part: part}
	f.how = steptest.Pick(c, "how", "refused", "interrupt", "lost reply", "token expired", "empty read")
	f.left.Store(int64(1 + c.Below("request", 8)))
	return f
}

// mayFail reports whether the fault has hit, and is one that a run need not overcome.
func (f *linkFault) mayFail() bool {
	return f.left.Load() <= 0 && (f.how != "lost reply" && f.how != "empty read" || f.part != "/records")
}

func (l link) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	body, _ := io.ReadAll(r.Body) // It is in memory.
	text, how, w := fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body), "", httptest.NewRecorder()
	if f := l.fault; f != nil && strings.Contains(text, f.part) && f.left.Add(-1) == 0 {
		how = f.how
	}
	code := map[string]s2.Code{"refused": s2.CodeBadHeader, "token expired": s2.CodeAuthn}[how]
	if code == "" && strings.Contains(text, l.refuses.part) {
		code = l.refuses.code
	}
	if code != "" {
		status, refusal := s2.EncodeError(s2.Errorf(code, "refused by the seed"))
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		w.Body.Write(refusal)
		return w.Result(), nil
	}
	served := r.Clone(r.Context())
	served.Body = io.NopCloser(strings.NewReader(string(body)))
	l.api.ServeHTTP(w, served)
	switch {
	case how == "interrupt":
		l.fault.interrupt()
		return nil, context.Canceled
	case how == "meanwhile":
		l.fault.meanwhile()
	case how == "lost reply":
		return nil, steptest.ErrFault
	case how == "empty read" && w.Code == http.StatusOK && r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/records"):
		w.Body.Reset() // as by a server that stops
	}
	return w.Result(), nil
}

// client has the key of that number, or none for 0.
func (l link) client(key byte, options ...client.Option) *client.Client {
	if key != 0 {
		options = append(options, client.EncryptionKey(s2.EncryptionKey{key}))
	}
	c, _ := client.New("server.invalid", append(options, client.Over(l))...) // The address is valid.
	return c
}

// peer is the source or the target of a seed.
type peer struct {
	testServer
	link   link // of the copier
	direct link // of users, and of the judge: it shows lost records too
}

func newPeer(refuses rule) *peer {
	p := &peer{testServer: testServer{Service: memory.New(basin)}}
	p.TrimAfter = 0
	p.link = link{api: api.New(api.Config{Service: p}), refuses: refuses}
	p.direct = link{api: api.New(api.Config{Service: p.Service})}
	return p
}

// ListStreams also lists a stream that is being deleted, as S2 does.
func (p *peer) ListStreams(ctx context.Context, basin string, l s2.List) (s2.StreamList, error) {
	page, err := p.Service.ListStreams(ctx, basin, l)
	page.Streams = append(page.Streams, s2.StreamInfo{Name: l.Prefix + "~", DeletedAt: new(time.Now())})
	return page, err
}

// streamState is all that a stream has.
type streamState struct {
	exists, encrypted bool
	first, tail       uint64
	records           map[uint64]recordState
	token             string
	settings
}

type recordState struct {
	text      string
	timestamp uint64
	key       byte // 0: it needs none
	isData    bool
}

type settings struct {
	age, onEmpty uint64
	class        s2.StorageClass
	timestamping string
}

func settingsOf(c s2.StreamConfig) settings {
	c = c.Over(s2.DefaultStreamConfig())
	timestamping := fmt.Sprint(*c.Timestamping.Mode, *c.Timestamping.Uncapped)
	return settings{c.RetentionPolicy.AgeSecs, c.DeleteOnEmpty.MinAgeSecs, *c.StorageClass, timestamping}
}

func (p *peer) state(c *steptest.Case, name Name) streamState {
	ctx, at := c.Context(), api.Address{Basin: name.Basin, Stream: name.Stream}
	config, err := p.StreamConfig(ctx, at)
	if isAbsent(err) {
		return streamState{}
	}
	stream, err := p.Open(ctx, at, api.ToRead)
	must(c, err)
	s := streamState{exists: true, settings: settingsOf(config), records: map[uint64]recordState{}}
	s.encrypted = stream.Cipher() != ""
	s.tail, _, err = stream.Read(ctx, 0, func(raw s2.RawRecord) bool {
		r := raw.Decode()
		var key byte
		_, isCommand := r.Command()
		for readable := isCommand || !s.encrypted; !readable && key < 2; {
			key++
			withKey := p.direct.client(key).Stream(name.Basin, name.Stream)
			for plain, err := range withKey.Read(ctx, client.From(r.SeqNum), client.Count(1)) {
				r.Record, readable = plain.Record, err == nil
			}
		}
		text := fmt.Sprintf("%q %.8q %d", r.Headers, r.Body, len(r.Body))
		s.records[r.SeqNum] = recordState{text, r.Timestamp, key, !isCommand && len(r.Body) > 0}
		return true
	})
	must(c, err)
	promise, err := stream.Appender(ctx).Add(ctx, &s2.AppendInput{FencingToken: new("of nobody")})
	must(c, err)
	_, err = promise(ctx)
	fenced, _ := errors.AsType[*s2.FencingTokenMismatch](err)
	s.first, s.token = s.tail-uint64(len(s.records)), fenced.Token
	return s
}
