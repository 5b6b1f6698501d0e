package host

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"nova/core/format"
	"nova/core/law"
	"nova/prod/client"
	format0 "nova/prod/format0/client"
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

// callOld sends a request of the first release, and decodes the lines of its answer.
func callOld[T any](u *user, method, path, body string) (lines []T, ok bool) {
	x := u.send(request{method: method, path: path, old: true, text: body, body: strings.NewReader(body)})
	defer x.close()
	var text []byte
	if x.err == nil {
		text, x.err = io.ReadAll(x.body)
	}
	for line := range strings.Lines(string(text)) {
		if lines = append(lines, *new(T)); x.err == nil {
			x.err = json.Unmarshal([]byte(line), &lines[len(lines)-1])
		}
	}
	u.require(x.err == nil || x.excused(failedRequest, func(i *injection) bool { return i.delaysStars() || i == x.left }), "%s: %v", x.what, x.err)
	return lines, x.err == nil
}

// useOldRoutes takes a stream through its life by the routes of the first release, which know no keys.
func (u *user) useOldRoutes([]*topic) {
	const of = "?bucket=default&name=old"
	if u.r.shape.encrypted {
		return
	}
	age := pick(u.rng, 0, 3_600_001)
	made, ok := callOld[format0.Stream](u, http.MethodPost, "/streams", fmt.Sprintf(`{"bucket":"default","name":"old","max_age_ms":%d}`, age))
	if !ok {
		return
	}
	id := made[0].ID
	u.r.s.locked(func() {
		l := u.r.told
		ok = l.hadStream(basin, "old", l.end(window{}), func(d format.Stream) bool { return int(d.MaxAge) == (age+999)/1000*1000 })
	})
	u.require(ok, "an old client's stream does not keep its records for %d ms", age)
	var bodies []string
	for range 4 {
		b := u.plainBatch(1, 10)
		bodies = append(bodies, string(b.Records[0].Body))
		acks, ok := callOld[format0.Appended](u, http.MethodPost, "/records"+of, string(b.Records[0].Body))
		if !ok {
			return
		}
		u.r.acknowledgedAt(b, id, acks[0].First)
	}
	first := 1 + u.rng.Uint64N(2)
	readAll := func() { u.read(&topic{name: "old"}, nil, s2.Read{From: s2.FromSeqNum}, s2.JSON) }
	readAll() // The leader now has the rows and the records in memory, and must still hide what is trimmed.
	u.r.s.locked(func() { u.r.told.asks(law.Ask{Stream: id, Trim: first}) })
	if _, ok := callOld[nothing](u, http.MethodPost, fmt.Sprint("/trim", of, "&before=", first), ""); !ok {
		return
	}
	readAll()
	records, ok := callOld[format0.Record](u, http.MethodGet, fmt.Sprint("/records", of, "&limit=2&from=", first), "")
	same := func(r format0.Record, body string) bool {
		return string(r.Data) == body && int(r.Seq) == slices.Index(bodies, body)
	}
	u.require(!ok || slices.EqualFunc(records, bodies[first:first+2], same), "an old client reads %v from %d", records, first)
	began := time.Now()
	list, ok := callOld[format0.Stream](u, http.MethodGet, "/streams?bucket=default", "")
	u.require(!ok || slices.ContainsFunc(list, func(s format0.Stream) bool {
		exact := s.First == first && s.End == 4
		return s.ID == id && (exact || s.End <= 4 && u.r.net.excuses(oldEnd, since(began), (*injection).movesStreams))
	}), "an old client lists %v", list)
	u.r.s.locked(func() { u.r.told.asks(law.Ask{Stream: id, Delete: true}) })
	_, ok = callOld[nothing](u, http.MethodDelete, "/streams"+of, "")
	u.require(!ok || u.r.streamOf(&topic{name: "old"}) != id, "an old client's stream outlives its deletion")
}

// useGoClient writes and follows a stream through prod/client, which repeats and resumes requests.
func (u *user) useGoClient([]*topic) {
	const records = 20
	t := &topic{name: "go"}
	if !u.createTopic(t, settings{}) {
		return
	}
	c, err := client.New(pick(u.rng, "a,b", "b,a"), client.Over(u.over), client.Token(u.token), client.EncryptionKey(usersKey), client.Patience(patience))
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
		sent = append(sent, u.plainBatch(1, 50))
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
		b := u.plainBatch(1, 50)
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
