package client_test

import (
	"net/http"
	"net/http/httptrace"
	"testing"
	"time"

	"nova/prod/client"
	"nova/prod/front/memory"
	"nova/prod/s2"
)

// restarting fails its first requests: each after a connection was made, or without one.
type restarting struct {
	http.RoundTripper
	connects []bool
}

func (f *restarting) RoundTrip(r *http.Request) (*http.Response, error) {
	if len(f.connects) == 0 {
		return f.RoundTripper.RoundTrip(r)
	}
	if f.connects[0] {
		httptrace.ContextClientTrace(r.Context()).GotConn(httptrace.GotConnInfo{})
	}
	f.connects = f.connects[1:]
	return nil, errLost
}

func TestANewClientWaitsOnlyForAStarThatItHasConnectedTo(t *testing.T) {
	t.Parallel()
	for _, connected := range []bool{true, false} {
		over := &restarting{RoundTripper: newBroken(0), connects: []bool{connected, false, false}}
		c := connect(t, serve(t, memory.New(basin)), client.Over(over), client.Patience(time.Minute))
		if err := c.Stream(basin, "x").Create(t.Context(), s2.StreamConfig{}); (err == nil) != connected {
			t.Errorf("connected %t: %v", connected, err)
		}
	}
}
