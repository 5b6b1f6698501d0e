package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"
	"time"

	"nova/internal/child"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/history"
)

var histories = flag.Int("histories", 2, "how many histories of clients are judged whose stars are killed and stopped")

// mortal is a star at an address. When it is killed, another takes its place.
type mortal struct {
	t       *testing.T
	name    string
	address string
	on      []string // flags that name the stores
	lives   int
	process *child.Process
}

// newMortal finds an address for a star. The flags on name its stores.
func newMortal(t *testing.T, name string, on []string) *mortal {
	return &mortal{t: t, name: name, address: freeAddress(t), on: on}
}

// live starts a star. Nobody waits for the lease of the last one, since it has another name.
func (m *mortal) live() {
	m.lives++
	star := append([]string{"star", "--star", fmt.Sprint(m.name, m.lives), "--listen", m.address}, m.on...)
	started, err := child.Start(command(m.t, star...))
	if err != nil {
		m.t.Error(err)
		return
	}
	m.process = started
}

func (m *mortal) die() { m.process.Kill() }

// stop has the star do nothing for a while.
func (m *mortal) stop(d time.Duration) {
	_ = m.process.Signal(syscall.SIGSTOP)
	time.Sleep(d)
	_ = m.process.Signal(syscall.SIGCONT)
}

// Clients use streams through two stars that are processes of their own, while these are killed, and
// stopped for longer than their leases last. The stores are those of nova dev.
//
// Spec W7.
func TestStarsThatAreKilledAndStopped(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	_, on := devOf(t)
	stars := []*mortal{newMortal(t, "left", on), newMortal(t, "right", on)}
	for _, m := range stars {
		m.live()
		defer m.die()
	}
	const abreast = 5
	for done := 0; done < *histories; done += abreast {
		useStreams(t, stars, done, min(abreast, *histories-done))
	}
}

// useStreams has clients use some streams for a while, and judges what they were told.
func useStreams(t *testing.T, stars []*mortal, first, streams int) {
	ctx := t.Context()
	c, err := client.New(stars[0].address+","+stars[1].address, client.Patience(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	until := time.Now().Add(15 * time.Second)
	all := make([]history.History, streams)
	var users sync.WaitGroup
	for i := range all {
		name := fmt.Sprint("stream ", first+i)
		for try := 0; try < 1000; try++ { // The first star is not up yet.
			if err = c.Stream(client.DefaultBasin, name).Create(ctx, s2.StreamConfig{}); err == nil {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
		for k := range 4 {
			random := rand.New(rand.NewPCG(uint64(first+i), uint64(k)))
			own, err := client.New(stars[k%2].address + "," + stars[1-k%2].address)
			if err != nil {
				t.Fatal(err)
			}
			u := all[i].Client(fmt.Sprint("client ", k), own.Stream(client.DefaultBasin, name), random)
			users.Go(func() {
				for time.Now().Before(until) {
					u.Act(ctx)
					time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
				}
			})
		}
	}
	besetUntil(stars, until)
	users.Wait()
	for i := range all {
		err := all[i].Judge(ctx, c.Stream(client.DefaultBasin, fmt.Sprint("stream ", first+i)))
		t.Logf("history %d: %d operations", first+i, all[i].Operations())
		if err != nil {
			t.Errorf("history %d: %v", first+i, err)
		}
	}
}

// besetUntil kills and stops stars until a time.
func besetUntil(stars []*mortal, until time.Time) {
	for time.Now().Before(until) {
		time.Sleep(time.Duration(500+rand.IntN(1500)) * time.Millisecond)
		if m := stars[rand.IntN(len(stars))]; rand.IntN(2) == 0 {
			m.die()
			m.live()
		} else {
			m.stop(time.Duration(1000+rand.IntN(4000)) * time.Millisecond)
		}
	}
}
