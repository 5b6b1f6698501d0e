package clientcmd

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"nova/cmd/internal/cli"
	"nova/internal/testkit/memory"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/novabin"
	"nova/prod/api"
	"nova/prod/client"
)

// rebooting is a server with the stream s, in simulated time.
type rebooting struct {
	*testing.T
	ctx      context.Context
	api      http.Handler
	listener atomic.Pointer[memstores.Listener] // nil: it is down
	stop     func()
}

func newRebooting(ctx context.Context, t *testing.T) *rebooting {
	r := &rebooting{T: t, ctx: ctx, api: api.New(api.Config{Service: memory.New(client.DefaultBasin)})}
	r.start()
	r.run("create s", "").wantExit(0)
	return r
}

func withRebooting(t *testing.T, test func(*rebooting)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebooting(t.Context(), t)
		test(r)
		r.stop()
		time.Sleep(time.Minute) // What the commands have left ends.
	})
}

func (r *rebooting) start() {
	ctx, cancel := context.WithCancel(r.ctx)
	listener := memstores.NewListener(nil)
	go memstores.Serve(ctx, listener, r.api)
	r.listener.Store(listener)
	r.stop = func() { r.listener.Store(nil); cancel(); synctest.Wait() }
}

func (r *rebooting) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if listener := r.listener.Load(); listener != nil {
		return listener.Dial(ctx, nil)
	}
	return nil, syscall.ECONNREFUSED
}

// running is a nova stream command.
type running struct {
	t         *testing.T
	out, errs novabin.Output
	code      chan int
	signal    func()
}

func (r *rebooting) run(line, input string) *running { return r.pipe(line, strings.NewReader(input)) }

func (r *rebooting) pipe(line string, in io.Reader) *running {
	ctx, signal := context.WithCancel(r.ctx)
	p := &running{t: r.T, code: make(chan int, 1), signal: signal}
	c := newStream(&streamCommand{Remote: Remote{over: &http.Transport{DialContext: r.dial}}})
	c.SetArgs(strings.Fields(line))
	c.SetIn(in)
	c.SetOut(&p.out)
	c.SetErr(&p.errs)
	go func() { p.code <- cli.Execute(ctx, c, 1) }()
	return p
}

func (p *running) wantExit(want int) {
	p.t.Helper()
	select {
	case code := <-p.code:
		if code != want {
			p.t.Fatalf("the exit code is %d, want %d: %s", code, want, &p.errs)
		}
	case <-time.After(5 * time.Second):
		p.t.Fatalf("the command still runs: %s", &p.errs)
	}
}

func TestAPipeAndAFollowerOutliveAReboot(t *testing.T) {
	for patience, down := range map[string]time.Duration{"0": 3 * time.Minute, "1m": 45 * time.Second} {
		withRebooting(t, func(r *rebooting) {
			r.run("append s", "old\n").wantExit(0)
			time.Sleep(11 * time.Minute)
			r.stop() // Both commands begin before their server.
			in, feed := io.Pipe()
			producer := r.pipe("append s --patience "+patience, in)
			follower := r.run("read s --since 10m --follow --limit 3 --patience "+patience, "")
			for _, line := range []string{"a\n", "b\n", "c\n"} {
				r.stop()
				_, _ = io.WriteString(feed, line) // The follower's output shows a failure.
				time.Sleep(down)
				r.start()
				time.Sleep(2 * time.Second)
				if !strings.HasSuffix(follower.out.String(), line) {
					r.Fatalf("with --patience %s, %q has not arrived: %s%s", patience, line, &producer.errs, &follower.errs)
				}
				time.Sleep(2 * time.Minute)
			}
			_ = feed.Close()
			for _, p := range []*running{producer, follower} {
				p.wantExit(0)
				if n := strings.Count(p.errs.String(), "waiting for the server"); n < 3 || n > 3*(1+int(down/time.Minute)) {
					r.Errorf("in three outages of %v it says %d times that it waits", down, n)
				}
			}
			if got := follower.out.String(); got != "a\nb\nc\n" {
				r.Errorf("the follower prints %q", got)
			}
		})
	}
}

func TestPatienceEnds(t *testing.T) {
	for flag, lasts := range map[string]time.Duration{"": 20 * time.Second, "--patience 2m": 2 * time.Minute} {
		withRebooting(t, func(r *rebooting) {
			follower := r.run("read s --since 10m --follow "+flag, "")
			time.Sleep(11 * time.Minute)
			r.stop()
			if time.Sleep(lasts - time.Second); len(follower.code) > 0 {
				r.Fatalf("with %q it ends early: %s", flag, &follower.errs)
			}
			follower.wantExit(1)
			r.run("read s", "").wantExit(1) // No server has ever answered it.
			r.run("read s --patience -1s", "").wantExit(2)
		})
	}
}
