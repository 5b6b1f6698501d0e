package host

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"nova/core"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// A hundred streams a second are created by a follower and by an append that come together.
func TestStreamsThatAreCreatedOnUseShareRequests(t *testing.T) {
	tier.Computing(t)
	const streams, apart, jobs = 100, 10 * time.Millisecond, "many-jobs"
	bubble(t, 1, func(l Life) Report {
		l.Dials = func(d *core.Dials) { d.AbsorbEvery, d.StreamsPerTxn = 1000, core.SpecDials().StreamsPerTxn }
		ctx, r := context.Background(), l.begin()
		r.stop(r.stars[1], starRestarted) // Each server that creates streams has its own flushes.
		c, over := r.client(r.stars[0])
		defer over.CloseIdleConnections()
		if err := c.CreateBasin(ctx, jobs, s2.BasinConfig{CreateStreamOnAppend: true, CreateStreamOnRead: true}); err != nil {
			t.Error(err)
		}
		must(c.Stream(jobs, "first").Append(ctx, batch("first")))
		requests := func(load func()) (n int) {
			r.s.locked(func() { n = -r.s.Asked })
			load()
			r.s.locked(func() { n += r.s.Asked })
			return n
		}
		r.auditing.end()
		busy := requests(func() {
			var users sync.WaitGroup
			for i := range streams {
				name := fmt.Sprint("job", i)
				users.Go(func() { must(c.Stream(jobs, name).Append(ctx, batch(name))) })
				users.Go(func() { expectFirstRecord(t, c.Stream(jobs, name), name) })
				time.Sleep(apart)
			}
			users.Wait()
		})
		t.Logf("%d requests to the metastore for %d streams", busy, streams)
		if busy > 9*streams/2 { // It is 3.5 to 3.9, with the polls of all stars.
			t.Error("that is too many")
		}
		r.serving.end()
		r.outside.end()
		r.net.landing.Wait()
		return Report{Breach: r.s.breach}
	})
}

func expectFirstRecord(t *testing.T, s *client.Stream, want string) {
	for record, err := range s.Read(context.Background(), client.From(0), client.Follow()) {
		if err != nil || string(record.Body) != want {
			t.Errorf("the follower gets %q, %v, want %q", record.Body, err, want)
		}
		return
	}
	t.Errorf("the follower does not get %q", want)
}

// Clients of one stream come to a server all at once, as after its restart, and another server leads the stream.
func TestFirstRequestsForAStreamDoNotQueueUp(t *testing.T) {
	tier.Computing(t)
	const clients, within = 200, 300 * time.Millisecond
	bubble(t, 1, func(l Life) Report {
		l.shape.hurried, l.shape.unprobed = true, true
		r := l.begin()
		u := r.newUser(0)
		defer u.over.CloseIdleConnections()
		topics := u.ledBy(1, r.stars[0])
		other := r.stars[1]
		if r.leaders(topics)[0] == other.name {
			other = r.stars[0]
		}
		began := time.Now()
		var all sync.WaitGroup
		for range clients {
			v := u.as(u.credential)
			all.Go(func() { v.sendBatch(topics[0], v.plainBatch(1, 1), other) })
		}
		if all.Wait(); time.Since(began) > within {
			t.Errorf("%d first appends take %v", clients, time.Since(began))
		}
		return r.end(topics)
	})
}
