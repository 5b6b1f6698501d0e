package servercmd

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/shipped"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/cluster"
	"nova/prod/meta/pebble"
	"nova/prod/s2"
)

// billScale is by how much a billed load is smaller than the one that it stands for: in its streams, its rate, its
// slots and its room.
const billScale = 100

// billTick is the time between two bursts of appends. A burst takes two slots, so the server writes a hundredth of its
// bound of 20 a second.
const billTick = 10 * time.Second

var neighbourStreams = []string{"bulk", "busy-0", "busy-1", "trimmed"}

// billedLoad is small appends to quiet streams, and what happens beside them. Its numbers are those of the whole load.
type billedLoad struct {
	streams, perSecond int
	inTurn             bool // otherwise each append goes to a random stream
	deletions          bool // one every five minutes, which is not scaled
	neighbours         bool // a bulk stream, 200 streams of 4 KB a second, a lagging reader, a trimming tenant, and a restart each day
	wholeBatches       bool // fewer batches, and not smaller ones: the rewrites of a batch share their change log
	rounds             int
	dollars            float64
}

// The manual's bills come from the log:
//
//	NOVA_TEST_TIER=soak go test ./cmd/internal/servercmd -run TheDefaultBill -v -timeout 1h
func TestTheDefaultBill(t *testing.T) {
	tier.Soak(t)
	for name, load := range map[string]billedLoad{
		"quiet":      {streams: 80_000, perSecond: 2000, inTurn: true, rounds: 2, dollars: 337},
		"deletions":  {streams: 80_000, perSecond: 2000, deletions: true, rounds: 2, dollars: 337},
		"neighbours": {streams: 80_000, perSecond: 2000, neighbours: true, rounds: 4, dollars: 337 * 1.1},
		"sensors":    {streams: 50_000, perSecond: 30, inTurn: true, deletions: true, wholeBatches: true, rounds: 2, dollars: 305},
		"million":    {streams: 1_000_000, perSecond: 2000, rounds: 2, dollars: 1100},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, load.run)
		})
	}
}

// billedServer runs a load.
type billedServer struct {
	*agedServer
	billedLoad
	rows                         *pebble.Database
	backupBytes                  int64 // the rows of each backup, added up
	random                       *rand.Rand
	ticks, appends, shortStreams int
	isShortStreamNew             bool
}

func (l billedLoad) run(t *testing.T) {
	s := billedServer{billedLoad: l, random: rand.New(rand.NewPCG(1, 2))}
	s.rows = openPebbleInMemory(t)
	s.agedServer = newAgedServer(t, onBucket, billScale, func(a *agedServer) {
		a.flags.slots.putsPerSecond, a.config.Dials.AbsorbRate = 1, a.config.Dials.AbsorbRate/billScale
		a.flags.auditor.StagingFile = &stagingFile{bytes: make([]byte, a.flags.auditor.StagingBytes)}
		a.config.Meta, a.recent = s.rows, 1
		if l.wholeBatches {
			a.config.Dials.AbsorbEvery *= billScale
		}
	})
	for _, name := range neighbourStreams {
		s.create(name)
	}
	for i := range l.streams / billScale { // The restart gives each stream a settled object, which rewrites then merge.
		s.create(fmt.Sprint("quiet-", i))
		s.appendDirectly(fmt.Sprint("quiet-", i), make([]byte, 100))
	}
	s.stop()
	s.start()
	time.Sleep(2 * time.Hour)

	began, before := time.Now(), s.meter.read()
	for range l.rounds {
		s.runUntilRound()
	}
	long := time.Since(began)
	time.Sleep(time.Hour) // The last round ends, and what it has replaced is deleted.
	s.atMost(l.dollars, "dollars a month", s.bill(agedPeriod{before, s.meter.read(), long}))
}

// openPebbleInMemory replaces the model of a metastore, which is slow with so many rows.
func openPebbleInMemory(t *testing.T) *pebble.Database {
	t.Helper()
	db, err := pebble.Open(pebble.Config{
		Dir: "rows", FS: vfs.NewMem(), Create: true, MemoryBytes: 128 << 20, History: 5 * time.Minute, Quota: shipped.PebbleQuota / billScale,
		Now: cluster.WallClock(), Exit: func(err error) { panic(err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() }) // Its files are in memory.
	return db
}

// countBackup notes the size of a backup that would begin now.
func (s *billedServer) countBackup() {
	_, space, _, err := s.rows.Space(s.Context())
	s.must(err)
	rows, err := s.rows.Count(s.Context(), "", "")
	s.must(err)
	s.backupBytes += space.InUse - rowOverhead*rows
}

func (s *billedServer) create(name string) {
	s.must(s.stream(name).Create(s.Context(), s2.StreamConfig{}))
}

// runUntilRound runs the load until the next round has begun. No stream is deleted in its first hour. The chain may then
// hold fewer than Dials.SpreadSlots slots, which at the whole load it does only for seconds.
func (s *billedServer) runUntilRound() {
	s.runFor(time.Hour)
	for rewrites := int64(0); rewrites < int64(s.streams/billScale/8); { // in the last five minutes
		rewrites = -s.meter.read().requests[agedRequest{"PUT", settledPrefix}]
		s.runFor(5 * time.Minute)
		if s.deletions {
			s.replaceShortStream()
		}
		rewrites += s.meter.read().requests[agedRequest{"PUT", settledPrefix}]
	}
	s.Logf("a round after %v and %d appends", time.Duration(s.ticks)*billTick, s.appends)
}

func (s *billedServer) runFor(long time.Duration) {
	for range long / billTick {
		s.tick()
	}
}

// replaceShortStream deletes a stream that has got a record five minutes ago.
func (s *billedServer) replaceShortStream() {
	if s.shortStreams > 0 {
		s.must(s.stream(fmt.Sprint("short-", s.shortStreams)).Delete(s.Context()))
	}
	s.shortStreams++
	s.create(fmt.Sprint("short-", s.shortStreams))
	s.isShortStreamNew = true
}

func (s *billedServer) tick() {
	next := time.Now().Add(billTick)
	var clients sync.WaitGroup
	small := make([]byte, 100)
	for range s.perSecond * int(billTick/time.Second) / billScale {
		stream := s.random.IntN(s.streams / billScale)
		if s.inTurn {
			stream = s.appends % (s.streams / billScale)
		}
		s.appends++
		clients.Go(func() { s.appendDirectly(fmt.Sprint("quiet-", stream), small) })
	}
	if s.isShortStreamNew {
		s.isShortStreamNew = false
		clients.Go(func() { s.appendDirectly(fmt.Sprint("short-", s.shortStreams), small) })
	}
	if s.neighbours {
		s.disturb(&clients)
	}
	clients.Wait()
	s.ticks++
	if s.ticks%int(time.Duration(shipped.Running().BackupEvery)*time.Millisecond/billTick) == 0 {
		s.countBackup()
	}
	if s.neighbours && s.ticks%int(aDay/billTick) == int(aDay/billTick)/2 {
		s.stop()
		s.start()
	}
	if s.Failed() {
		s.FailNow()
	}
	time.Sleep(time.Until(next))
}

// disturb sends the neighbours' requests of one tick.
func (s *billedServer) disturb(clients *sync.WaitGroup) {
	for _, name := range []string{"busy-0", "busy-1"} {
		clients.Go(func() { s.appendDirectly(name, bodies.Random(4000*int(billTick/time.Second))) })
	}
	if s.ticks%10 == 0 { // 1 MB a second.
		clients.Go(func() { s.appendDirectly("bulk", bodies.Random(1_000_000)) })
	}
	clients.Go(func() { s.appendDirectly("trimmed", bodies.Random(100)) })
	if s.ticks%30 == 0 {
		clients.Go(func() {
			if err := s.stream("trimmed").Trim(s.Context(), uint64(s.ticks)); err != nil {
				s.Error(err)
			}
		})
	}
	if s.ticks%6 == 0 { // The reader takes all that one stream has got since it was last rewritten, or nearly so.
		stream := s.stream(fmt.Sprint("quiet-", s.random.IntN(s.streams/billScale)))
		clients.Go(func() {
			for _, err := range stream.Read(s.Context(), client.Last(200)) {
				if err != nil {
					s.Error(err)
				}
			}
		})
	}
}

// appendDirectly leaves out HTTP, which would take most of the test's time.
func (s *billedServer) appendDirectly(name string, body []byte) {
	ctx := s.Context()
	stream, _, err := s.service.Resolve(ctx, api.Request{At: api.Address{Basin: client.DefaultBasin, Stream: name}, Purpose: api.ToAppend})
	if err == nil {
		defer stream.Close()
		var promise api.Promise
		if promise, err = stream.Appender(ctx).Add(ctx, &s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: body}}}}); err == nil {
			_, err = promise(ctx)
		}
	}
	if err != nil {
		s.Errorf("an append to %s: %v", name, err)
	}
}

// bill prices 30 days of the whole load. The requests for slots and settled objects grow with it, and so does the change
// log of a round. Backups grow by their bytes, and all else counts once. The neighbours' own settled objects are left out.
func (s *billedServer) bill(p agedPeriod) float64 {
	month := float64(30*aDay) / float64(p.long)
	price := func(prefix string) float64 { return p.sent("PUT", prefix)*putPrice + p.sent("GET", prefix)*getPrice }
	slots, settled := price(keys.SlotsPrefix), price(settledPrefix)
	log := 2 * putPrice * float64(p.after.roundLogs-p.before.roundLogs) // Each takes a LIST too.
	rest := p.dollars() - slots - settled - log
	if others := p.sent("PUT", keys.LogsPrefix) - float64(p.after.roundLogs-p.before.roundLogs); others > float64(s.ticks)/2 {
		s.Errorf("%.0f objects of the change log in %d bursts grow with the load, and cannot count once", others, s.ticks)
	}
	var own float64
	for _, name := range neighbourStreams {
		rows, err := s.rows.Get(s.Context(), []string{keys.Name(client.DefaultBasin, name)})
		s.must(err)
		stream, err := format.DecodeName(rows[0].Val)
		s.must(err)
		own += p.after.dollars[stream.ID] - p.before.dollars[stream.ID]
	}
	settled -= own
	s.Logf("the neighbours' own settled objects cost $%.0f", month*billScale*own)
	backups := putPrice * billScale * float64(s.backupBytes) / backupPart
	s.Logf("over %v: slots $%.0f, settled objects $%.0f, their change log $%.0f, backups $%.0f, all else $%.0f", p.long,
		month*billScale*slots, month*billScale*settled, month*billScale*log, month*backups, month*rest)
	var kinds []string
	for kind := range p.after.requests {
		kinds = append(kinds, fmt.Sprint(kind.verb, " ", kind.prefix, " ", p.sent(kind.verb, kind.prefix)))
	}
	slices.Sort(kinds)
	s.Logf("requests: %q", kinds)
	return month * (billScale*(slots+settled+log) + backups + rest)
}
