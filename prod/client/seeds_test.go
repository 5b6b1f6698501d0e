package client_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/memfs"
	"nova/internal/testkit/steptest"
	"nova/internal/testkit/tier"
	"nova/prod/client"
	"nova/prod/s2"
)

// A worker is killed, loses power, stalls, loses answers and changes its token, beside appends, trims, deletions, new streams of old
// names, failovers, restores, and restores of copies. It gets every record that survives, in order, and is told of
// every other. It repeats no record that it has saved, unless a copy was restored. A run without Follow, with
// positions or as an export, has every record that was acknowledged before it began.
func TestSeedsOfAWorker(t *testing.T) {
	tier.Computing(t)
	coverage := steptest.Cover(t, runAfterAppend, exportUnabsorbed, exportOfDeadStar)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := newSeed(c, coverage)
		defer s.end()
		c.Steps = 12
		c.WaitingStep("append", 2, s.append)
		c.WaitingStep("append and wait", 1, func() { s.append(); s.pause() })
		c.WaitingStep("await a round", 1, s.pause)
		c.WaitingStep("crash", 1, s.crashWorker)
		c.WaitingStep("delete", 1, s.delete)
		c.WaitingStep("export", 2, s.export)
		c.WaitingStep("fail over", 1, s.failOver)
		c.WaitingStep("lose answers", 1, s.loseAnswers)
		c.WaitingStep("pry", 1, s.pry)
		c.WaitingStep("restart", 1, s.restartWorker)
		c.WaitingStep("restore", 1, s.loseMetastore)
		c.WaitingStep("restore a copy", 1, s.rollBack)
		c.WaitingStep("spoil a row", 1, s.damageRow)
		c.WaitingStep("stall", 1, s.stallWorker)
		c.WaitingStep("start the servers", 1, s.startAll)
		c.WaitingStep("trim", 1, s.trim)
		s.startWorker()
		s.append()
		s.pause()
		c.Run(func() {})
		s.judgeEnd()
	}))
}

type seed struct {
	*seedCluster
	producer *client.Client
	over     *http.Transport
	coverage *steptest.Coverage
	disk     *memfs.Disk // of the worker
	readers  []reader    // of which the worker is one; all but the last see each stream below u/
	worker   *worker

	// The case's mutex guards the rest.
	live        map[string]*modelStream // by name
	all         []*modelStream          // also deleted ones, and those that a restored copy lacks
	records     map[string]*modelRecord // by body
	listedTails map[listedAs]uint64     // the last of each
	saved       map[streamKey]bool      // the worker has saved a position
	toldGone    map[streamKey]bool
	restored    bool
	rolledBack  bool
	rollBacks   int
	acked       int // so many records are acknowledged
	answersLost int // of the worker's next requests
	reads       int // by the worker
}

type reader struct{ token, prefix, autoPrefix string }

// listedAs is a stream's id, and the value of a list's parameter tails.
type listedAs struct{ id, tails string }

// streamKey has the name too, since a restored copy gives ids out again.
type streamKey struct{ name, id string }

type modelStream struct {
	streamKey
	first, end uint64
	last       *modelRecord // that is no command
	deleted    bool
	vanished   bool // nobody has deleted it, but a restored copy lacks it
}

type modelRecord struct {
	streamKey
	seqNum   uint64
	number   int // among the records of all streams
	ackedAt  time.Time
	previous *modelRecord

	out, saved, reported bool
}

// The name outside is beyond every reader's prefix or scope.
var streamNames = []string{"u/a", "u/b", "u/a/ %\n?", "u/c", "outside"}

func newSeed(c *steptest.Case, coverage *steptest.Coverage) *seed {
	s := &seed{
		seedCluster: newCluster(c), live: map[string]*modelStream{}, records: map[string]*modelRecord{},
		listedTails: map[listedAs]uint64{}, saved: map[streamKey]bool{}, toldGone: map[streamKey]bool{},
	}
	s.coverage, s.disk, s.over = coverage, memfs.New(1<<20), s.transport()
	s.producer = s.client("", s.over)
	_, err := s.producer.ConfigureBasin(c.Context(), client.DefaultBasin, s2.BasinPatch{CreateStreamOnRead: s2.To(true)})
	s.must(err)
	s.readers = []reader{
		{prefix: "u/"},
		{token: s.issue("scoped", "u/", false, s2.OpRead)},
		{token: s.issue("prefixed", "u/", true, s2.OpRead), autoPrefix: "u/"},
		{token: s.issue("narrow", "u/a", false, s2.OpRead), prefix: "u/"},
	}
	return s
}

func (s *seed) end() {
	if s.worker != nil {
		s.worker.cancel()
		<-s.worker.ended
	}
	s.kill(serverNames...)
	s.over.CloseIdleConnections()
}

func (s *seed) client(token string, over http.RoundTripper) *client.Client {
	c, err := client.New(strings.Join(serverNames, ","), client.Token(token), client.Over(over))
	s.must(err)
	return c
}

func (s *seed) issue(id, prefix string, auto bool, ops ...s2.Op) string {
	scope := s2.Scope{Basins: &s2.ResourceSet{Prefix: new("")}, Streams: &s2.ResourceSet{Prefix: &prefix}, Ops: append(ops, s2.OpListStreams)}
	s.over.CloseIdleConnections()
	token, err := s.producer.IssueToken(s.Context(), s2.TokenInfo{ID: id, Scope: scope, AutoPrefixStreams: auto})
	s.must(err)
	return token
}

func (s *seed) stream(name string) *client.Stream {
	s.over.CloseIdleConnections() // A write to a dead server's connection would be undecided.
	return s.producer.Stream(client.DefaultBasin, name)
}

func (s *seed) pause() {
	time.Sleep(steptest.Pick(s.Case, "for", 11*time.Second, 5*time.Second, time.Second, 40*time.Second))
}

func (s *seed) append() { s.appendTo(steptest.Pick(s.Case, "stream", streamNames...)) }

func (s *seed) appendTo(name string) {
	m := s.live[name]
	if m == nil {
		s.must(s.stream(name).Create(s.Context(), s2.StreamConfig{}))
		_, page := s.listTails("", name)
		m = &modelStream{streamKey: streamKey{name, page.Streams[0].ID}}
		s.Locked(func() { s.live[name], s.all = m, append(s.all, m) })
	}
	batch := client.Batch{Match: client.At(m.end)}
	for range steptest.Pick(s.Case, "records", 1, 5) {
		s.Locked(func() {
			body := fmt.Sprint("record ", len(s.records))
			m.last = &modelRecord{streamKey: m.streamKey, seqNum: m.end, number: len(s.records), previous: m.last}
			s.records[body], m.end, batch.Records = m.last, m.end+1, append(batch.Records, client.Text(body))
		})
	}
	_, err := s.stream(name).Append(s.Context(), batch)
	s.must(err)
	s.Locked(func() { s.acked, m.last.ackedAt = len(s.records), time.Now() })
}

// someStream returns one that exists.
func (s *seed) someStream() *modelStream {
	if len(s.live) == 0 {
		s.append()
	}
	return s.live[steptest.Pick(s.Case, "stream", slices.Sorted(maps.Keys(s.live))...)]
}

func (s *seed) trim() {
	m := s.someStream()
	first := m.end + 1 - uint64(s.Below("records left", int(m.end)+1)) // It may cover the trim itself.
	s.Locked(func() { m.first, m.end = max(m.first, first), m.end+1 })
	trim := client.Record{Record: s2.Command{Name: s2.Trim, First: first}.Record()}
	_, err := s.stream(m.name).Append(s.Context(), client.Batch{Records: []client.Record{trim}, Match: client.At(m.end - 1)})
	s.must(err)
}

func (s *seed) delete() {
	m := s.someStream()
	s.Locked(func() { m.deleted = true; delete(s.live, m.name) })
	s.must(s.stream(m.name).Delete(s.Context()))
	if s.Below("created again", 2) == 0 {
		s.appendTo(m.name)
	}
}

func (s *seed) failOver() {
	s.startAll()
	s.kill(steptest.Pick(s.Case, "server", serverNames...))
}

func (s *seed) objects() (objects map[string]string) {
	s.Locked(func() { objects = maps.Clone(s.bucket.Objects) })
	return objects
}

func (s *seed) loseMetastore() {
	s.kill(serverNames...)
	s.Locked(func() { s.restored = true })
	s.restore(s.objects())
}

// rollBack copies the bucket, lets the cluster go on, and restores the copy. The streams may then grow beyond the
// worker's positions before it looks again.
func (s *seed) rollBack() {
	name := s.someStream().name
	objects, streams := s.objects(), map[string]*modelStream{}
	for name, m := range s.live {
		streams[name] = new(*m)
	}
	s.appendTo(name)
	s.OneOf("meanwhile", map[string]func(){"a pause": s.pause, "append": s.append, "trim": s.trim, "delete": s.delete, "stall": s.stallWorker})
	s.pause()
	stops := s.Below("the worker stops", 2) == 0
	if stops {
		s.stopWorker()
	}
	s.kill(serverNames...)
	time.Sleep(time.Second) // The worker takes what was on its way.
	s.Locked(func() {
		for _, m := range s.live {
			m.vanished = streams[m.name] == nil || streams[m.name].id != m.id
			m.deleted = m.vanished
		}
		s.live, s.all = streams, slices.AppendSeq(s.all, maps.Values(streams))
		s.restored, s.rolledBack = true, true
		s.rollBacks++
		clear(s.listedTails)
	})
	s.restore(objects)
	for range steptest.Pick(s.Case, "appends", 3, 0, 1) {
		s.appendTo(name)
	}
	if stops {
		s.pause()
		s.startWorker()
	}
}

// pry requires that a token learns tails only if it may read them or ask for them.
func (s *seed) pry() {
	op := steptest.Pick(s.Case, "operation", s2.OpAppend, s2.OpCheckTail)
	status, page := s.listTails(s.issue(fmt.Sprint("pry", time.Now().UnixNano()), "u/a", false, op), "")
	if want := map[s2.Op]int{s2.OpAppend: http.StatusForbidden, s2.OpCheckTail: http.StatusOK}[op]; status != want {
		s.Fatalf("a token with %s gets the status %d, want %d", op, status, want)
	}
	for _, listed := range page.Streams {
		if !strings.HasPrefix(listed.Name, "u/a") {
			s.Fatalf("a token for u/a learns the tail of %q", listed.Name)
		}
	}
}

// damageRow requires that a list fails while a name or a writer record is unreadable.
func (s *seed) damageRow() {
	const id = 1 << 40
	name, writer := core.Put(keys.Name(client.DefaultBasin, "u/a!"), format.Name{ID: id}.Encode()), core.Put(keys.Writer(id), "\xff")
	if s.Below("the name", 2) == 0 {
		name.Val = "\xff"
	}
	s.meta.Do(core.Txn(name, writer))
	if status, _ := s.listTails("", "u/"); status != http.StatusServiceUnavailable {
		s.Fatalf("a list over a damaged row has the status %d", status)
	}
	s.meta.Do(core.Txn(core.Del(name.Version.Key)))
	time.Sleep(time.Second) // A list that has read the name goes on to the writer record.
	s.meta.Do(core.Txn(core.Del(writer.Version.Key)))
}

// judgeEnd may kill a server just after an append. Then only the worker sends requests.
func (s *seed) judgeEnd() {
	if s.worker.reader == s.readers[len(s.readers)-1] || s.worker.isFaulty() {
		s.stopWorker()
		s.startWorkerAs(steptest.Pick(s.Case, "reader", s.readers[:len(s.readers)-1]...))
	}
	s.Locked(func() { s.answersLost = 0 })
	s.worker.resume()
	s.must(s.stream("u/empty").Create(s.Context(), s2.StreamConfig{DeleteOnEmpty: &s2.DeleteOnEmpty{MinAgeSecs: 20}}))
	if s.Below("a last failover", 3) < 2 {
		s.startAll()
		s.pause()
		s.append()
		s.kill(steptest.Pick(s.Case, "server", serverNames...))
	}
	time.Sleep(90 * time.Second)
	s.Locked(s.judgeDelivered)

	var reads int
	s.Locked(func() { reads = s.reads })
	time.Sleep(11 * time.Second)
	s.Locked(func() {
		if s.reads != reads {
			s.Fatalf("two rounds over quiet streams have %d reads", s.reads-reads)
		}
	})
	fetched, written := s.recordsFetched.Load(), s.streamRowsWritten.Load()
	_, page := s.listTails("", "")
	if s.recordsFetched.Load() != fetched || s.streamRowsWritten.Load() != written {
		s.Fatal("a list has read records, or written rows of streams")
	}
	var names []string
	for _, listed := range page.Streams {
		names = append(names, listed.Name)
	}
	if want := slices.Sorted(maps.Keys(s.live)); !slices.Equal(names, want) {
		s.Fatalf("the streams are %q, want %q: the worker has kept or created one", names, want)
	}
}

func (s *seed) judgeDelivered() {
	for _, name := range streamNames {
		m := s.live[name]
		if m == nil || name == "outside" {
			continue
		}
		for r := m.last; r != nil; r = r.previous {
			if !r.out && !r.reported {
				s.Fatalf("90 s after the last fault, the worker lacks record %d of %q, whose first is %d", r.seqNum, name, m.first)
			}
		}
	}
	for _, m := range s.all {
		isBack := s.live[m.name] != nil && s.live[m.name].id == m.id
		if m.deleted && !isBack && s.saved[m.streamKey] && !s.toldGone[m.streamKey] {
			s.Fatalf("stream %q with the id %s has gone without a notice", m.name, m.id)
		}
	}
}
