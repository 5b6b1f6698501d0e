package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/history"
	"nova/scenarios/internal/fleet"
)

// hindrance is what happens to an old server before it is taken over.
type hindrance struct {
	name  string
	begin func(*fleet.Process) (end func())
}

var (
	busy   = hindrance{"busy", func(*fleet.Process) func() { return func() {} }}
	frozen = hindrance{"frozen", (*fleet.Process).Freeze}
	// It never learns of the takeover, and must stop answering by itself.
	cutOff = hindrance{"cut off", func(p *fleet.Process) func() { p.LoseStore(false); return func() {} }}
)

// takeOver starts a server with --take-over on a new directory, and waits until it is ready.
func (s *served) takeOver(round int) *fleet.Process {
	s.t.Helper()
	next := s.with("--data", fmt.Sprint(s.dir, round), "--take-over")
	s.launch(next)
	return next
}

func (s *served) launch(p *fleet.Process) {
	s.t.Helper()
	s.must(p.Launch(s.nova))
	await(s.t, "the server has taken over", func() bool { return p.Probe("/readyz") == http.StatusOK })
}

func (s *served) logOf(p *fleet.Process) string {
	log, err := os.ReadFile(p.LogFile())
	s.must(err)
	return string(log)
}

func (s *served) streamAt(p *fleet.Process, name string) *client.Stream {
	return s.Client(fleet.NoRetries, p).Stream(client.DefaultBasin, name)
}

// answersTail reports whether a server tells the tail of a stream within five seconds.
func (s *served) answersTail(p *fleet.Process, name string) bool {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	_, err := s.streamAt(p, name).Tail(ctx)
	return err == nil
}

// Clients use the old and the new server at the same time, through each takeover.
func TestTwentyTakeovers(t *testing.T) {
	tier.Soak(t)
	const rounds, streams = 20, 16
	s := newServed(t)
	servers := []*fleet.Process{s.takeOver(0)}
	for round := range rounds {
		servers = append(servers, s.with("--data", fmt.Sprint(s.dir, 1+round), "--take-over"))
	}
	load := s.NewLoad(s.Client(time.Minute, servers[0]), streams)
	var histories [rounds]history.History
	for round := range rounds {
		old, next, name := servers[round], servers[round+1], fmt.Sprint("history/", round)
		s.must(s.Client(time.Minute, old).Stream(client.DefaultBasin, name).Create(t.Context(), s2.StreamConfig{}))
		load.ReadFrom(s.Client(time.Minute, old, next))
		stopLoad, before := load.Offer(100), load.Stats().Acked
		stopClients := s.useBoth(&histories[round], name, old, next)
		await(t, "the old server is busy", func() bool { return load.Stats().Acked > before+50 && histories[round].Operations() > 10 })

		hindered := [...]hindrance{busy, frozen, busy, cutOff}[round%4]
		end, began := hindered.begin(old), time.Now()
		s.launch(next)
		s.must(histories[round].Client("first", s.Client(time.Minute, next).Stream(client.DefaultBasin, name), newRandom()).Append(t.Context()))
		t.Logf("a %s server is replaced after %v", hindered.name, time.Since(began).Round(100*time.Millisecond))
		if end(); s.answersTail(old, name) {
			t.Errorf("in round %d the %s server answers a tail after its successor's append", round, hindered.name)
		}
		if log := s.logOf(next); strings.Contains(log, "left, because") {
			t.Errorf("the takeover has waited:\n%s", log)
		}
		old.Kill()
		stopClients()
		stopLoad()
	}
	c := s.Client(time.Minute, servers[rounds])
	load.ReadFrom(c)
	s.must(load.ReadBack(streams))
	operations := 0
	for round := range rounds {
		s.must(histories[round].Judge(t.Context(), c.Stream(client.DefaultBasin, fmt.Sprint("history/", round))))
		operations += histories[round].Operations()
	}
	t.Logf("%v; %d operations in the histories", load.Stats(), operations)
	s.run(true, "every invariant holds", "verify", "--data", fmt.Sprint(s.dir, rounds))
}

func newRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), 0)) }

// useBoth has three clients of each server use a stream. One of them only asks for tails, and so never
// waits for an append that a fence has stopped.
func (s *served) useBoth(h *history.History, stream string, servers ...*fleet.Process) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var all sync.WaitGroup
	for i := range 3 * len(servers) {
		c := h.Client(fmt.Sprint("client ", i), s.streamAt(servers[i/3], stream), newRandom())
		all.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
				if i%3 == 0 {
					_ = c.Tail(ctx) // The history has what counts.
				} else {
					c.Act(ctx)
				}
			}
		})
	}
	return func() { cancel(); all.Wait() }
}

// The restore waits as long as the old server could give stale answers.
func TestATakeoverOfAServerWithoutTheFlag(t *testing.T) {
	tier.Soak(t)
	const outlasts = "it ran without --take-over"
	for _, hindered := range []hindrance{busy, frozen, cutOff} {
		t.Run(hindered.name, func(t *testing.T) {
			s := newServed(t)
			old := s.server
			s.must(old.Start(s.nova))
			load := s.load()
			load.ReadFrom(s.Client(fleet.NoRetries, old))
			stopLoad := func() {}
			if hindered.name != cutOff.name { // A star whose appends fail answers no tail anyway.
				stopLoad = load.Offer(20)
			}
			end, began := hindered.begin(old), time.Now()
			if hindered.name == cutOff.name && !s.answersTail(old, "load/0") {
				t.Fatal("the old server answers no tail even before the takeover")
			}
			next := s.takeOver(1)
			c := s.Client(time.Minute, next)
			s.must(c.Stream(client.DefaultBasin, "new").Create(t.Context(), s2.StreamConfig{}))
			t.Logf("replaced after %v", time.Since(began).Round(time.Second))
			if end(); s.answersTail(old, "load/0") {
				t.Error("the old server answers a tail after its successor's first change")
			}
			if log := s.logOf(next); !strings.Contains(log, outlasts) {
				t.Errorf("the restore does not say %q:\n%s", outlasts, log)
			}
			old.Kill()
			stopLoad()
			load.ReadFrom(c)
			s.must(load.ReadBack(4))
			s.run(true, "every invariant holds", "verify", "--data", fmt.Sprint(s.dir, 1))
		})
	}
}

// A server that has stopped leaves nothing to replay or to wait for, even without the flag.
func TestATakeoverAfterAStopKeepsThePauses(t *testing.T) {
	tier.Soak(t)
	s := newServed(t)
	s.must(s.server.Start(s.nova))
	load := s.load()
	for _, duty := range []string{"reap", "gc"} {
		s.operate("", "pause", duty, "--for", "1h", "--reason", "a rebuild")
	}
	copies := func(want int) func() bool {
		return func() bool {
			files, err := filepath.Glob(filepath.Join(s.BucketsDir(), "served/*/nova/pause/*/*"))
			return err == nil && len(files) == want
		}
	}
	await(t, "both pauses are in the bucket", copies(2))
	s.operate("", "resume", "gc")
	await(t, "one pause is left", copies(1))
	s.server.Stop()

	next := s.takeOver(1)
	if log := s.logOf(next); strings.Contains(log, "left, because") || !strings.Contains(log, "0 later changes, and 0 records in 0 shared objects") {
		t.Errorf("the restore has waited, or had something to replay:\n%s", log)
	}
	load.ReadFrom(s.Client(time.Minute, next))
	s.must(load.ReadBack(4))
	if pauses := s.run(true, "a rebuild", "resume", "settle", "--json", "--data", fmt.Sprint(s.dir, 1)); strings.Count(pauses, `"duty"`) != 1 {
		t.Errorf("the pauses are %s", pauses)
	}
}
