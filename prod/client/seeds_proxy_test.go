package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// Writers, a follower and a worker with endless patience stand behind a proxy of drawn habits, through trims, crashes,
// restores and the proxy's own answers. The stream holds exactly what was sent, nobody stalls, and both readers get all
// of it. Only a writer that has had a rival may give up, and only a restored copy ends the follower.
func TestSeedsBehindAProxy(t *testing.T) {
	tier.Computing(t)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newProxySeed(c)
		defer s.end()
		steps := map[string]func(){
			"append": s.append, "compete": s.compete, "crash": s.crash, "lose the route": s.loseRoute, "pause": s.pause,
			"interfere and crash": func() { steptest.Pick(c, "by", s.trim, s.outliveRival)(); s.crash() },
			"restore":             func() { s.restore(s.stopAndCopy()) }, "trim": s.trim, "equal lines": s.equalLines,
		}
		s.append()
		for range 1 + c.Below("steps", 5) {
			steps[steptest.Pick(c, "step", slices.Sorted(maps.Keys(steps))...)]()
		}
		s.judge()
		if c.Below("restore a copy", 3) == 2 {
			s.restoreCopy()
		}
	}))
}

type proxySeed struct {
	*cluster
	proxy   *proxy
	ctx     context.Context // of the clients
	stop    func()
	direct  *client.Stream
	pipe    *modelWriter
	writers []*modelWriter

	readers          sync.WaitGroup
	follower, worker modelReader // The case's mutex guards them.
}

type modelWriter struct {
	*client.Writer
	through *client.Client
	prefix  string // of its records
	sent    []string
	// If both hold, it may end with ErrUndecided.
	hasRival, mayLoseAnswer bool
	hadRival                bool // That counts only for a batch that is stored, and so could be the rival's.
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
	return habits{
		holds:       steptest.Pick(c, "holds", holdsNothing, holdsNothing, holdsRequest, holdsResponse, holdsAcks, holdsHeader),
		namesItself: oneIn(5, "names itself"), namesClient: oneIn(4, "names the client"), fullDuplex: oneIn(4, "full duplex"),
		declares: oneIn(3, "declares"), secondHop: oneIn(2, "second hop"), cutsIdle: oneIn(3, "cuts"), endsPolitely: oneIn(2, "politely"),
	}
}

func newProxySeed(c *steptest.Case) *proxySeed {
	h := drawHabits(c)
	s := &proxySeed{cluster: newCluster(c)}
	s.proxy = startProxy(c.Context(), h, s.dial)
	s.ctx, s.stop = context.WithCancel(c.Context())
	s.direct = s.connect(&http.Transport{DialContext: s.dial, DisableKeepAlives: true}).Stream(basin, "s")
	s.must(s.direct.Create(s.ctx, s2.StreamConfig{}))
	s.appendDirectly("to be trimmed")
	s.pipe = s.newWriter(s.connect(s.proxy.transport()))
	s.readers.Go(s.follow)
	s.readers.Go(s.work)
	return s
}

func (s *proxySeed) end() {
	s.stop()
	s.readers.Wait()
	s.kill(serverNames...)
}

func (s *proxySeed) connect(over http.RoundTripper) *client.Client {
	c, err := client.New(strings.Join(serverNames, ","), client.Over(over), client.Patience(math.MaxInt64), client.OnWait(func(error, time.Duration) {}))
	s.must(err)
	return c
}

func (s *proxySeed) follow() {
	ended := errors.New("without an error")
	for records, err := range s.connect(s.proxy.transport()).Stream(basin, "s").ReadBatches(s.ctx, client.Follow()) {
		if s.Locked(func() { s.follower.take(records...) }); err != nil {
			ended = err
		}
	}
	s.Locked(func() { s.follower.err = ended })
}

func (s *proxySeed) work() {
	folder, err := os.MkdirTemp("", "positions")
	if err == nil {
		err = s.connect(s.proxy.transport()).Work(s.ctx, client.Worker{
			Basin: basin, Prefix: "s", Positions: filepath.Join(folder, "p"), Follow: true, Report: func(client.Notice) {},
			Handle: func(_ s2.StreamTail, records []s2.SequencedRecord) error {
				s.Locked(func() { s.worker.take(records...) })
				return nil
			},
		})
		err = errors.Join(err, os.RemoveAll(folder))
	}
	s.Locked(func() { s.worker.err = err })
}

func (s *proxySeed) newWriter(through *client.Client) *modelWriter {
	w := &modelWriter{Writer: through.Stream(basin, "s").Writer(s.ctx), through: through, prefix: fmt.Sprint("writer ", len(s.writers), ",")}
	w.mayLoseAnswer = s.proxy.cutsIdle || (s.proxy.declares && s.proxy.secondHop && !s.proxy.fullDuplex)
	s.writers = append(s.writers, w)
	return w
}

// add gives each writer some records. Each is filled with one letter, so that parts of two can form a valid batch.
func (s *proxySeed) add(writers ...*modelWriter) {
	size := steptest.Pick(s.Case, "bytes", 10, 600_000, 100, 70_000)
	for range steptest.Pick(s.Case, "records", 1, 3) {
		for _, w := range writers {
			w.add(size)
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
		excused := errors.Is(err, client.ErrUndecided) && w.mayLoseAnswer && (w.hasRival || (w.hadRival && s.hasUnacknowledged(w)))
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

func (s *proxySeed) hasUnacknowledged(w *modelWriter) bool {
	_, counts := s.judgeStored()
	return uint64(counts[slices.Index(s.writers, w)]) > w.Progress().Records
}

func (s *proxySeed) append() { s.add(s.pipe); s.flush(s.pipe) }

func (s *proxySeed) appendDirectly(body string) {
	s.must(errorOf(s.direct.Append(s.ctx, client.Batch{Records: []client.Record{client.Text(body)}})))
}

func (s *proxySeed) pause() { time.Sleep(steptest.Pick(s.Case, "for", 2*time.Second, 25*time.Second)) }

func (s *proxySeed) compete() {
	rival := s.newWriter(s.connect(s.proxy.transport()))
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
	s.pipe.hasRival, s.pipe.hadRival = false, true
}

// equalLines has two slow writers take turns with the same line, in a stream of their own, until the servers crash.
func (s *proxySeed) equalLines() {
	stream := s.connect(s.proxy.transport()).Stream(basin, fmt.Sprint("equal", time.Now().UnixNano()))
	s.must(stream.Create(s.ctx, s2.StreamConfig{}))
	writers := []*client.Writer{stream.Writer(s.ctx), stream.Writer(s.ctx)}
	for turn, line := range []string{"a", "b", "c", "d", "ok", "ok"} { // First each must have noticed the other.
		_ = errors.Join(writers[turn%2].Add(client.Text(line)), writers[turn%2].Flush()) // Close has the error.
		time.Sleep(2 * time.Second)
	}
	s.kill(serverNames...)
	_ = writers[0].Add(client.Text("ok"))
	s.crash()
	var least, most uint64
	for _, w := range writers {
		if err := w.Close(); !errors.Is(err, client.ErrUndecided) {
			s.must(err)
		}
		p := w.Progress()
		least, most = least+p.Records, most+p.Records+p.Undecided
	}
	if tail, err := stream.Tail(s.ctx); err != nil || tail.SeqNum < least || tail.SeqNum > most {
		s.Fatalf("each acknowledged line must be stored, also among equal ones: %d are for %d to %d (%v)", tail.SeqNum, least, most, err)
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
	s.proxy.ownStatus.Store(0)
	s.startAll()
	s.flush(s.pipe)
}

func (s *proxySeed) loseRoute() {
	s.pause() // By then every client has heard from a star.
	s.proxy.ownStatus.Store(steptest.Pick[int64](s.Case, "status", 404, 502, 403, 200))
	s.crash()
}

func (s *proxySeed) stopAndCopy() (objects map[string]string) {
	s.pipe.mayLoseAnswer = true
	s.kill(serverNames...)
	s.Locked(func() { objects = maps.Clone(s.bucket.Objects) })
	return objects
}

// judgeStored compares every stored byte with what was sent, and returns the records and their number by writer.
func (s *proxySeed) judgeStored() (records []string, counts []int) {
	var stored modelReader
	for r, err := range s.direct.Read(s.ctx) {
		s.must(err)
		stored.take(r)
	}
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
	s.Locked(func() {
		for i, r := range []modelReader{s.follower, s.worker} {
			if r.err != nil || !slices.Equal(r.got, stored) {
				s.Fatalf("a reader must go on, and get each record once: the %s has %d for %d, and has ended: %v",
					[]string{"follower", "worker"}[i], len(r.got), len(stored), r.err)
			}
		}
	})
}

// restoreCopy goes back to before the follower's last record, and keeps the follower away while the stream grows again.
func (s *proxySeed) restoreCopy() {
	objects := s.stopAndCopy()
	s.startAll()
	s.appendDirectly("not in the copy")
	time.Sleep(30 * time.Second)
	s.proxy.ownStatus.Store(http.StatusNotFound)
	s.restore(objects)
	for range steptest.Pick(s.Case, "appends", 3, 1, 0) {
		s.appendDirectly("after the restore")
	}
	s.proxy.ownStatus.Store(0)
	time.Sleep(30 * time.Second)
	s.Locked(func() {
		if last := s.follower.got[len(s.follower.got)-1]; !errors.Is(s.follower.err, client.ErrDiverged) || last != "not in the copy" {
			s.Fatalf("a follower must report a restored copy: after %.20q it has the error %v", last, s.follower.err)
		}
	})
}
