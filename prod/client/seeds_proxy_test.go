package client_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/memfs"
	"nova/internal/testkit/memstores"
	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
)

// Writers, followers and a worker stand behind a proxy of drawn habits, through trims, crashes,
// restores and the proxy's own answers. The stream holds exactly what was sent, nobody stalls, and the readers get all
// of it. A writer may give up only after a lost answer, if it has had a rival or may not read. Only a restored copy ends
// a follower.
func TestSeedsBehindAProxy(t *testing.T) {
	tier.Computing(t)
	coverage := steptest.Cover(t, rivalsAtTheLimit, appenderAtTheLimit)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newProxySeed(c)
		s.coverage = coverage
		defer s.end()
		c.Steps = 6
		c.WaitingStep("append", 1, s.append)
		c.WaitingStep("crash", 1, s.crash)
		c.WaitingStep("equal lines", 1, s.equalLines)
		c.WaitingStep("interfere and crash", 1, func() {
			c.OneOf("by", map[string]func(){"a trim": s.trim, "a rival": s.outliveRival})
			s.crash()
		})
		c.WaitingStep("compete", 1, s.compete)
		c.WaitingStep("follow", 1, s.addFollower)
		c.WaitingStep("lose the route", 1, s.loseRoute)
		c.WaitingStep("replace an acknowledgement", 2, s.replaceAck)
		c.WaitingStep("redirect to clean paths", 1, s.cleanPaths)
		c.WaitingStep("restore", 1, s.restore)
		c.WaitingStep("pause", 1, s.pause)
		c.WaitingStep("send until the time limit", 1, s.sendUntilTimeLimit)
		c.OneOf("at first", map[string]func(){"append": s.append, "compete": s.compete, "a long pipe": s.sendUntilTimeLimit})
		c.Run(func() {})
		s.judge()
		if c.Below("restore a copy", 3) == 2 {
			s.restoreCopy()
		}
	}))
}

type proxySeed struct {
	processes
	store   memoryStore
	proxy   *proxy
	ctx     context.Context // of the clients
	stop    func()
	direct  *client.Stream
	pipe    *modelWriter
	writers []*modelWriter
	streams int    // of equal lines
	token   string // of the writers; "": they may do everything

	coverage *steptest.Coverage

	readers   sync.WaitGroup
	followers []*follower
	worker    modelReader // The case's mutex guards it.

	large    int           // bytes that the case may still send in large records
	patience time.Duration // of the clients; it outlasts each crash
}

type modelWriter struct {
	*client.Writer
	through *client.Client
	prefix  string // of its records
	sent    []string
	// If both hold, it may end with ErrUndecided.
	hasRival, mayLoseAnswer bool
}

type modelReader struct {
	got []string
	err error // why it has ended
}

func (m *modelReader) take(records ...s2.SequencedRecord) {
	for _, r := range records {
		if _, isCommand := r.Command(); !isCommand && r.SeqNum > 0 { // Record 0 is there to be trimmed.
			m.got = append(m.got, string(r.Body))
		}
	}
}

func drawHabits(c *steptest.Case) habits {
	oneIn := func(n int, label string) bool { return c.Below(label, n) == n-1 }
	if oneIn(4, "only a time limit") { // Other habits mostly keep sessions from reaching it.
		declares := oneIn(3, "declares")
		return habits{namesClient: !declares, declares: declares, fullDuplex: declares, timeLimit: steptest.Pick(c, "time limit", time.Minute, 30*time.Second)}
	}
	return habits{
		holds:       steptest.Pick(c, "holds", holdsNothing, holdsNothing, holdsRequest, holdsResponse, holdsAcks, holdsHeader),
		namesItself: oneIn(5, "names itself"), namesClient: oneIn(4, "names the client"), fullDuplex: oneIn(4, "full duplex"),
		declares: oneIn(3, "declares"), secondHop: oneIn(2, "second hop"), cutsIdle: oneIn(3, "cuts"), endsPolitely: oneIn(2, "politely"),
		timeLimit: steptest.Pick(c, "time limit", time.Minute, 0, 30*time.Second, 12*time.Second),
	}
}

func newProxySeed(c *steptest.Case) *proxySeed {
	h := drawHabits(c)
	s := &proxySeed{store: newMemoryStore(c, 1), large: steptest.Pick(c, "large bytes", 0, 200_000, 0, 600_000)}
	if h.declares && h.drops() {
		s.large = 12 << 20
	}
	s.Case, s.kills, s.start = c, map[string]func(){}, s.startServer
	s.patience = steptest.Pick(c, "patience", math.MaxInt64, 40*time.Second)
	s.startAll()
	s.proxy = startProxy(c.Context(), h, s.dial)
	s.ctx, s.stop = context.WithCancel(c.Context())
	s.direct = s.connect(&http.Transport{DialContext: s.dial, DisableKeepAlives: true}).Stream(basin, "s")
	s.must(s.direct.Create(s.ctx, s2.StreamConfig{}))
	s.appendDirectly("to be trimmed")
	s.token = steptest.Pick(c, "token", "", appenderToken)
	s.pipe = s.newWriter(s.connect(s.proxy.transport(), client.Token(s.token)))
	s.addFollower()
	if s.large == 0 { // Then another costs little.
		s.addFollower()
	}
	s.readers.Go(s.work)
	return s
}

func (s *proxySeed) startServer(name string) {
	ctx, kill := context.WithCancel(s.Context())
	listener := memstores.NewListener(nil)
	go memstores.Serve(ctx, listener, api.New(api.Config{Service: s.store, Log: s.Logger()}))
	s.listeners.Store(name+":80", listener)
	s.kills[name] = func() { kill(); synctest.Wait() }
	s.Trace("start " + name)
}

func (s *proxySeed) end() {
	s.stop()
	s.readers.Wait()
	s.kill(serverNames...)
}

func (s *proxySeed) connect(over http.RoundTripper, options ...client.Option) *client.Client {
	options = append(options, client.Over(over), client.Patience(s.patience), client.OnWait(func(error, time.Duration) {}))
	c, err := client.New(strings.Join(serverNames, ","), options...)
	s.must(err)
	return c
}

func (s *proxySeed) work() {
	disk := memfs.New(1 << 20).Start(func(memfs.Call, string) error { return nil })
	err := s.connect(s.proxy.transport()).WorkOn(s.ctx, disk, client.Worker{
		Basin: basin, Prefix: "s", Positions: "/nova-positions", Follow: true, Report: func(client.Notice) {},
		Handle: func(_ s2.StreamTail, records []s2.SequencedRecord) error {
			s.Locked(func() { s.worker.take(records...) })
			return nil
		},
	})
	s.Locked(func() { s.worker.err = err })
}

func (s *proxySeed) newWriter(through *client.Client) *modelWriter {
	w := &modelWriter{Writer: through.Stream(basin, "s").Writer(s.ctx), through: through, prefix: fmt.Sprint("writer ", len(s.writers), ",")}
	w.mayLoseAnswer = s.proxy.cutsIdle || s.proxy.cutsBusySessions() || (s.proxy.declares && s.proxy.drops())
	s.writers = append(s.writers, w)
	return w
}

// add gives each writer some records. Each is filled with one letter, so that parts of two can form a valid batch.
func (s *proxySeed) add(writers ...*modelWriter) {
	size := steptest.Pick(s.Case, "bytes", 600_000, 10, 70_000)
	if size > s.large {
		size = 100
	}
	for range steptest.Pick(s.Case, "records", 1, 3) {
		for _, w := range writers {
			w.add(size)
			s.large -= size
		}
	}
}

func (w *modelWriter) add(size int) {
	body := fmt.Sprint(w.prefix, len(w.sent), strings.Repeat(string(rune('a'+len(w.sent)%26)), size))
	w.sent = append(w.sent, body)
	_ = w.Add(client.Text(body)) // Flush has the error.
}

func (s *proxySeed) flush(w *modelWriter) {
	flushed := make(chan error, 1)
	go func() { flushed <- w.Flush() }()
	select {
	case <-time.After(50 * time.Second):
		s.Fatalf("a writer must not stall: %s has %+v of %d records", w.prefix, w.Progress(), len(w.sent))
	case err := <-flushed:
		mayBeUndecided := errors.Is(err, client.ErrUndecided) && w.mayLoseAnswer
		excused := mayBeUndecided && (s.token == appenderToken || w.hasRival)
		if err != nil && !excused {
			s.judgeStored() // A changed record is the worse violation.
			s.Fatalf("a writer must go on: %s %v", w.prefix, err)
		}
		if err != nil && w == s.pipe {
			s.pipe = s.newWriter(w.through)
			s.pipe.hasRival = true // Its predecessor's batches may still arrive.
		}
	}
}

func (s *proxySeed) append() { s.add(s.pipe); s.flush(s.pipe) }

func (s *proxySeed) appendDirectly(body string) {
	s.must(errorOf(s.direct.Append(s.ctx, client.Batch{Records: []client.Record{client.Text(body)}})))
}

func (s *proxySeed) pause() { time.Sleep(steptest.Pick(s.Case, "for", 2*time.Second, 25*time.Second)) }

func (s *proxySeed) compete() {
	rival := s.newWriter(s.connect(s.proxy.transport(), client.Token(s.token)))
	rival.hasRival, s.pipe.hasRival = true, true
	for range 2 { // Turns in quick succession make both give up their conditions.
		for _, w := range []*modelWriter{rival, s.pipe} {
			w.add(1)
			s.flush(w)
		}
	}
	s.add(s.pipe, rival)
	s.flush(rival)
	s.flush(s.pipe)
}

// outliveRival lets the pipe see that it is alone again.
func (s *proxySeed) outliveRival() {
	s.compete()
	for range 2 {
		s.pipe.add(1)
		s.flush(s.pipe)
	}
	s.pause()
	s.pipe.hasRival = false
}

// equalLines has a writer and another producer append the same line to a stream of their own. Between the lines the
// stream is trimmed, and servers crash before or after they have stored one.
func (s *proxySeed) equalLines() {
	s.streams++
	name, line := fmt.Sprint("equal", s.streams), client.Text("ok")
	other := s.connect(&http.Transport{DialContext: s.dial, DisableKeepAlives: true}).Stream(basin, name)
	s.must(other.Create(s.ctx, s2.StreamConfig{}))
	w := s.connect(s.proxy.transport()).Stream(basin, name).Writer(s.ctx)
	s.must(errors.Join(w.Add(line), w.Flush()))
	ofOthers := uint64(0)
	for range 1 + s.Below("lines", 4) {
		time.Sleep(2 * time.Second)
		for _, by := range strings.Fields(steptest.Pick(s.Case, "others", "line", "trim", "", "trim line", "line trim")) {
			record := map[string]client.Record{"line": line, "trim": {Record: s2.Command{Name: s2.Trim, First: 1}.Record()}}[by]
			s.must(errorOf(other.Append(s.ctx, client.Batch{Records: []client.Record{record}})))
			ofOthers++
		}
		_ = w.Add(line) // Close has the error.
		if after := steptest.Pick(s.Case, "a crash after", 0, 10*time.Millisecond, -1); after >= 0 {
			s.pipe.mayLoseAnswer = true
			time.Sleep(after)
			s.kill(serverNames...)
			s.startAll()
		}
		_ = w.Flush()
	}
	if err := w.Close(); !errors.Is(err, client.ErrUndecided) || ofOthers == 0 {
		s.must(err)
	}
	tail, err := other.Tail(s.ctx)
	if p, n := w.Progress(), tail.SeqNum-ofOthers; err != nil || n < p.Records || n > p.Records+p.Undecided {
		s.Fatalf("each acknowledged line must be stored, also among equal ones: %d are for %+v (%v)", n, p, err)
	}
}

func (s *proxySeed) trim() {
	s.pause()
	s.must(s.direct.Trim(s.ctx, 1))
	s.append()
}

// crash kills servers while records are on their way. The proxy then answers 502.
func (s *proxySeed) crash() {
	s.pipe.mayLoseAnswer = true
	s.add(s.pipe)
	time.Sleep(steptest.Pick(s.Case, "after", 0, time.Millisecond, 30*time.Millisecond))
	s.kill(steptest.Pick(s.Case, "servers", serverNames, serverNames[:1], serverNames[1:])...)
	s.pipe.add(1)
	s.pause()
	s.proxy.own.Store(nil)
	s.startAll()
	s.flush(s.pipe)
	time.Sleep(time.Second) // Every client is back before the next outage.
}

func (s *proxySeed) loseRoute() {
	s.pause() // By then every client has heard from a star.
	s.proxy.own.Store(s.drawAnswer())
	s.crash()
}

// restore begins a generation that has all records. Idle clients meet the outage too.
func (s *proxySeed) restore() {
	s.pipe.mayLoseAnswer = true
	s.kill(serverNames...)
	s.store.generation++
	s.pause()
	s.startAll()
	s.pause()
}

// judgeStored compares every stored byte with what was sent, and returns the records and their number by writer.
func (s *proxySeed) judgeStored() (records []string, counts []int) {
	var stored modelReader
	stored.take(s.store.records()...)
	counts = make([]int, len(s.writers))
	for _, body := range stored.got {
		i := slices.IndexFunc(s.writers, func(w *modelWriter) bool { return strings.HasPrefix(body, w.prefix) })
		if i < 0 || slices.Index(s.writers[i].sent, body) != counts[i] {
			s.Fatalf("a stored record must be the next that its writer has sent: %.20q, which ends in %q", body, body[max(0, len(body)-5):])
		}
		counts[i]++
	}
	return stored.got, counts
}

func (s *proxySeed) judge() {
	time.Sleep(45 * time.Second)
	stored, counts := s.judgeStored()
	for i, w := range s.writers {
		if p, n := w.Progress(), uint64(counts[i]); n < p.Records || n > p.Records+p.Undecided {
			s.Fatalf("a writer must know what is stored: %s has %+v, and %d are", w.prefix, p, n)
		}
	}
	s.judgeFollowers(s.store.records(), nil)
	s.judgeSessions()
	s.Locked(func() {
		if s.worker.err != nil || !slices.Equal(s.worker.got, stored) {
			s.Fatalf("a worker must go on, and get each record once: it has %d for %d, and has ended: %v", len(s.worker.got), len(stored), s.worker.err)
		}
	})
}

// judgeSessions requires that a client uses sessions where they pass, and soon stops trying them where they stall.
func (s *proxySeed) judgeSessions() {
	h, stream := s.proxy.habits, s.pipe.through.Stream(basin, "last")
	s.must(stream.Create(s.ctx, s2.StreamConfig{}))
	sessions, singles, w := s.proxy.sessions.Load(), s.proxy.singles.Load(), stream.Writer(s.ctx)
	var took time.Duration
	for range 8 {
		began := time.Now()
		s.must(errors.Join(w.Add(client.Text("x")), w.Flush()))
		took += time.Since(began)
	}
	s.must(w.Close())
	sessions, singles = s.proxy.sessions.Load()-sessions, s.proxy.singles.Load()-singles
	isKnownProxy, passes := h.namesItself && !h.declares, h.holds == holdsNothing && !h.drops()
	switch {
	case isKnownProxy && s.proxy.sessions.Load() > 0, sessions > 3, took > 17*time.Second:
		s.Fatalf("sessions must be avoided where they may not pass: 8 records take %d sessions and %v", sessions, took)
	case !isKnownProxy && passes && singles > 0 && !s.writers[0].mayLoseAnswer:
		s.Fatalf("sessions must be used where they pass: 8 records take %d single requests", singles)
	}
}
