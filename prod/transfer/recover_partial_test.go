package transfer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/keys"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/client"
	"nova/prod/restore"
	"nova/prod/s2"
)

// interruptHalfway lets a recovery append one batch.
func (c *testCluster) interruptHalfway(a *attempt) {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	appends := 0
	a.before = func(r *http.Request) error {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/records") {
			if appends++; appends > 1 {
				cancel()
			}
		}
		return ctx.Err()
	}
	if err := a.run(ctx); !errors.As(err, new(*Unfinished)) {
		c.t.Fatalf("the interrupted recovery ends with %v", err)
	}
}

func TestWhatWasCopiedCanBeKeptOnceItsSourceIsGone(t *testing.T) {
	tier.Long(t)
	for _, test := range []struct {
		from, to Name
		earlier  time.Duration // than the time of the first run
	}{{orders, result, 0}, {orders, result, time.Hour}, {Name{Basin: basin}, Name{Basin: "other-basin"}, time.Hour}} {
		inBubble(t, func(c *testCluster) {
			ctx, large, copied := c.t.Context(), strings.Repeat("x", batchBytes*2/3), test.to
			if copied.Stream == "" {
				copied.Stream = orders.Stream
			}
			c.fill(orders, large+" "+large)
			at := c.remove(orders)
			c.interruptHalfway(c.recovery(test.from, test.to, at))
			run := func(at time.Time, acceptsLoss bool) (*attempt, error) {
				a := c.recovery(test.from, test.to, at)
				a.AcceptLoss = acceptsLoss
				return a, a.run(ctx)
			}
			time.Sleep(3 * c.window)
			if _, err := run(at.Add(-time.Hour), true); err == nil || errors.Is(err, ErrLeftClosed) {
				c.t.Errorf("while the hold keeps the source, a wrong time ends with %v", err)
			}
			c.wantClosed(copied)
			time.Sleep(2 * time.Minute)
			if _, err := run(at.Add(-test.earlier), false); !errors.Is(err, ErrLeftClosed) {
				c.t.Errorf("after the hold it ends with %v", err)
			}
			c.wantClosed(copied)
			if a, err := run(at.Add(-test.earlier), true); err != nil || !a.Partial || !a.says("below number 1.") || !a.says("will be reused") {
				c.t.Fatalf("accepting the loss ends with %v, and has said %q", err, a.said)
			}
			c.fill(copied, "next")
			c.want(copied, 0, large+" next")
			c.fill(Name{copied.Basin, "new"}, "a")
		})
	}
}

func TestABasinWithoutAClosedStreamOpensOnceItsSourceIsGone(t *testing.T) {
	for _, test := range []struct {
		killedAt string
		earlier  time.Duration // than the time of the first run
	}{{"PATCH /v1/basins/", 0}, {"POST /v1/streams", time.Hour}} {
		inBubble(t, func(c *testCluster) {
			from, to := Name{Basin: basin}, Name{Basin: "other-basin"}
			c.fill(orders, "a")
			at := c.remove(orders)
			ctx, kill := context.WithCancel(c.t.Context())
			defer kill()
			first := c.recovery(from, to, at)
			first.before = func(r *http.Request) error {
				if strings.HasPrefix(r.Method+" "+r.URL.Path, test.killedAt) {
					kill()
				}
				return ctx.Err()
			}
			if err := first.run(ctx); !errors.As(err, new(*Unfinished)) {
				c.t.Fatalf("the interrupted recovery ends with %v", err)
			}
			time.Sleep(3 * c.window)
			for _, acceptsLoss := range []bool{false, true} {
				wrong := c.recovery(from, to, at.Add(-time.Hour))
				wrong.AcceptLoss = acceptsLoss
				if err := wrong.run(c.t.Context()); err == nil || errors.Is(err, ErrLeftClosed) {
					c.t.Errorf("while the hold keeps the source, a wrong time ends with %v", err)
				}
			}
			time.Sleep(2 * time.Minute)
			a := c.recovery(from, to, at.Add(-test.earlier))
			if err := a.run(c.t.Context()); !errors.Is(err, ErrLeftClosed) {
				c.t.Errorf("after the hold it ends with %v", err)
			}
			a.AcceptLoss = true
			if err := a.run(c.t.Context()); err != nil || !a.Partial || !a.says("given up") {
				c.t.Fatalf("accepting the loss ends with %v, and has said %q", err, a.said)
			}
			must(c.t, c.clientWith("").Stream(to.Basin, "new").Create(c.t.Context(), s2.StreamConfig{}))
		})
	}
}

func TestAWrongTimeAsksABoundedNumberOfStreams(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		for i := range mostSearched + 20 {
			c.fill(Name{basin, fmt.Sprint("s", i)}, "")
		}
		a, requests := c.recovery(Name{Basin: basin}, Name{Basin: basin}, time.Now().Add(-time.Hour)), 0
		a.before = func(*http.Request) error { requests++; return nil }
		if err := a.run(c.t.Context()); !errors.As(err, new(*restore.OutsideError)) || errors.Is(err, ErrLeftClosed) || requests > mostSearched+5 {
			c.t.Errorf("after %d requests it ends with %v", requests, err)
		}
	})
}

func TestALostSlotConcernsOnlyTheStreamsThatMayEndInIt(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		_, err := auditor.PauseDuties(c.t.Context(), c.on.Metadata, time.Hour, "the records stay in slots", keys.Denorm)
		must(c.t, err)
		time.Sleep(5 * time.Second)
		earlier, later := Name{basin, "earlier"}, Name{basin, "later"}
		c.fill(earlier, "a")
		c.fill(orders, "lost")
		c.loseLast(keys.SlotsPrefix)
		words := strings.Repeat("a ", 40) + "b" // Only a slot that is a pipeline further shows that the lost one was committed.
		c.fill(later, words)
		at := moment()
		must(c.t, c.recovery(later, result, at).run(c.t.Context()))
		c.want(result, 0, words)
		for _, from := range []Name{earlier, orders} {
			to := Name{basin, from.Stream + "-2"}
			if u, _ := errors.AsType[*Unfinished](c.recovery(from, to, at).run(c.t.Context())); u == nil || !u.Short {
				c.t.Errorf("the recovery of %s ends with %v", from, u)
			}
			c.wantClosed(to)
		}
	})
}

func TestATenantsRecoveryFitsItsLimitOrChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLimitedCluster(t, api.TenantLimits{StoredBytes: 12_000})
		whole, body, acme := Name{basin, "acme/orders"}, "", c.tenant("acme/")
		for len(body) < 5000 { // It must not compress well.
			body += rand.Text()
		}
		c.fill(whole, body+" "+body)
		time.Sleep(5 * time.Second)
		at := moment()
		a := c.recovery(orders, result, at)
		a.token = acme
		if err := a.run(t.Context()); !errors.Is(err, ErrNoQuota) || a.says("created") {
			t.Errorf("beside the original it ends with %v, and has said %q", err, a.said)
		}
		c.remove(whole)
		must(t, a.run(t.Context()))
		c.want(Name{basin, "acme/result"}, 0, body+" "+body)
	})
}

func TestATokenForOneStreamRecoversIt(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		info := tenantToken("one")
		info.AutoPrefixStreams, info.Scope.Streams = false, &s2.ResourceSet{Exact: &orders.Stream}
		token, err := c.api.IssueToken(c.t.Context(), info)
		must(c.t, err)
		c.fill(orders, "a")
		a := c.recovery(orders, orders, c.remove(orders))
		a.token = token
		must(c.t, a.run(c.t.Context()))
		c.want(orders, 0, "a")
		c.wantHolds(0)
	})
}

// clientWith returns a client with a token that gives up at once.
func (c *testCluster) clientWith(token string) *client.Client {
	api, err := client.New(c.url, client.Over(c.over), client.Patience(0), client.Token(token))
	must(c.t, err)
	return api
}
