package transfer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core/keys"
	corerestore "nova/core/restore"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/servertest"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/auditor"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/restore"
	"nova/prod/s2"
	"nova/prod/server"
	"nova/prod/star"
)

// testCluster is a server with a star and an auditor, on stores in memory.
type testCluster struct {
	t      *testing.T
	stores *memstores.Stores
	config cluster.Config
	window time.Duration
	url    string
	over   *http.Transport
	api    *client.Client
	keyed  *client.Client // has testKey
	on     *cluster.Cluster
}

var testKey = s2.EncryptionKey{1}

func inBubble(t *testing.T, test func(*testCluster)) {
	synctest.Test(t, func(t *testing.T) { test(newCluster(t)) })
}

func newCluster(t *testing.T) *testCluster { return newLimitedCluster(t, api.TenantLimits{}) }

func newLimitedCluster(t *testing.T, limits api.TenantLimits) *testCluster {
	d := cluster.Local()
	d.Shards, d.PollEvery = 1, 1000
	s := memstores.Start(t, d)
	c := &testCluster{t: t, stores: s, window: time.Duration(d.ReadGrace) * time.Millisecond, over: &http.Transport{DialContext: s.DialContext}}
	c.config = cluster.Config{Meta: s.Meta, S3: s.S3, Buckets: s.Buckets, Dials: d, Log: slog.New(slog.DiscardHandler), Unprobed: true}
	_, err := cluster.Init(t.Context(), c.config, cluster.InitOptions{Name: "test"})
	must(t, err)
	on, err := cluster.Open(t.Context(), c.config)
	must(t, err)
	c.on = on
	stopServing := func() {}
	running, err := servertest.Start(context.Background(), on, server.Roles{
		Stars: []star.Config{{ID: "star"}}, Auditors: []auditor.Config{{ID: "auditor"}}, TenantLimits: limits,
		Listen: func(api *http.ServeMux) (string, error) {
			c.url, stopServing = s.Serve(api)
			return c.url, nil
		},
	})
	t.Cleanup(func() { c.over.CloseIdleConnections(); running.Kill(); stopServing(); on.Close() })
	must(t, err)
	c.api, err = client.New(c.url, client.Over(c.over))
	must(t, err)
	c.keyed, err = client.New(c.url, client.Over(c.over), client.EncryptionKey(testKey))
	must(t, err)
	return c
}

// fill creates a stream unless it exists, and appends a record for each word.
func (c *testCluster) fill(name Name, words string) {
	c.t.Helper()
	s := c.api.Stream(name.Basin, name.Stream)
	if err := s.Create(c.t.Context(), s2.StreamConfig{}); !s2.HasCode(err, s2.CodeExists) {
		must(c.t, err)
	}
	for word := range strings.FieldsSeq(words) {
		_, err := s.Append(c.t.Context(), client.Batch{Records: []client.Record{client.Text(word)}})
		must(c.t, err)
	}
}

// moment returns a time between what was done and what follows.
func moment() time.Time {
	time.Sleep(time.Millisecond)
	defer time.Sleep(time.Millisecond)
	return time.Now()
}

// remove deletes a stream, and returns a time before that.
func (c *testCluster) remove(name Name) time.Time {
	at := moment()
	must(c.t, c.api.Stream(name.Basin, name.Stream).Delete(c.t.Context()))
	return at
}

func (c *testCluster) want(name Name, first uint64, words string) {
	c.t.Helper()
	var got []string
	for r, err := range c.keyed.Stream(name.Basin, name.Stream).Read(c.t.Context(), client.From(0)) {
		must(c.t, err)
		if got = append(got, string(r.Body)); r.SeqNum != first+uint64(len(got)-1) {
			c.t.Fatalf("%s has record %d, want those from %d", name, r.SeqNum, first)
		}
	}
	if strings.Join(got, " ") != words {
		c.t.Errorf("%s has %q, want %q", name, got, words)
	}
}

// objects counts those whose keys have a part.
func (c *testCluster) objects(part string) (n int) {
	c.stores.Locked(func() {
		for _, b := range c.stores.World.Buckets() {
			for i := range b.Len() {
				if strings.Contains(b.Object(i).Key, part) {
					n++
				}
			}
		}
	})
	return n
}

// attempt is one run of a recovery.
type attempt struct {
	Recovery
	before func(*http.Request) error // each request to the server; or nil
	over   http.RoundTripper
	token  string

	mu   sync.Mutex
	said []string
}

func (a *attempt) RoundTrip(r *http.Request) (*http.Response, error) {
	if a.before != nil {
		if err := a.before(r); err != nil {
			return nil, err
		}
	}
	return a.over.RoundTrip(r)
}

func (a *attempt) says(text string) bool {
	return slices.ContainsFunc(a.said, func(s string) bool { return strings.Contains(s, text) })
}

// recovery prepares one that reads the cluster, and writes through its server.
func (c *testCluster) recovery(from, to Name, at time.Time) *attempt {
	a := &attempt{over: c.over}
	say := func(text string) { a.mu.Lock(); defer a.mu.Unlock(); a.said = append(a.said, text) }
	a.Config, a.From, a.To, a.At, a.Key, a.HoldFor = c.config, from, to, at, &testKey, time.Minute
	a.OnPhase, a.OnWarning, a.OnCreated = func(corerestore.Phase) {}, say, func(n Name) { say("created " + n.String()) }
	a.Connect = func(options ...client.Option) (*client.Client, error) {
		return client.New(c.url, append(options, client.Over(a), client.Token(a.token))...)
	}
	return a
}

func (a *attempt) run(ctx context.Context) error {
	_, err := a.Run(ctx)
	return err
}

func isCreate(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Path == "/v1/streams"
}

// interrupt runs a recovery up to its first append.
func (c *testCluster) interrupt(a *attempt) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	a.before = func(r *http.Request) error {
		if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/records") {
			cancel()
		}
		return ctx.Err()
	}
	if u, _ := errors.AsType[*Unfinished](a.run(ctx)); u == nil || !u.Held {
		c.t.Fatalf("the interrupted recovery ends with %v", u)
	}
}

var orders, result = Name{basin, "orders"}, Name{basin, "result"}

func TestASlowRecoveryKeepsItsSource(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		c.fill(orders, "a b")
		time.Sleep(5 * time.Second) // They are rewritten.
		c.fill(orders, "c")
		a := c.recovery(orders, result, c.remove(orders))
		a.HoldFor = c.window
		a.before = func(r *http.Request) error {
			if isCreate(r) {
				time.Sleep(3 * c.window)
			}
			return nil
		}
		must(c.t, a.run(c.t.Context()))
		c.want(result, 0, "a b c")
		if n := c.objects(keys.HoldsPrefix); n != 0 {
			c.t.Errorf("the finished recovery has left %d holds", n)
		}
	})
}

func TestAnInterruptedRecoveryResumesUntilItIsAbandoned(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		abandoned := Name{basin, "abandoned"}
		c.fill(orders, "a b")
		time.Sleep(5 * time.Second)
		earlier, at := moment(), c.remove(orders)
		c.interrupt(c.recovery(orders, result, at))
		c.interrupt(c.recovery(orders, abandoned, earlier))
		time.Sleep(time.Minute - time.Second)
		must(c.t, c.recovery(orders, result, at).run(c.t.Context()))
		c.want(result, 0, "a b")

		c.remove(result)
		time.Sleep(time.Minute)
		if err := c.recovery(orders, abandoned, earlier).run(c.t.Context()); err == nil || !strings.Contains(err.Error(), "outside the undo window") {
			c.t.Errorf("after the hold has ended: %v", err)
		}
		if holds, settled := c.objects(keys.HoldsPrefix), c.objects("data/"); holds+settled != 0 {
			c.t.Errorf("%d holds and %d settled objects stay", holds, settled)
		}
	})
}

func TestSkippedNumbersCostFewRequests(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		const first = 3_000_000
		c.fill(orders, "")
		s := &streamCopy{Copier: &Copier{}, source: c.api.Stream(basin, orders.Stream), target: c.api.Stream(basin, orders.Stream)}
		must(c.t, s.skipTo(c.t.Context(), s2.Position{SeqNum: first}))
		c.fill(orders, "a b")
		a, requests := c.recovery(orders, result, c.remove(orders)), 0
		a.before = func(*http.Request) error { requests++; return nil }
		must(c.t, a.run(c.t.Context()))
		if c.want(result, first, "a b"); requests > 25 {
			c.t.Errorf("%d requests for %d numbers", requests, first)
		}
	})
}

func TestPaddingNeverLeavesASingleNumber(t *testing.T) {
	for _, most := range []uint64{s2.MaxBatchRecords, s2.MaxSkip} {
		for _, left := range []uint64{2, 3, 4, 5, most - 1, most, most + 1, most + 2} {
			if n, skip := nextPadding(left, most); n < 2 || n > s2.MaxBatchRecords || n+skip > left || left-n == 1 || left-n-skip == 1 {
				t.Errorf("of %d numbers, %d are records and %d skipped", left, n, skip)
			}
		}
	}
}

func TestARecoveryWritesIntoItsOwnCluster(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		other := newCluster(c.t)
		c.fill(orders, "a")
		a := other.recovery(orders, result, c.remove(orders))
		a.Config = c.config
		if err := a.run(c.t.Context()); !errors.Is(err, ErrOtherCluster) || a.says("created") {
			c.t.Errorf("it ends with %v, and has said %q", err, a.said)
		}
		a.AnyCluster = true
		if elsewhere, err := a.Run(c.t.Context()); err != nil || elsewhere == "" || !a.says("another cluster") {
			c.t.Errorf("it writes into %q: %v, %q", elsewhere, err, a.said)
		}
		other.want(result, 0, "a")

		pinned, err := client.New(other.url, client.Over(other.over), client.InCluster("another"))
		must(c.t, err)
		if err := pinned.Stream(basin, "s").Create(c.t.Context(), s2.StreamConfig{}); !s2.HasCode(err, s2.CodeBadHeader) {
			c.t.Errorf("a request for another cluster gets %v", err)
		}
	})
}

func TestARecoveryChangesNoStreamThatExists(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		ctx, in := c.t.Context(), Name{Basin: "my-basin"}
		named := func(stream string) Name { return Name{in.Basin, stream} }
		must(c.t, c.api.CreateBasin(ctx, in.Basin, s2.BasinConfig{DefaultStreamConfig: new(keeping(3600, 0))}))
		for _, stream := range []string{"a", "b", "c"} {
			c.fill(named(stream), "1 2")
		}
		at := c.remove(named("b"))
		c.fill(named("c"), "3")
		_, err := c.api.ConfigureBasin(ctx, in.Basin, s2.BasinPatch{CreateStreamOnAppend: s2.To(true)})
		must(c.t, err)
		a := c.recovery(in, in, at)
		if must(c.t, a.run(ctx)); !a.says("created my-basin/b") || a.says("my-basin/a") || a.says("my-basin/c") {
			c.t.Errorf("it has said %q", a.said)
		}
		c.want(named("b"), 0, "1 2")
		c.want(named("c"), 0, "1 2 3")

		c.fill(named("empty"), "")
		must(c.t, c.api.Stream(in.Basin, "c").Trim(ctx, 1))
		time.Sleep(time.Second)
		for _, to := range []string{"empty", "c"} {
			if a = c.recovery(named("c"), named(to), at); a.run(ctx) == nil || !a.says("another name") || a.says("delete") {
				c.t.Errorf("into %s it has said %q", to, a.said)
			}
		}
		c.want(named("empty"), 0, "")
		for stream, age := range map[string]uint64{"a": 3600, "b": 0, "c": 3600, "empty": 3600} {
			if config, err := c.api.Stream(in.Basin, stream).Config(ctx); err != nil || config.RetentionPolicy.AgeSecs != age {
				c.t.Errorf("%s keeps its records for %v, want %d s: %v", stream, config.RetentionPolicy, age, err)
			}
		}
	})
}

func TestABasinRecoveredIntoItselfGetsOnlyItsDeletedStreams(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		ctx, in := c.t.Context(), Name{Basin: basin}
		deleted, trimmed := Name{basin, "deleted"}, Name{basin, "trimmed"}
		for _, name := range []Name{deleted, orders, trimmed} {
			c.fill(name, "1 2")
		}
		at := c.remove(deleted)
		must(c.t, c.api.Stream(basin, trimmed.Stream).Trim(ctx, 1))
		time.Sleep(time.Second)
		a := c.recovery(in, in, at)
		if must(c.t, a.run(ctx)); !a.says("skips 2 live streams") || c.objects(keys.HoldsPrefix) != 0 {
			c.t.Errorf("it has said %q, and left %d holds", a.said, c.objects(keys.HoldsPrefix))
		}
		c.want(deleted, 0, "1 2")

		c.remove(orders)
		c.fill(orders, "x")
		if u, _ := errors.AsType[*Unfinished](c.recovery(in, in, at).run(ctx)); u == nil || !u.Refused {
			c.t.Errorf("with a new stream in the place of a deleted one, it ends with %v", u)
		}
	})
}

func TestATimeBeforeAYoungClusterIsNotCalledOutsideTheWindow(t *testing.T) {
	inBubble(t, func(c *testCluster) {
		for age, want := range map[time.Duration]string{time.Second: "before the cluster began", 2 * c.window: "outside the undo window"} {
			if err := c.recovery(orders, result, time.Now().Add(-age)).run(c.t.Context()); !strings.Contains(fmt.Sprint(err), want) {
				c.t.Errorf("%v ago: %v, want %q", age, err, want)
			}
		}
	})
}

func TestATimeAfterTheMistakeIsNoSuccess(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx := c.t.Context()
		c.fill(orders, "a b")
		c.remove(orders)
		var better time.Time
		for _, finding := range []string{"there was no", "had no records"} {
			a := c.recovery(orders, result, moment())
			wrong, _ := errors.AsType[*WrongTime](a.run(ctx))
			if wrong == nil || !strings.Contains(wrong.Error(), finding) || wrong.Better.IsZero() || a.says("created") {
				c.t.Fatalf("it ends with %v, want %q", wrong, finding)
			}
			better = wrong.Better
			c.fill(orders, "") // A reader creates it again.
		}
		c.fill(orders, "x y")
		must(c.t, c.api.Stream(basin, orders.Stream).Trim(ctx, 1))
		time.Sleep(time.Second)
		for i, from := range []Name{orders, {Basin: basin}} {
			a := c.recovery(from, Name{fmt.Sprint("too-late-", i), from.Stream}, moment())
			if must(c.t, a.run(ctx)); !a.says("go back further") {
				c.t.Errorf("after a trim, the recovery of %s has said %q", from, a.said)
			}
		}
		a := c.recovery(orders, result, better)
		if must(c.t, a.run(ctx)); a.says("go back") {
			c.t.Errorf("at the right time it has said %q", a.said)
		}
		c.want(result, 0, "a b")
	})
}

// One run with a key copies or recovers a basin that has streams of both kinds.
func TestEachStreamKeepsItsCipher(t *testing.T) {
	tier.Long(t)
	inBubble(t, func(c *testCluster) {
		ctx, in := c.t.Context(), Name{Basin: "my-basin"}
		must(c.t, c.api.CreateBasin(ctx, in.Basin, s2.BasinConfig{}))
		c.fill(Name{in.Basin, "plain"}, "a")
		_, err := c.api.ConfigureBasin(ctx, in.Basin, s2.BasinPatch{StreamCipher: s2.To(s2.AES256GCM)})
		must(c.t, err)
		c.fill(Name{in.Basin, "secret"}, "")
		_, err = c.keyed.Stream(in.Basin, "secret").Append(ctx, client.Batch{Records: []client.Record{client.Text("b")}})
		must(c.t, err)
		server := func(string) (*client.Client, error) { return c.keyed, nil }
		copier := Copier{Source: server, Target: server, Parallel: 1, HasKey: true, Report: func(string) {}}
		must(c.t, copier.Copy(ctx, in, Name{Basin: "copied-basin"}))
		at := moment()
		must(c.t, c.api.DeleteBasin(ctx, in.Basin))
		for _, to := range []string{"recovered-basin", basin} {
			must(c.t, c.recovery(in, Name{Basin: to}, at).run(ctx))
		}
		for _, to := range []string{"copied-basin", "recovered-basin", basin} {
			for stream, words := range map[string]string{"plain": "a", "secret": "b"} {
				c.want(Name{to, stream}, 0, words)
				if info, err := describe(ctx, c.api, Name{to, stream}); err != nil || (info.Cipher != nil) != (stream == "secret") {
					c.t.Errorf("%s/%s has the cipher %v: %v", to, stream, info.Cipher, err)
				}
			}
		}
	})
}

func TestOnlyLossesOfTheResultMakeItIncomplete(t *testing.T) {
	for stream, want := range map[string]int{orders.Stream: 1, "other": 0, "": 1} {
		r := &Recovery{From: orders, OnWarning: func(string) {}}
		past := &restore.Past{Losses: []string{"a loss"}}
		if stream != "" {
			past.OfStreams = []corerestore.StreamLoss{{Basin: basin, Stream: stream, What: "a loss"}}
		}
		if got := (&session{Recovery: r, order: r.within("")}).reportLosses(t.Context(), past); got != want {
			t.Errorf("a loss of the stream %q counts %d times, want %d", stream, got, want)
		}
	}
}
