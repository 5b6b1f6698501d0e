package api_test

import (
	"context"
	"net/http"
	"strings"
	"time"

	"nova/internal/retry"
	"nova/internal/testkit/steptest"
	"nova/prod/access"
	"nova/prod/access/tenant"
	"nova/prod/api"
	"nova/prod/s2"
)

// seedService is one server's view of the store.
type seedService struct {
	api.Service
	seed  *seed
	index int
}

func (seedService) Origin() (string, uint32) { return "cluster", 2 }

// ask is a call to the service that changes nothing.
func (s *seed) ask(ctx context.Context, name string) error {
	if _, err := steptest.Call(ctx, s.Case, name, func() bool { return true }); err != nil {
		return s2.Errorf(s2.CodeUnavailable, "%v", err)
	}
	return nil
}

// readOnlySuffix turns a token into one of the same tenant that may only read. Both are revoked together.
const readOnlySuffix = "-read"

func (v seedService) TokenRights(ctx context.Context, token string) (api.Rights, error) {
	rights, err := access.Everything, v.seed.ask(ctx, "token")
	token, onlyReads := strings.CutSuffix(token, readOnlySuffix)
	if onlyReads {
		read, all := &s2.ReadWrite{Read: true}, &s2.ResourceSet{Prefix: new("")}
		groups := &s2.OpGroups{Account: read, Basin: read, Stream: read}
		rights = access.RightsOf(s2.TokenInfo{Scope: s2.Scope{Basins: all, Streams: all, OpGroups: groups}})
	}
	rights.Tenant, rights.TrustedUntil = &tenant.ID{Basin: basin}, time.Now().Add(4*time.Second)
	v.seed.Lock()
	defer v.seed.Unlock()
	if !v.seed.revoked[token].IsZero() {
		return api.Rights{}, access.ErrUnknown
	}
	return rights, err
}

func (v seedService) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	s := v.seed
	s.Lock()
	defer s.Unlock()
	for time.Now().Before(s.leaderAt) {
		s.Unlock()
		err := retry.Sleep(ctx, 100*time.Millisecond)
		if s.Lock(); err != nil {
			return nil, nil, errTestMove
		}
	}
	if s.leader != v.index {
		return nil, &api.Destination{URL: "http://" + string(rune('a'+s.leader))}, nil
	}
	stream, to, err := v.Service.Resolve(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	s.open++
	open := &seedStream{Stream: ledStream{stream, s.term}, seed: s, name: q.At.Stream, term: s.term}
	if s.key != nil {
		return encryptedStream{open}, to, nil
	}
	return open, to, nil
}

type seedStream struct {
	api.Stream
	seed   *seed
	name   string
	term   context.Context
	broken error // of an earlier batch
}

type encryptedStream struct{ *seedStream }

func (encryptedStream) Cipher() string { return s2.AES256GCM }

func (o *seedStream) Close()                                { o.seed.Locked(func() { o.seed.open-- }) }
func (o *seedStream) Appender(context.Context) api.Appender { return o }

func (o *seedStream) Tail(ctx context.Context) (s2.Position, error) {
	if err := o.seed.ask(ctx, "tail"); err != nil {
		return s2.Position{}, err
	}
	return o.Stream.Tail(ctx)
}

// Read may be slow, fail or lose its stream at each record.
func (o *seedStream) Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (uint64, *s2.Position, error) {
	var failed error
	next, tail, err := o.Stream.Read(ctx, from, func(r s2.RawRecord) bool {
		failed = o.seed.ask(ctx, "read")
		if o.term.Err() != nil {
			failed = errTestMove
		}
		return failed == nil && take(r)
	})
	if failed != nil {
		return next, nil, failed
	}
	return next, tail, err
}

func (o *seedStream) Add(ctx context.Context, in *s2.AppendInput) (api.Promise, error) {
	if o.broken != nil {
		return nil, o.broken
	}
	promise, err := steptest.Call(ctx, o.seed.Case, "append", func() (p api.Promise) {
		p, o.broken = o.Stream.Appender(ctx).Add(ctx, in)
		if o.broken == nil {
			o.seed.tails[o.name] += len(in.Records)
		}
		return p
	})
	if err != nil {
		o.broken = errTestMove
		return func(context.Context) (s2.AppendAck, error) { return s2.AppendAck{}, s2.Errorf(s2.CodeOther, "%v", err) }, nil
	}
	return promise, o.broken
}

// slowHeader says how long a client takes for each write to it.
const slowHeader = "Test-Slow"

type slowWriter struct {
	http.ResponseWriter
	pause time.Duration
	ctx   context.Context // ends when the client leaves
	stops func() bool     // the server of an HTTP/1 connection
}

func (w *slowWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *slowWriter) WriteHeader(status int) {
	if status != http.StatusOK { // The proxy may be about to flush it, and a wait for its mutex would stop the clock.
		w.pause = 0
	}
	if status >= http.StatusOK && w.stops() { // The next process would not inherit a connection whose reading was cut off.
		w.Header().Set("Connection", "close")
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *slowWriter) Write(b []byte) (int, error) {
	if w.pause > 0 {
		_ = retry.Sleep(w.ctx, w.pause) // The write reports that the client has left.
	}
	return w.ResponseWriter.Write(b)
}
