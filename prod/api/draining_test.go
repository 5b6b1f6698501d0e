package api_test

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/api"
	"nova/prod/s2"
)

// pipes is a listener whose connections are pipes, which work in simulated time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipes"} }

// runSimulated is t.Run in simulated time, where a busy machine makes nothing miss a deadline.
func runSimulated(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

func serveOverPipes(t *testing.T, c api.Config) *server { return overPipes(t, api.New(c)) }

func overPipes(t *testing.T, h http.Handler) *server {
	door, srv := make(pipes), &http.Server{Handler: h}
	api.Speak(srv)
	var serving sync.WaitGroup
	serving.Go(func() { _ = srv.Serve(door) })
	t.Cleanup(func() { _ = srv.Close(); serving.Wait(); time.Sleep(time.Minute) })
	return &server{t: t, Server: &httptest.Server{URL: "http://127.0.0.1"}, dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		door <- far
		return near, nil
	}}
}

// slowAcks is a Service that acknowledges a batch later than a closing star stops reading.
type slowAcks struct{ api.Service }

type slowStream struct{ api.Stream }

type slowAppender struct{ api.Appender }

func (s slowAcks) Resolve(ctx context.Context, q api.Request) (api.Stream, *api.Destination, error) {
	stream, to, err := s.Service.Resolve(ctx, q)
	return slowStream{stream}, to, err
}

func (s slowStream) Appender(ctx context.Context) api.Appender {
	return slowAppender{s.Stream.Appender(ctx)}
}

func (s slowAppender) Add(ctx context.Context, in *s2.AppendInput) (api.Promise, error) {
	promise, err := s.Appender.Add(ctx, in)
	stored := time.After(700 * time.Millisecond)
	return func(ctx context.Context) (s2.AppendAck, error) {
		select {
		case <-stored:
			return promise(ctx)
		case <-ctx.Done():
			return s2.AppendAck{}, ctx.Err()
		}
	}, err
}

// A closing star acknowledges what a session has sent and then ends it, whichever star leads.
func TestSessionsDrainWhenTheirStarCloses(t *testing.T) {
	refused, _ := s2.EncodeFrame((&s2.AppendInput{Records: batch("x").Records, MatchSeqNum: new(uint64(7))}).EncodeProto(), s2.NoCompression, false)
	for protocol, set := range protocols {
		for _, leader := range []string{"here", "elsewhere"} {
			for name, c := range map[string]struct {
				last   []byte
				status int
				part   string
			}{
				"between frames": {nil, 502, "this server is stopping"},
				"inside a frame": {refused[:6], 502, "this server is stopping"},
				"refused":        {refused, 412, "seq_num_mismatch"},
			} {
				t.Run(protocol+"/"+leader+"/"+name, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						ending, end := context.WithCancel(t.Context())
						defer end()
						config := api.Config{Service: slowAcks{serviceWith(t, "x")}}
						if leader == "elsewhere" {
							far, near := serveOverPipes(t, config), serviceWith(t, "y")
							near.Elsewhere = func(api.Address) string { return far.URL }
							config = api.Config{Service: near, Stars: &http.Transport{DialContext: far.dial}}
						}
						config.Ending = ending
						a := serveOverPipes(t, config).session(set, "POST", "x/records")
						a.send(batch("in"))
						a.acked(0)
						a.send(batch("in flight"))
						if _, err := a.up.Write(c.last); err != nil {
							t.Fatal(err)
						}
						end()
						defer time.AfterFunc(time.Minute, func() { _ = a.up.Close() }).Stop()
						if f := a.frame(); f.Status != 0 || !f.Reconnect {
							t.Errorf("%+v: want an acknowledgement, and the advice to connect elsewhere", f)
						}
						a.ended(c.status, c.part)
					})
				})
			}
		}
	}
}
