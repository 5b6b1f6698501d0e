package servercmd

import (
	"cmp"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/internal/testkit/loads"
	"nova/internal/testkit/tier"
	"nova/prod/admin"
	"nova/prod/admin/verify"
	"nova/prod/auditor"
	"nova/prod/cluster"
	"nova/prod/s2"
)

const defaultQuota = 2 << 30

// The kept seeds are those that kill mutants. Package weeks draws days, gigabytes and more stars.
func TestDrawnLoads(t *testing.T) {
	tier.Computing(t)
	const scale = 8 // The fetch cache has 16 MiB, so that bulk loads exceed it.
	limits := loads.Limits{
		For: []core.Ms{2 * loads.Hour}, Stars: []int{1, 1, 2}, Quota: defaultQuota / scale,
		Streams: 120, Slots: 600, Records: 1000, Bytes: 50e6, RecordBytes: 1 << 20,
	}
	loads.ForEach(t, limits, []uint64{2, 53, 1799129945006}, func(t *testing.T, load *loads.Load) {
		synctest.Test(t, func(t *testing.T) {
			s := runLoad(t, load, scale)
			s.report()
			if verdict, err := admin.Verify(t.Context(), s.on, verify.Options{}); err != nil || !verdict.OK {
				t.Errorf("nova verify finds %v: %v", verdict.Breaches, err)
			}
		})
	})
}

// Package weeks runs the other neighbours.
func TestAReaderLeavesQuietStreamsAlone(t *testing.T) {
	tier.Computing(t)
	loads.DrawReaderTwins(0).Compare(t, func(t *testing.T, load *loads.Load) (cost loads.Cost) {
		synctest.Test(t, func(t *testing.T) { cost = runLoad(t, load, 1).report() })
		return cost
	})
}

// One chain catches up after a pause. Each bulk stream fills one output.
func TestRatesOfAChain(t *testing.T) {
	tier.Computing(t)
	const pause = 22 * loads.Minute
	bulk := loads.Group{Streams: 24, RecordBytes: 300_000, Together: 24, Times: 28}
	small := loads.Group{Streams: 640, RecordBytes: 100, Together: 640, Every: loads.Second, Times: 1}
	for name, c := range map[string]struct {
		group        loads.Group
		work, wanted float64 // the latter a second
	}{
		"MB of large chunks": {bulk, 24 * 28 * 0.3, 100},
		"quiet streams":      {small, 640, 150},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := runLoad(t, &loads.Load{
					For: pause, Stars: 1, Groups: listOf(c.group), AgeCap: 5 * loads.Minute, Quota: defaultQuota, PauseFor: pause,
				}, 1)
				rate := c.work / s.catchUp().Seconds()
				t.Logf("%s a second: %.0f", name, rate)
				if rate < c.wanted {
					t.Errorf("want at least %v", c.wanted)
				}
				s.report()
			})
		})
	}
}

// Each upload waits longer than its write lease, and all together longer than the orphan grace.
//
// Spec R13, GC6, L7.
func TestALowByteBudgetOnlySlowsRewrites(t *testing.T) {
	tier.Computing(t)
	for name, load := range map[string]limitedLoad{
		"bulk streams":          {streams: 4, records: 3, bytes: 1_000_000, ahead: 3},
		"quiet at first":        {streams: 4, records: 3, bytes: 1_000_000, ahead: 12, quietAtFirst: true},
		"small chunks":          {streams: 2, records: 30, bytes: 200_000, ahead: 60},
		"outputs above an hour": {streams: 2, records: 12, bytes: 1_000_000, ahead: 12},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, load.rewrite) })
	}
}

// limitedLoad is streams of equal records, whose rewrites get 7.5 MB an hour.
type limitedLoad struct {
	streams, records, bytes int
	ahead                   int // records by which the fetches may exceed the limit
	quietAtFirst            bool
}

func (l limitedLoad) rewrite(t *testing.T) {
	const mibPerSecond = 0.002
	flags := fmt.Sprintf("--standard-bucket=%s --express-bucket=%[1]s --denorm-age-cap=5m --express-denorm-age-cap=5m --rewrite-mib-per-second=%v", agedBucket, mibPerSecond)
	a := newAgedServer(t, flags, 1)
	appendToAll := func(records, bytes int) {
		for i := range l.streams * records {
			_, err := a.append(fmt.Sprint("s", i%l.streams), bodies.Text(bytes))
			a.must(err)
		}
		time.Sleep(time.Minute)
	}
	for i := range l.streams {
		a.must(a.stream(fmt.Sprint("s", i)).Create(t.Context(), s2.StreamConfig{}))
	}
	if l.quietAtFirst {
		appendToAll(2, 1)
	}
	appendToAll(l.records, l.bytes)
	all := float64(l.streams * l.records * l.bytes)
	for began := time.Now(); a.countRows().spans > 0; {
		time.Sleep(5 * time.Minute)
		fetched, allowed := float64(a.meter.read().slotsRead), mibPerSecond*(1<<20)*time.Since(began).Seconds()
		if fetched > allowed+float64(l.ahead*l.bytes) || max(fetched, allowed) > 1.2*all {
			t.Fatalf("after %v, rewrites have fetched %.0f bytes of %.0f, and are allowed %.0f", time.Since(began), fetched, all, allowed)
		}
		for _, row := range a.stores.Do(core.Scan("due/orphan/", keys.PrefixEnd("due/orphan/"), 100)).Rows {
			if intent, err := format.DecodeIntent(row.Val); err == nil && intent.Condemned {
				t.Fatalf("after %v, the output of %s is lost", time.Since(began), row.Key)
			}
		}
	}
}

// loadedServer is a server that has performed the steps of a load. Its second star is the express one. Its
// metastore takes 1 ms for a read, and 5 ms for a write.
type loadedServer struct {
	*agedServer
	judge *loads.Judge
}

func runLoad(t *testing.T, load *loads.Load, scale int64) loadedServer {
	flags := fmt.Sprintf("--standard-bucket=%s --express-bucket=%s --denorm-age-cap=%dms --express-denorm-age-cap=%[3]dms --etcd-quota-mib=%d",
		agedBucket, listOf(agedBucket, agedExpressBucket)[load.Stars-1], load.AgeCap, load.Quota*scale>>20)
	if load.NoStaging {
		flags += " --staging-mib=0"
	}
	a := newAgedServer(t, flags, scale, func(a *agedServer) {
		a.config.Dials.AbsorbRate, a.recent = cmp.Or(load.AbsorbRate, a.config.Dials.AbsorbRate), load.Recent
	})
	a.stores.BeforeMetaRequest(func(op *core.Op) {
		time.Sleep(time.Millisecond)
		if op.Mutates() {
			time.Sleep(4 * time.Millisecond)
		}
	})
	dials := a.config.Dials
	dials.StagedBytes = max(a.flags.auditor.StagingBytes, a.flags.auditor.Cache/2)
	s, began := loadedServer{a, loads.NewJudge(load, dials)}, cluster.WallClock()
	s.judge.FetchCache = a.flags.auditor.Cache
	for _, step := range load.Steps() {
		s.sampleUntil(began + step.At)
		s.perform(&step)
	}
	s.sampleUntil(began + load.For)
	return s
}

// sampleUntil lets time pass, and has the judge sample the stores at every poll.
func (s loadedServer) sampleUntil(end core.Ms) {
	poll := s.config.Dials.PollEvery
	for now := cluster.WallClock(); now < end; now = cluster.WallClock() {
		next := now/poll*poll + poll
		time.Sleep(time.Duration(min(next, end)-now) * time.Millisecond)
		if next <= end {
			s.stores.Locked(func() { s.judge.Sample(s.stores.World, next) })
		}
	}
}

func (s loadedServer) perform(step *loads.Step) {
	var queues []keys.Queue
	for q := range keys.Queue(keys.Queues) {
		queues = append(queues, q)
	}
	switch step.Verb {
	case loads.Restart:
		s.stop()
		s.start()
	case loads.Pause:
		_, err := auditor.PauseDuties(s.Context(), s.on.Metadata, aDay, "a drawn load", queues...)
		s.must(err)
	case loads.Resume:
		s.must(auditor.ResumeDuties(s.Context(), s.on.Metadata, queues...))
	default:
		var clients sync.WaitGroup
		for _, stream := range step.Streams {
			clients.Go(func() {
				if err := s.request(step, stream); err != nil {
					s.Errorf("%s: %v", stream.Name, err)
				}
			})
		}
		clients.Wait()
	}
	if s.Failed() {
		s.FailNow()
	}
	s.judge.Done(step, cluster.WallClock())
}

func (s loadedServer) request(step *loads.Step, stream *loads.Stream) (err error) {
	switch remote := s.stream(stream.Name); step.Verb {
	case loads.Create:
		class, policy := listOf(s2.Standard, s2.Express)[stream.Star], s2.RetentionPolicy{AgeSecs: uint64(stream.MaxAge / loads.Second)}
		if err = remote.Create(s.Context(), s2.StreamConfig{StorageClass: &class, RetentionPolicy: &policy}); err == nil {
			stream.ID, _, _ = s.settled(stream.Name)
		}
	case loads.Trim:
		err = remote.Trim(s.Context(), stream.TrimPoint())
	case loads.Delete:
		err = remote.Delete(s.Context())
	case loads.Read:
		for _, err := range remote.Read(s.Context()) {
			if err != nil {
				return err
			}
		}
	default:
		_, err = s.append(stream.Name, bodies.Text(int(stream.RecordBytes)))
	}
	return err
}

// catchUp ends a pause, and returns the time from the first era until no batch marker is left.
func (s loadedServer) catchUp() time.Duration {
	s.perform(&loads.Step{Verb: loads.Resume})
	resumed := time.Now()
	await := func(prefix string, exists bool) time.Time {
		for (len(s.stores.Do(core.Scan(prefix, keys.PrefixEnd(prefix), 1)).Rows) > 0) != exists {
			if time.Since(resumed) > 5*time.Minute {
				s.Fatal("the auditor does not catch up")
			}
			time.Sleep(10 * time.Millisecond)
		}
		return time.Now()
	}
	began := await("lease/chain/", true)
	return await("due/denorm/", false).Sub(began)
}

func (s loadedServer) report() (cost loads.Cost) {
	counts := s.meter.read()
	sent := loads.Requests{SlotBytes: counts.slotsRead, SlotGets: counts.requests[agedRequest{"GET", keys.SlotsPrefix}]}
	for kind, n := range counts.requests {
		if kind.verb == "GET" {
			sent.Gets += n
		} else {
			sent.Puts += n
		}
	}
	s.Logf("requests: %v", counts.requests)
	idle := loads.Requests{Puts: 700, Gets: 1200}
	s.stores.Locked(func() { cost = s.judge.Report(s.T, s.stores.World, cluster.WallClock(), sent, idle) })
	return cost
}
