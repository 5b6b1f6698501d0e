package soak

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

var soakKills = flag.Int("kills", 200, "kills of each server in the long form of TestServeSurvivesKills")

// The server without a bucket has short timings, so that the kills also meet rewrites and deletions of objects.
func TestServeSurvivesKills(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	kills := 3
	if tier.Selected("soak") {
		kills = *soakKills
		t.Run("with a bucket", func(t *testing.T) { newServed(t).surviveKills(kills) })
	}
	t.Run("without a bucket", func(t *testing.T) {
		s := newServed(t)
		s.server = s.OnDirectory("serve", s.dir, localDials)
		s.surviveKills(kills)
	})
}

// surviveKills kills a server so often under load. It also kills every second start, and the first three,
// which make the metastore.
func (s *served) surviveKills(kills int) {
	const streams = 8
	for range 3 {
		s.killDuringStart()
	}
	s.must(s.server.Start(s.nova))
	c := s.Client(time.Minute, s.server)
	load, lives := s.NewLoad(c, streams), s.beginLives()
	load.ReadFrom(s.Client(fleet.NoRetries, s.server)) // Retries would pile up, and prolong each start on a busy machine.
	stop, slowest := load.Offer(100), time.Duration(0)
	var before fleet.Stats
	for kill := range kills {
		time.Sleep(rand.N(2 * time.Second))
		s.server.Kill()
		if kill%2 == 0 {
			s.killDuringStart()
		}
		began := time.Now()
		s.must(s.server.Start(s.nova))
		before = load.StatsSince(before)
		await(s.t, "appends resume", func() bool { return load.StatsSince(before).Acked > 0 })
		slowest = max(slowest, time.Since(began))
	}
	await(s.t, "streams are kept and deleted", func() bool { return lives.count(kept) > 0 && lives.count(deleted) > 0 })
	stop()
	lives.stop()
	s.t.Logf("%d kills: %v; %d streams kept, %d deleted, %d undecided; the slowest restart took %v",
		kills, load.Stats(), lives.count(kept), lives.count(deleted), lives.count(undecided), slowest.Round(time.Millisecond))
	measure(s.t, slowest.Seconds(), "slowest-restart-s")
	load.ReadFrom(c)
	s.must(load.ReadBack(streams))
	lives.check(c)
	s.operate("every invariant holds", "verify")
}

// killDuringStart kills a server between a millisecond and a second after it has locked its directory. Short times
// are more likely, because the server opens its metastore first.
func (s *served) killDuringStart() {
	s.must(s.server.Spawn(s.nova))
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(time.Millisecond) {
		holder, _ := os.ReadFile(filepath.Join(s.dir, "nova.lock")) // The first start makes it.
		if strings.TrimSpace(string(holder)) == strconv.Itoa(s.server.PID()) {
			break
		} else if time.Now().After(deadline) {
			s.t.Fatal("the server does not lock its directory")
		}
	}
	time.Sleep(time.Duration(math.Pow(1000, rand.Float64()) * float64(time.Millisecond)))
	s.server.Kill()
}

// fate is what a client knows of a stream that it has tried to make.
type fate int

const (
	undecided fate = iota // a request has failed
	kept                  // it has its name as its one record
	deleted
)

// lives keeps the metastore busy: some clients create streams, append a record to each, and delete most of them.
type lives struct {
	s    *served
	stop func()

	mu    sync.Mutex
	fates map[string]fate
}

const livesPrefix = "life/"

func (s *served) beginLives() *lives {
	ctx, cancel := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	l := &lives{s: s, fates: map[string]fate{}, stop: func() { cancel(); clients.Wait() }}
	s.t.Cleanup(l.stop)
	c := s.Client(fleet.NoRetries, s.server)
	for i := range 4 {
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				name := fmt.Sprint(livesPrefix, i, "/", n)
				end := live(ctx, c, name, n%4 == 0)
				l.mu.Lock()
				l.fates[name] = end
				l.mu.Unlock()
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	return l
}

func live(ctx context.Context, c *client.Client, name string, keep bool) fate {
	stream := c.Stream(client.DefaultBasin, name)
	if stream.Create(ctx, s2.StreamConfig{}) != nil {
		return undecided
	}
	switch _, err := stream.Append(ctx, client.Batch{Records: []client.Record{client.Text(name)}}); {
	case err == nil && keep:
		return kept
	case stream.Delete(ctx) == nil:
		return deleted
	}
	return undecided
}

func (l *lives) count(of fate) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.fates {
		if f == of {
			n++
		}
	}
	return n
}

// check requires that each kept stream has its record, and that no deleted one has come back.
func (l *lives) check(c *client.Client) {
	t := l.s.t
	for listed, err := range c.Streams(t.Context(), client.DefaultBasin, livesPrefix) {
		l.s.must(err)
		if l.fates[listed.Name] == deleted && listed.DeletedAt == nil {
			t.Errorf("%s exists, although its deletion was acknowledged", listed.Name)
		}
	}
	for name, f := range l.fates {
		if f != kept {
			continue
		}
		var bodies []string
		for record, err := range c.Stream(client.DefaultBasin, name).Read(t.Context(), client.From(0)) {
			l.s.must(err)
			bodies = append(bodies, string(record.Body))
		}
		if len(bodies) != 1 || bodies[0] != name {
			t.Errorf("%s has the records %q", name, bodies)
		}
	}
}
