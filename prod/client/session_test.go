package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// busyPipe is a writer that always has a batch in flight.
type busyPipe struct{ stream, token string }

// runBusyPipes lets some pipes send for three minutes through a proxy, without any patience, and returns their errors.
// It requires that each line is stored once, unless its pipe has failed.
func runBusyPipes(t *testing.T, h habits, pipes ...busyPipe) (errs []error, p *proxy) {
	withRebooting(t, func(t *testing.T, r *rebooting) {
		t.Cleanup(func() { time.Sleep(time.Hour) })
		store := newMemoryStore(nil, 1)
		store.Latency = 700 * time.Millisecond
		r.stop()
		r.api = api.New(api.Config{Service: store})
		r.start()
		direct := connect(t, "server.invalid", client.Over(&http.Transport{DialContext: r.dial}))
		if _, err := direct.ConfigureBasin(t.Context(), basin, s2.BasinPatch{CreateStreamOnAppend: s2.To(true)}); err != nil {
			t.Fatal(err)
		}
		errs, p = make([]error, len(pipes)), startProxy(t.Context(), h, r.dial)
		var running sync.WaitGroup
		for i, pipe := range pipes {
			c := connect(t, "server.invalid", client.Over(p.transport()), client.Token(pipe.token), client.Patience(-1))
			running.Go(func() {
				w, prefix := c.Stream(basin, pipe.stream).Writer(t.Context()), fmt.Sprint("pipe ", i, ": ")
				var sent []string
				for n := range 600 {
					sent = append(sent, fmt.Sprint(prefix, n))
					_ = w.Add(client.Text(sent[n])) // Close has the error.
					time.Sleep(300 * time.Millisecond)
				}
				errs[i] = w.Close()
				got := slices.DeleteFunc(bodies(t, direct.Stream(basin, pipe.stream)), func(line string) bool { return !strings.HasPrefix(line, prefix) })
				if errs[i] != nil {
					sent = sent[:min(len(got), len(sent))]
				}
				if !slices.Equal(got, sent) {
					t.Errorf("%+v: %+v has stored %d other lines", h, pipe, len(got))
				}
			})
		}
		running.Wait()
	})
	return errs, p
}

func TestPipesOutlastAProxysTimeLimit(t *testing.T) {
	tier.Long(t)
	for _, h := range []habits{
		{namesClient: true, timeLimit: time.Minute},
		{namesClient: true, timeLimit: 27 * time.Second},
		{declares: true, fullDuplex: true, holds: holdsHeader, timeLimit: time.Minute},
	} {
		errs, p := runBusyPipes(t, h, busyPipe{stream: "shared"}, busyPipe{stream: "shared"}, busyPipe{"appended", appenderToken}, busyPipe{stream: "alone"})
		if err := errors.Join(errs...); err != nil || p.singles.Load() > 0 {
			t.Errorf("%+v: after %d single batches: %v", h, p.singles.Load(), err)
		}
	}
}

func TestAWriterRenewsSessionsOnlyBehindAProxy(t *testing.T) {
	for h, want := range map[habits]int64{{}: 1, {namesClient: true}: 8} {
		if errs, p := runBusyPipes(t, h, busyPipe{stream: "s"}); errs[0] != nil || p.sessions.Load() != want {
			t.Errorf("%+v: %d sessions, want %d: %v", h, p.sessions.Load(), want, errs[0])
		}
	}
}

func TestALowerTimeLimitEndsAPipeThatMayNotRead(t *testing.T) {
	for _, limit := range []time.Duration{12 * time.Second, 24 * time.Second} {
		if errs, _ := runBusyPipes(t, habits{namesClient: true, timeLimit: limit}, busyPipe{"s", appenderToken}); !errors.Is(errs[0], client.ErrUndecided) {
			t.Errorf("with a limit of %v: %v", limit, errs[0])
		}
	}
}

// endless is a response that stalls instead of ending.
type endless struct {
	io.ReadCloser
	ctx context.Context
}

func (e endless) Read(b []byte) (int, error) {
	n, err := e.ReadCloser.Read(b)
	if err == nil || n > 0 {
		return n, nil
	}
	<-e.ctx.Done()
	return 0, e.ctx.Err()
}

// An open session keeps its stream from delete-on-empty. Its server may be frozen by the time of the next record.
func TestAnIdleSessionStaysOpenAndDelaysNoRecordForLong(t *testing.T) {
	behind(t, habits{namesClient: true}, func(t *testing.T, p *proxy, stream func() *client.Stream) {
		over, requestEnds := p.transport(), make(chan struct{}, 2)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		w := connect(t, "server.invalid", client.Patience(-1), client.Over(transportFunc(func(r *http.Request) (*http.Response, error) {
			answer, err := over.RoundTrip(r)
			if err == nil && r.Method == http.MethodPost {
				answer.Body = endless{answer.Body, r.Context()}
				context.AfterFunc(r.Context(), func() { requestEnds <- struct{}{} })
			}
			return answer, err
		}))).Stream(basin, "s").Writer(ctx)
		_ = w.Add(client.Text("a")) // Close has the error.
		if time.Sleep(time.Hour); len(requestEnds) > 0 {
			t.Error("the idle session has ended")
		}
		began := time.Now()
		err := errors.Join(w.Add(client.Text("b")), w.Close())
		if got := bodies(t, stream()); err != nil || time.Since(began) > 5*time.Second || !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("after %v, the stream has %q: %v", time.Since(began), got, err)
		}
	})
}
