package front

import (
	"context"
	"errors"

	"nova/prod/internal/resolve"
	"nova/prod/s2"
)

// This file adapts Service.Open, which other programs implement, to Config.Resolver.

// serviceResolver passes a request's intent to Service.Open in the context.
type serviceResolver struct{ service Service }

func (r serviceResolver) Resolve(ctx context.Context, q resolve.Request) (openStream, *resolve.Destination, error) {
	s, err := r.service.Open(resolve.WithIntent(ctx, q.Intent), q.At, q.Purpose)
	if to, ok := errors.AsType[*Elsewhere](err); ok {
		return nil, &resolve.Destination{URL: to.URL}, nil
	}
	if complete, ok := s.(openStream); ok {
		return complete, nil, err
	}
	return foreignStream{s}, nil, err
}

// foreignStream completes a Stream.
type foreignStream struct{ Stream }

func (foreignStream) Keep()                   {}
func (foreignStream) Config() s2.StreamConfig { return s2.StreamConfig{} }
func (foreignStream) LastBatch() func() bool  { return func() bool { return false } }

func (s foreignStream) Expect(records, bytes uint64) {
	if p, ok := s.Stream.(Pager); ok {
		p.Expect(records, bytes)
	}
}

func (s foreignStream) Cipher() string {
	if e, ok := s.Stream.(Encryptable); ok {
		return e.Cipher()
	}
	return ""
}

// noPeers stands in for a Service that does not implement Peers.
type noPeers struct{}

func (noPeers) Refused(string)                    {}
func (noPeers) Gone(context.Context, string) bool { return false }

// NewStreamConfig returns the configuration that the client wants for a stream, should Service.Open
// create it with this context. What it leaves out comes from the basin's defaults.
func NewStreamConfig(ctx context.Context) s2.StreamConfig { return resolve.IntentOf(ctx).NewConfig }

// CheckNewStream returns the refusal that the request which opens a stream with this context would
// get from a new stream of a basin. Service.Open then returns that error, and creates nothing.
func CheckNewStream(ctx context.Context, basin s2.BasinConfig) error {
	return resolve.IntentOf(ctx).CheckNew(basin)
}

// HasKey reports whether the request that opens a stream with this context has an encryption key.
func HasKey(ctx context.Context) bool { return resolve.IntentOf(ctx).HasKey }

// OnlyTail reports whether the stream that is opened with this context will be asked for its tail, once,
// and for nothing else.
func OnlyTail(ctx context.Context) bool { return resolve.IntentOf(ctx).OnlyTail }

// TailFirst reports whether the stream that is opened with this context will be asked for its tail at
// once. That tail need only be newer than the call of Open. Only backends of other programs ask.
func TailFirst(ctx context.Context) bool { return OnlyTail(ctx) || resolve.IntentOf(ctx).Read != nil }
