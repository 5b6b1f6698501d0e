package transfer

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/s2"
	"nova/prod/status"
)

func TestATenantsSuccessLeavesTheOperatorsHold(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx, all, acme := c.t.Context(), Name{Basin: basin}, c.tenant("acme/")
		c.fill(orders, "a")
		c.fill(Name{basin, "acme/events"}, "own")
		at := c.remove(Name{basin, "acme/events"})
		c.remove(orders)
		c.interrupt(c.recovery(all, all, at))
		c.interrupt(c.recovery(all, Name{Basin: "elsewhere"}, at))
		unconnected := c.recovery(all, Name{Basin: "unconnected"}, at)
		unconnected.Connect = func(...client.Option) (*client.Client, error) { return nil, errors.New("no token") }
		_ = unconnected.run(ctx) // It leaves a provisional hold.
		c.wantHolds(3)
		a := c.recovery(all, all, at)
		a.token = acme
		must(c.t, a.run(ctx))
		for _, h := range c.wantHolds(2) {
			if h.Provisional || h.Prefix != "" {
				c.t.Errorf("%+v stays", h)
			}
		}
	})
}

func TestASuccessNamesTheTargetThatStaysClosed(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		acme, source := c.tenant("acme/"), Name{basin, "acme/orders"}
		c.fill(source, "a")
		at := c.remove(source)
		into := func(name string) *attempt {
			a := c.recovery(orders, Name{basin, name}, at)
			a.token = acme
			return a
		}
		c.interrupt(into("first"))
		c.interrupt(into("removed"))
		c.remove(Name{basin, "acme/removed"})
		a := into("second")
		must(c.t, a.run(c.t.Context()))
		if !a.says("acme/first unfinished") || a.says("nova ") || a.says("removed") {
			c.t.Errorf("it has said %q", a.said)
		}
		a = into("first")
		a.Prefix = "acme/"
		must(c.t, a.Abort(c.t.Context(), func(string) {}))
		c.wantAbsent(Name{basin, "acme/first"})
	})
}

func TestAnAbortWithoutATimeGoesBySourceOrByTarget(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		c.fill(orders, "a")
		c.interrupt(c.recovery(orders, result, c.remove(orders)))
		err := c.recovery(Name{Basin: "unrelated"}, Name{Basin: basin}, time.Time{}).Abort(c.t.Context(), func(string) {})
		if !errors.Is(err, ErrNothingToAbort) {
			c.t.Errorf("the abort of another source ends with %v", err)
		}
		c.wantClosed(result)
		must(c.t, c.recovery(result, result, time.Time{}).Abort(c.t.Context(), func(string) {}))
		c.wantAbsent(result)
		c.wantHolds(0)
	})
}

func TestRefusalsByAClosedStreamAreCounted(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		metrics := status.Metrics(&cluster.Counters{}, nil)
		sample := func(name string) string {
			w := httptest.NewRecorder()
			metrics.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
			return regexp.MustCompile(`(?m)^` + name + ` .*`).FindString(w.Body.String())
		}
		const pages, warns = "nova_recovery_refusals_total", "nova_recovery_tenant_refusals_total"
		c.fill(orders, "a")
		c.interrupt(c.recovery(orders, Name{basin, "acme/s"}, c.remove(orders)))
		for _, by := range []struct{ token, stream, counts, stays string }{{c.tenant("acme/"), "s", warns, pages}, {"", "acme/s", pages, warns}} {
			ctx, s := c.t.Context(), c.clientWith(by.token).Stream(basin, by.stream)
			for i, request := range []func() error{
				func() error { _, err := s.Tail(ctx); return err },
				func() error { _, err := s.AppendNothing(ctx); return err },
				func() error { _, err := s.Configure(ctx, patchTo(keeping(1, 0))); return err },
				func() error {
					_, _, err := firstRecord(ctx, c.clientWith(by.token), Name{basin, by.stream})
					return err
				},
			} {
				counted, other := sample(by.counts), sample(by.stays)
				if err := request(); !s2.HasCode(err, s2.CodeRateLimited) || sample(by.counts) == counted || sample(by.stays) != other {
					c.t.Errorf("request %d gets %v, with %s and %s", i, err, sample(by.counts), sample(by.stays))
				}
			}
		}
	})
}

func TestATokenThatCannotOpenAResultCreatesNone(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		all := &s2.ResourceSet{Prefix: new("")}
		ops := []s2.Op{s2.OpListStreams, s2.OpCreateStream, s2.OpGetStreamConfig, s2.OpAppend, s2.OpRead, s2.OpCheckTail}
		token, err := c.api.IssueToken(c.t.Context(), s2.TokenInfo{ID: "t", Scope: s2.Scope{Basins: all, Streams: all, Ops: ops}})
		must(c.t, err)
		c.fill(orders, "a")
		a := c.recovery(orders, result, c.remove(orders))
		a.token = token
		err = a.run(c.t.Context())
		if err == nil || !a.says("reconfigure-stream") {
			c.t.Errorf("it ends with %v, and has said %q", err, a.said)
		}
		c.wantAbsent(result)
	})
}

func TestAnEarlierLossDoesNotStopARecovery(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		c.fill(orders, "a")
		batch := client.Batch{Records: []client.Record{{Record: lostRecord()}, client.Text("c")}}
		_, err := c.api.Stream(basin, orders.Stream).Append(c.t.Context(), batch)
		must(c.t, err)
		at := c.remove(orders)
		for range 2 { // The second run compares.
			must(c.t, c.recovery(orders, result, at).run(c.t.Context()))
		}
		c.want(result, 0, "a  c")
	})
}
