package host

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing/iotest"
	"time"

	"nova/core"
	"nova/prod/s2"
	"nova/prod/star/ingest"
)

const (
	crowdFor = 3 * time.Second
	// A slow link carries linkBytes every linkTick.
	linkBytes, linkTick = 4 << 10, 100 * time.Millisecond
	// A greedy writer's batch, and each of the stream that is replayed, has so many records of such a size.
	bulkRecords, bulkBytes = 16, 4000
)

// crowd is many clients of a few kinds, who need more than the small pools of their stars have. The
// first star leads all streams, and the second forwards.
type crowd struct {
	r       *run
	until   context.Context
	clients sync.WaitGroup
	users   int
	stalls  atomic.Bool // it has readers that take nothing

	ordinary, history, uploads *topic
	chats                      []*topic
}

// crowdKinds start the clients of one kind.
var crowdKinds = []func(*crowd){
	(*crowd).slowReaders, (*crowd).slowWriters, (*crowd).idleSessions, (*crowd).stalledReaders,
	(*crowd).stalledWriters, (*crowd).greedyReaders, (*crowd).greedyWriters, (*crowd).coldReaders,
}

// runWithACrowd judges the service of an ordinary client beside the nth kind of crowd, and others
// that the seed draws. No fault is injected.
func (l Life) runWithACrowd(n uint64) Report {
	l.shape = drawShape(l.Seed)
	s := &l.shape
	s.weather, s.staging = calm, false
	s.tenants = drawTenantLimits(l.Seed)
	s.process, s.socketBuffer = 16<<20, 64<<10
	s.reads, s.answers, s.requests = 512<<10, 0, 0
	if n%2 == 1 { // Then readers lack only the memory for chunks, and fetch all of them.
		s.answers, s.recent = 4<<20, 1
	}
	s.batch = ingest.BatchLimits{Slot: 128 << 10, PerSecond: s.batch.PerSecond}
	l.Dials = func(d *core.Dials) {
		d.PartMax, d.OutputCap, d.SizeTrigger = 1<<20, 1<<20, 256<<10
		d.AgeCap[core.Standard], d.SpreadSlots = 6000, 32
	}
	r := l.begin()
	c := &crowd{r: r}
	topics := c.createStreams()
	until, over := context.WithTimeout(context.Background(), crowdFor)
	defer over()
	c.until = until
	for i, start := range crowdKinds {
		if drawn := uint64(i) == n%uint64(len(crowdKinds)) || r.rng.IntN(5) == 0; drawn && r.net.has(fmt.Sprint("crowd ", i)) {
			start(c)
		}
	}
	c.start(1, func(u *user) {
		u.work(until, linkTick, func() {
			if err := u.probe(c.ordinary, pick(u.rng, r.stars...), servedWithin); err != nil {
				r.s.blame(err.Error())
			}
		})
	})
	if c.clients.Wait(); n%3 == 0 {
		c.outlastSilentUploads()
	}
	c.floodAsATenant()
	return r.end(topics)
}

func (c *crowd) createStreams() (topics []*topic) {
	u, leader := c.r.newUser(0), c.r.stars[0]
	defer u.over.CloseIdleConnections()
	for _, name := range []string{"ordinary", "history", "uploads", "chat0", "chat1", "chat2"} {
		topics = append(topics, &topic{name: name})
		q := request{method: http.MethodPut, path: u.streamPath(name), to: leader}
		if x := call[nothing](u, q, settings{}.json(), nil); x.err != nil {
			c.r.s.blame("nothing is wrong, and a stream is not created: " + x.err.Error())
		}
		u.sendBatch(topics[len(topics)-1], u.plainBatch(1, 1), leader)
	}
	c.ordinary, c.history, c.uploads, c.chats = topics[0], topics[1], topics[2], topics[3:]
	for range 8 {
		for _, chat := range c.chats {
			c.start(1, func(u *user) { u.sendBatch(chat, u.plainBatch(1, 100), leader) })
		}
		u.sendBatch(c.history, u.plainBatch(bulkRecords, bulkBytes), leader)
	}
	c.clients.Wait()
	return topics
}

// start runs n clients, each with connections of its own.
func (c *crowd) start(n int, do func(*user)) {
	for range n {
		c.users++
		u := c.r.newUser(100 + c.users)
		u.over.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: c.r.shape.socketBuffer}
		c.clients.Go(func() {
			defer u.over.CloseIdleConnections()
			do(u)
		})
	}
}

func (c *crowd) replay(u *user) (*exchange, *reading) {
	u.pause(linkTick)
	media := pick(u.rng, s2.Events, s2.Lines, s2.Session)
	d := &reading{ask: s2.Read{From: s2.FromSeqNum}, media: media, began: time.Now()}
	d.mayBeLate = func() bool { return c.r.net.allows(slowReader, true) }
	header := []string{"Accept", media.ContentType(), "S2-Format", "base64"}
	if media == s2.Session {
		header[0] = "Content-Type"
	}
	return u.send(request{method: http.MethodGet, path: u.streamPath(c.history.name) + "/records?seq_num=0", header: header}), d
}

// judgePart gives the model what a reader has received before it left. It takes its time, so records may be late.
func (x *exchange) judgePart(d *reading, received io.Reader) {
	d.stream = x.stream
	d.err = d.receive(io.MultiReader(received, iotest.ErrReader(context.Canceled)))
	d.ended = time.Now()
	x.judge(func(l *ledger, w window) {
		x.record(l, w, d.answer())
		if _, told := errors.AsType[*s2.Error](d.err); told || d.err == nil || errors.Is(d.err, errMalformed) {
			x.fail(fmt.Sprint("it ends before its reader leaves: ", d.err))
		}
	})
}

// slowReaders must each get half of what their links take, or a quarter beside stalled readers. Those may keep most of
// the small pool for budget.Patience, which is longer than a crowd lasts.
func (c *crowd) slowReaders() {
	c.start(24, func(u *user) {
		x, d := c.replay(u)
		defer x.close()
		var received bytes.Buffer
		var busy time.Duration
		for ; x.err == nil && c.until.Err() == nil; busy += linkTick {
			_, x.err = io.CopyN(&received, x.body, 2*linkBytes)
			time.Sleep(linkTick)
		}
		least := crowdFor / 2
		if c.stalls.Load() {
			least /= 2
		}
		if x.err != nil || busy < least {
			c.r.s.blame(fmt.Sprintf("%s: a slow reader got records for %v of %v (%v)", x.what, busy, crowdFor, x.err))
		}
		x.judgePart(d, &received)
	})
}

// stalledReaders must not keep another reader from the same large chunks.
func (c *crowd) stalledReaders() {
	c.stalls.Store(true)
	c.start(1, func(u *user) {
		time.Sleep(crowdFor / 4)
		u.read(c.history, nil, s2.Read{From: s2.FromSeqNum, Start: bulkRecords, Count: new(uint64(1))}, s2.JSON) // It is judged by promptly.
	})
	c.start(12, func(u *user) {
		x, d := c.replay(u)
		defer x.close()
		x.judgeRefusal()
		<-c.until.Done()
		if x.err == nil { // It reads on, beyond what the connection has held.
			x.judgePart(d, io.LimitReader(x.body, 4*bulkRecords*bulkBytes))
		}
	})
}

func (c *crowd) greedyReaders() {
	c.start(8, func(u *user) {
		u.work(c.until, 5*linkTick, func() { u.read(c.history, nil, s2.Read{From: s2.FromSeqNum}, s2.Protobuf) })
	})
}

// coldReaders all come at once for streams that share their slots.
func (c *crowd) coldReaders() {
	c.start(40, func(u *user) {
		time.Sleep(crowdFor / 3)
		u.read(pick(u.rng, c.chats...), nil, s2.Read{From: s2.FromSeqNum}, s2.JSON)
	})
}

// link is a body on a slow link. If stalls is set, its second half does not come before that ends.
type link struct {
	rest   *bytes.Reader
	stalls context.Context
}

func (l *link) Read(p []byte) (int, error) {
	if l.stalls != nil && int64(l.rest.Len()) < l.rest.Size()/2 {
		<-l.stalls.Done()
	} else {
		time.Sleep(linkTick)
	}
	return l.rest.Read(p[:min(len(p), linkBytes)])
}

func (c *crowd) upload(u *user, stalls context.Context) {
	b := u.plainBatch(bulkRecords+2, bulkBytes)
	var ack s2.AppendAck
	x := call(u, request{
		method: http.MethodPost, path: u.streamPath(c.uploads.name) + "/records",
		header: []string{"Content-Type", s2.Protobuf.ContentType()}, body: &link{bytes.NewReader(b.EncodeProto()), stalls},
	}, "", &ack)
	x.judgeAppend(b, ack, x.err)
}

// slowWriters must not wait for each other: the bytes that they send fit into the pools.
func (c *crowd) slowWriters() {
	c.start(1, func(u *user) { // A fast one does not wait for them either.
		time.Sleep(3 * linkTick)
		b, q := u.plainBatch(bulkRecords+2, bulkBytes), u.appendTo(c.uploads, "Content-Type", s2.Protobuf.ContentType())
		var ack s2.AppendAck
		x := call(u, q, string(b.EncodeProto()), &ack)
		x.judgeAppend(b, ack, x.err)
		u.require(time.Since(x.began) < 2*servedWithin, "beside slow uploads a fast one took %v", time.Since(x.began))
	})
	c.start(14, func(u *user) {
		if c.upload(u, nil); c.until.Err() != nil {
			c.r.s.blame(fmt.Sprintf("an upload that needs two seconds on its link took more than %v", crowdFor))
		}
	})
}

func (c *crowd) stalledWriters() { c.start(8, func(u *user) { c.upload(u, c.until) }) }

func (c *crowd) greedyWriters() {
	c.start(24, func(u *user) {
		time.Sleep(crowdFor / 6)
		u.sendBatch(c.uploads, u.plainBatch(bulkRecords, bulkBytes), nil)
	})
}

// idleSessions are more than a star takes. Each must be accepted or refused within a second.
func (c *crowd) idleSessions() {
	c.start(80, func(u *user) {
		began := time.Now()
		body, to := io.Pipe()
		context.AfterFunc(c.until, func() { _ = to.Close() })
		header := []string{"Content-Type", s2.Session.ContentType()}
		x := u.send(request{method: http.MethodPost, path: u.streamPath(c.uploads.name) + "/records", header: header, body: body})
		defer x.close()
		if took := time.Since(began); took > time.Second {
			c.r.s.blame(fmt.Sprintf("%s: a session waited %v for its answer", x.what, took))
		}
		if x.judgeRefusal(); x.err == nil {
			_, _ = io.Copy(io.Discard, x.body) // It ends with the crowd.
		}
	})
}

// judgeRefusal requires that a request is served, or refused with 429 and Retry-After.
func (x *exchange) judgeRefusal() {
	if x.err != nil && (!s2.HasCode(x.err, s2.CodeRateLimited) || x.header.Get("Retry-After") == "") {
		x.user.r.s.blame(fmt.Sprintf("%s: it is neither served nor told when to try again: %v", x.what, x.err))
	}
}
