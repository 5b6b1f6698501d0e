package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/prod/s2"
)

// runWithMoves grows a cluster from one server to three, and then stops one. No request may fail:
// not the short ones of every kind, and not the sessions and followers that are open meanwhile.
func (l Life) runWithMoves() Report {
	r := l.beginServers(3, calm)
	first, added := r.stars[:1], r.stars[1:]
	for _, n := range added {
		r.stop(n, starRestarted)
	}
	r.balanced.Store(&first)
	u := r.newUser(0)
	defer u.over.CloseIdleConnections()
	topics := u.ledBy(36, first...)
	for _, n := range added {
		n.down.Store(false)
	}
	time.Sleep(29 * time.Second) // The move begins 30 to 33 seconds after the start.
	r.balanced.Store(nil)
	until, over := context.WithCancel(context.Background())
	defer over()
	r.aimUntil(until)
	u.workThrough(topics, (*user).append, func() { time.Sleep(6 * time.Second) })
	leaders := r.leaders(topics)
	for _, n := range r.stars {
		if led := strings.Count(strings.Join(leaders, ""), n.name); led < len(topics)/6 {
			r.s.blame(fmt.Sprintf("server %s leads %d of %d streams", n.name, led, len(topics)))
		}
	}

	stopped := pick(r.rng, r.stars...)
	r.balanced.Store(new(slices.DeleteFunc(slices.Clone(r.stars), func(n *node) bool { return n == stopped })))
	// A slow body of lines cannot outlast its leader; see docs/servers.md.
	batches := func(u *user, t *topic) { pick(u.rng, u.appendBatch, u.appendSession)(t) }
	u.workThrough(topics, batches, func() {
		time.Sleep(500 * time.Millisecond)
		r.stop(stopped, starRestarted)
		time.Sleep(500 * time.Millisecond)
	})
	for i, now := range r.leaders(topics) {
		if was := leaders[i]; now != was && was != stopped.name {
			r.s.blame(fmt.Sprintf("stream %s has moved from %s to %s, though only %s has stopped", topics[i].name, was, now, stopped.name))
		}
	}
	if status := r.status(); len(status.Reasons) > 0 {
		r.s.blame(fmt.Sprintf("no request has failed, and status says %q", status.Reasons))
	}
	stopped.down.Store(false)
	time.Sleep(2 * time.Second)
	return r.end(topics[:12])
}

// workThrough keeps requests open during an event of a few seconds, and then uses every stream.
func (u *user) workThrough(topics []*topic, write func(*user, *topic), event func()) {
	r := u.r
	var lasting group
	until := lasting.start()
	n := min(len(topics)/2, 6)
	for _, t := range topics[:n] {
		v := r.newUser(1 + r.rng.IntN(1<<20))
		lasting.all.Go(func() { v.produceAndFollow(until, t) })
	}
	stop := r.keepBusy(topics[n:2*n], 4, 250*time.Millisecond, write)
	event()
	stop()
	lasting.end()
	for _, t := range topics {
		u.tail(t, nil)
	}
}

// produceAndFollow sends batches in one session, without waiting for their acknowledgements, until a
// context ends. One read must deliver each of them once.
func (u *user) produceAndFollow(until context.Context, t *topic) {
	defer u.over.CloseIdleConnections()
	last := u.read(t, nil, s2.Read{From: s2.FromTail, Start: 1}, s2.JSON)
	if len(last.records) == 0 {
		return // The read is blamed.
	}
	ask := s2.Read{From: s2.FromSeqNum, Start: last.records[0].SeqNum + 1, Count: new(uint64(1000)), Wait: new(2 * time.Second)}
	var bounded sync.WaitGroup
	defer bounded.Wait()
	for range 2 {
		reader := u.as(u.credential)
		bounded.Go(func() { reader.followToABound(t, ask) })
	}
	follower, followed := u.r.newUser(1+u.rng.IntN(1<<20)), make(chan *reading)
	defer follower.over.CloseIdleConnections()
	go func() { followed <- follower.read(t, nil, ask, pick(follower.rng, s2.Session, s2.Events, s2.Lines)) }()

	body, to := io.Pipe()
	x := u.send(request{method: http.MethodPost, path: u.streamPath(t.name) + "/records", header: []string{"Content-Type", s2.Session.ContentType()}, body: body})
	defer x.close()
	sent := make(chan *sentBatch, 1000)
	go func() {
		defer close(sent)
		defer func() { _ = to.Close() }()
		for ; until.Err() == nil; u.pauseForAim(300 * time.Millisecond) {
			var frames []byte
			for range pick(u.rng, 1, 1, 3) {
				b := u.plainBatch(1, 1+u.rng.IntN(pick(u.rng, 200, 200, 200, 6000)))
				frames = append(frames, u.frameOf(b)...)
				sent <- b
			}
			_, _ = to.Write(frames) // The acknowledgements are judged.
		}
	}()
	n, err := 0, x.err
	for b := range sent {
		var message []byte
		var ack s2.AppendAck
		if n++; err == nil {
			message, err = nextMessage(x.body)
		}
		if err == nil {
			ack, err = s2.DecodeAppendAck(message)
			x.judgeAppend(b, ack, err)
		}
	}
	if d := <-followed; err != nil || d.err != nil || len(d.records) != n {
		u.r.s.blame(fmt.Sprintf("%s: a session has sent %d records, and its follower has got %d: %v", x.what, n, len(d.records), errors.Join(err, d.err)))
	}
}

// followToABound adds a bound that the read may reach only after its stream has moved.
func (u *user) followToABound(t *topic, ask s2.Read) {
	if u.oneIn(2) {
		ask.Bytes = new(1 + u.rng.Uint64N(pick[uint64](u.rng, 12_000, 40_000)))
	} else {
		ask.Count = new(1 + u.rng.Uint64N(40))
	}
	u.read(t, nil, ask, pick(u.rng, s2.Session, s2.Events, s2.Lines))
}
