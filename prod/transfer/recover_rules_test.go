package transfer

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/core/backup"
	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/auditor"
	"nova/prod/client"
	"nova/prod/restore"
	"nova/prod/s2"
)

func tenantToken(prefix string) s2.TokenInfo {
	return s2.TokenInfo{ID: prefix, AutoPrefixStreams: true, Scope: s2.Scope{
		Basins: &s2.ResourceSet{Prefix: new("")}, Streams: &s2.ResourceSet{Prefix: &prefix},
		Ops: []s2.Op{s2.OpListStreams, s2.OpCreateStream, s2.OpDeleteStream, s2.OpGetStreamConfig, s2.OpReconfigureStream,
			s2.OpAppend, s2.OpRead, s2.OpCheckTail},
	}}
}

// tenant issues a token with an auto-prefix.
func (c *testCluster) tenant(prefix string) string {
	token, err := c.api.IssueToken(c.t.Context(), tenantToken(prefix))
	must(c.t, err)
	return token
}

// impatient returns a client that gives up after a second.
func (c *testCluster) impatient() *client.Client {
	api, err := client.New(c.url, client.Over(c.over), client.Patience(0))
	must(c.t, err)
	return api
}

func (c *testCluster) wantClosed(name Name) {
	c.t.Helper()
	ctx, s := c.t.Context(), c.impatient().Stream(name.Basin, name.Stream)
	_, appending := s.Append(ctx, client.Batch{Records: []client.Record{client.Text("early")}})
	_, tail := s.Tail(ctx)
	_, _, reading := firstRecord(ctx, c.impatient(), name)
	_, configuring := s.Configure(ctx, s2.StreamPatch{RetentionPolicy: s2.To(s2.RetentionPolicy{AgeSecs: 1})})
	for i, err := range []error{appending, tail, reading, configuring} {
		if !s2.HasCode(err, s2.CodeRateLimited) {
			c.t.Errorf("request %d to the unfinished %s gets %v", i, name, err)
		}
	}
}

func (c *testCluster) wantAbsent(name Name) {
	c.t.Helper()
	if _, err := c.api.Stream(name.Basin, name.Stream).Config(c.t.Context()); !isAbsent(err) {
		c.t.Errorf("%s exists: %v", name, err)
	}
}

func (c *testCluster) wantHolds(n int) []restore.Held {
	c.t.Helper()
	holds, err := restore.Holds(c.t.Context(), c.on.Buckets)
	if err != nil || len(holds) != n {
		c.t.Fatalf("the holds are %+v, want %d: %v", holds, n, err)
	}
	return holds
}

func TestSourceAndTargetHaveOneScope(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx, events, acme := c.t.Context(), Name{basin, "events"}, c.tenant("acme/")
		c.fill(events, "foreign")
		c.fill(Name{basin, "secret"}, "foreign")
		c.fill(Name{basin, "acme/events"}, "own")
		at := c.remove(Name{basin, "acme/events"})
		for i, by := range []struct{ token, prefix string }{{acme, ""}, {acme, "acme/"}, {"", "acme/"}} {
			a := c.recovery(events, Name{basin, fmt.Sprint(i)}, at)
			a.token, a.Prefix = by.token, by.prefix
			must(c.t, a.run(ctx))
			c.want(Name{basin, fmt.Sprint("acme/", i)}, 0, "own")
		}
		a := c.recovery(events, result, at)
		a.token, a.Prefix = c.tenant("other/"), "acme/"
		if err := a.run(ctx); err == nil || !strings.Contains(err.Error(), "outside the token's prefix") || a.says("created") {
			c.t.Errorf("with another tenant's token: %v, %q", err, a.said)
		}
		a = c.recovery(Name{Basin: basin}, Name{Basin: basin}, at)
		a.token = acme
		must(c.t, a.run(ctx))
		c.want(Name{basin, "acme/events"}, 0, "own")
		c.wantAbsent(Name{basin, "acme/secret"})
		c.wantAbsent(Name{basin, "acme/acme/events"})
	})
}

// loseLast removes the last object under a prefix from every store, and returns its key.
func (c *testCluster) loseLast(prefix string) (key string) {
	c.stores.Locked(func() {
		for _, b := range c.stores.World.Buckets() {
			for i := range b.Len() {
				if strings.Contains(b.Object(i).Key, prefix) {
					key = max(key, b.Object(i).Key)
				}
			}
			b.Lose(key)
		}
	})
	return key[strings.Index(key, prefix):]
}

func TestAShortRecoveryFails(t *testing.T) {
	tier.Long(t)
	for _, test := range []struct {
		name, lost, left string
		settles          time.Duration
	}{{"last slot", keys.SlotsPrefix, "a", 0}, {"settled object", "data/", " ", 8 * time.Second}} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(c *testCluster) {
				c.fill(orders, "a b")
				time.Sleep(test.settles)
				_, err := auditor.PauseDuties(c.t.Context(), c.on.Metadata, time.Hour, "the invariants still see a lost object", keys.Reap)
				must(c.t, err)
				at := c.remove(orders)
				time.Sleep(4 * time.Second) // A backup follows.
				lost := c.loseLast(test.lost)
				a := c.recovery(orders, orders, at)
				if u, _ := errors.AsType[*Unfinished](a.run(c.t.Context())); u == nil || !u.Short || !a.says(lost) {
					c.t.Fatalf("without %s it ends with %v, and has said %q", lost, u, a.said)
				}
				c.wantClosed(orders)
				a = c.recovery(orders, orders, at)
				a.AcceptLoss = true
				must(c.t, a.run(c.t.Context()))
				c.want(orders, 0, test.left)
			})
		})
	}
}

func TestAResultIsClosedUntilItIsWhole(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx := c.t.Context()
		c.fill(orders, "a b")
		earlier, at := moment(), c.remove(orders)
		c.interrupt(c.recovery(orders, orders, at))
		c.wantClosed(orders)
		if u, _ := errors.AsType[*Unfinished](c.recovery(orders, orders, earlier).run(ctx)); u == nil || !u.Refused {
			c.t.Errorf("a recovery of another time ends with %v", u)
		}
		var producer sync.WaitGroup
		producer.Go(func() { c.fill(orders, "c") })
		time.Sleep(time.Second)
		must(c.t, c.recovery(orders, orders, at).run(ctx))
		producer.Wait()
		c.want(orders, 0, "a b c")
		c.wantHolds(0)
		if _, err := c.api.Stream(basin, orders.Stream).Configure(ctx, patchTo(keeping(0, s2.UnfinishedSecs))); err == nil {
			c.t.Error("a client has closed the result again")
		}
	})
}

func TestABasinIsClosedUntilItIsWholeOrAborted(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx, from := c.t.Context(), Name{Basin: "my-basin"}
		must(c.t, c.api.CreateBasin(ctx, from.Basin, s2.BasinConfig{CreateStreamOnAppend: true}))
		for i := range 18 { // More than are copied at once.
			c.fill(Name{from.Basin, fmt.Sprint(10 + i)}, "a")
		}
		at := moment()
		must(c.t, c.api.DeleteBasin(ctx, from.Basin))
		for _, to := range []string{"finished", "given-up"} {
			c.interrupt(c.recovery(from, Name{Basin: to}, at))
			c.wantClosed(Name{to, "27"})
			if _, err := c.impatient().Stream(to, "new").AppendNothing(ctx); !s2.HasCode(err, s2.CodeRateLimited) {
				c.t.Errorf("a new stream of the unfinished basin gets %v", err)
			}
		}
		must(c.t, c.recovery(from, Name{Basin: "finished"}, at).run(ctx))
		must(c.t, c.recovery(from, Name{Basin: "given-up"}, at).Abort(ctx, func(string) {}))
		c.want(Name{"finished", "27"}, 0, "a")
		c.wantAbsent(Name{"given-up", "27"})
		c.fill(Name{"finished", "new"}, "b")
		c.fill(Name{"given-up", "new"}, "b")
	})
}

func TestHoldsEndWithASuccessOrAnAbort(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx, first, older := c.t.Context(), Name{basin, "first"}, Name{basin, "older"}
		c.fill(orders, "a")
		earlier, at := moment(), c.remove(orders)
		c.interrupt(c.recovery(orders, first, at))
		c.interrupt(c.recovery(orders, older, earlier))
		c.wantHolds(2)
		a := c.recovery(orders, result, at)
		must(c.t, a.run(ctx))
		if left := c.wantHolds(1)[0]; targetOf(left.Recovery) != older || !a.says("older delays all deletion") {
			c.t.Errorf("%+v stays, and it has said %q", left, a.said)
		}
		must(c.t, c.recovery(orders, Name{}, time.Time{}).Abort(ctx, func(string) {}))
		c.wantHolds(0)
		c.wantAbsent(older)
		c.remove(first)
		if err := c.recovery(orders, result, at).Abort(ctx, func(string) {}); !errors.Is(err, ErrNothingToAbort) {
			c.t.Errorf("the abort of a finished recovery ends with %v", err)
		}
		c.want(result, 0, "a")
	})
}

func TestAuditorsShortenAHoldOfAYear(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		c.fill(orders, "a")
		a := c.recovery(orders, result, c.remove(orders))
		a.HoldFor = 365 * 24 * time.Hour
		c.interrupt(a)
		time.Sleep(c.window)
		if left := c.wantHolds(1)[0].Until - core.Ms(time.Now().UnixMilli()); left > backup.LongestHold {
			c.t.Errorf("the hold lasts another %d ms", left)
		}
	})
}

// smallDisk lets a server report some room, and refuses appends until a time.
type smallDisk struct {
	http.RoundTripper
	room      int
	fullUntil time.Time
}

func (d smallDisk) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodPost && !isCreate(r) && time.Now().Before(d.fullUntil) {
		r.Header.Del(s2.RecoveryHeader) // The closed stream then answers as a full disk does.
	}
	answer, err := d.RoundTripper.RoundTrip(r)
	if err == nil {
		answer.Header.Set(client.ClusterHeader, fmt.Sprint(answer.Header.Get(client.ClusterHeader), "&room=", d.room))
	}
	return answer, err
}

func TestARecoveryNeedsRoomAndWaitsForIt(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		body := bodies.Text(10_000)
		c.fill(orders, body)
		at := c.remove(orders)
		run := func(disk smallDisk) (*attempt, error) {
			a := c.recovery(orders, result, at)
			disk.RoundTripper = c.over
			a.over = disk
			return a, a.run(c.t.Context())
		}
		if a, err := run(smallDisk{room: 19_000}); !errors.Is(err, ErrNoRoom) || a.says("created") {
			c.t.Errorf("with too little room: %v, %q", err, a.said)
		}
		c.wantHolds(1)
		if a, err := run(smallDisk{room: 21_000, fullUntil: time.Now().Add(30 * time.Second)}); err != nil || !a.says("the recovery waits") {
			c.t.Errorf("with a disk that fills: %v, %q", err, a.said)
		}
		c.want(result, 0, body)
	})
}

func TestARecoveryNamesThePolicyThatItDrops(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		ctx, s := c.t.Context(), c.api.Stream(basin, orders.Stream)
		must(c.t, s.Create(ctx, keeping(3600, 0)))
		c.fill(orders, "a")
		a := c.recovery(orders, result, moment())
		_, err := s.Configure(ctx, patchTo(keeping(2, 0)))
		must(c.t, errors.Join(err, a.run(ctx)))
		if len(a.Policies) != 1 || a.Policies[0] != (Policy{3600, 0, 1, result}) || !a.says("--max-age 1h") {
			c.t.Errorf("it gives %v, and has said %q", a.Policies, a.said)
		}
	})
}
