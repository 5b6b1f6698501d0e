package host

import (
	"context"
	"fmt"
	"sync"
	"time"

	"nova/prod/client"
	"nova/prod/s2"
)

// acknowledgedAt takes an acknowledgement that tells only a batch's sequence number.
func (r *run) acknowledgedAt(b *sentBatch, stream, first uint64) {
	r.s.locked(func() {
		r.told.acknowledges(b, stream)
		a := answer{window: r.told.end(b.sent), what: fmt.Sprint("the acknowledgement of batch ", b.id), reaches: first + 1}
		a.judge = func(ref *reference, _ answer) error {
			if ref.sources[first] != b {
				return fmt.Errorf("batch %d is at %d", ref.sources[first].id, first)
			}
			return nil
		}
		r.told.stream(stream).answers = append(r.told.stream(stream).answers, a)
	})
}

// useGoClient writes and follows a stream through prod/client, which repeats and resumes requests.
func (u *user) useGoClient([]*topic) {
	const records = 20
	t := &topic{name: "go"}
	if !u.createTopic(t, settings{}) {
		return
	}
	options := []client.Option{client.Over(u.over), client.Token(u.token), client.EncryptionKey(usersKey), client.Patience(patience)}
	if u.r.shape.servers == 1 { // It may be restarting, and a new client that reaches no server fails at once.
		options = append(options, client.OnWait(func(error, time.Duration) {}))
	}
	c, err := client.New(pick(u.rng, "a,b", "b,a"), options...)
	if err != nil {
		panic(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	stream, id := c.Stream(basin, t.name), u.r.streamOf(t)
	if !u.r.shape.encrypted {
		stream = stream.WithoutKey()
	}
	var follower sync.WaitGroup
	follower.Go(func() { u.r.followByClient(ctx, stream, id, records) })
	w, sent, began := stream.Writer(ctx), []*sentBatch{}, time.Now()
	for ; len(sent) < records && err == nil; u.pause(150 * time.Millisecond) {
		sent = append(sent, u.clientsBatch())
		err = w.Add(sent[len(sent)-1].Records[0])
	}
	err = w.Close()
	done := w.Progress()
	excused := err != nil && u.r.net.mayFailCommand(u.name, began, err, (*injection).hindersStars)
	u.require(err == nil && done.Records == records || excused, "a writer ends with %+v: %v", done, err)
	for i, b := range sent {
		if n := uint64(i); n < done.Records {
			u.r.acknowledgedAt(b, id, n)
		} else if n >= done.Records+done.Undecided {
			u.r.s.locked(func() { b.fate, b.told = refused, err })
		}
	}
	for next := done.Records; err == nil && next < records+8; next++ {
		b := u.clientsBatch()
		if _, err = stream.Append(ctx, client.Batch{Records: b.Records, Match: pick(u.rng, nil, &next)}); err == nil {
			u.r.acknowledgedAt(b, id, next)
		}
		u.require(err == nil || u.r.net.mayFailCommand(u.name, began, err, (*injection).delaysStars), "an append fails: %v", err)
	}
	if err != nil {
		cancel()
	}
	follower.Wait()
}

func (u *user) clientsBatch() *sentBatch {
	b := u.plainBatch(1, 50)
	u.r.s.locked(func() { b.ofClient = true })
	return b
}

func (r *run) followByClient(ctx context.Context, stream *client.Stream, id, count uint64) {
	d := &reading{ask: s2.Read{From: s2.FromSeqNum, Count: &count, Wait: new(time.Hour)}, media: s2.Session, began: time.Now()}
	var w window
	r.s.locked(func() { w = r.told.begin() })
	for records, err := range stream.ReadBatches(ctx, client.Count(count), client.Follow()) {
		d.take(s2.ReadBatch{Records: records})
		d.err = err
	}
	d.ended = time.Now()
	d.mayBeLate = func() bool { return r.net.excuses(lateRecords, span{d.began, d.ended}, (*injection).delaysStars) }
	r.s.locked(func() {
		a := d.answer()
		a.window = r.told.end(w)
		r.told.stream(id).answers = append(r.told.stream(id).answers, a)
	})
}
