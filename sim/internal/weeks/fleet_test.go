package weeks

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/internal/shipped"
	"nova/internal/testkit/loads"
	"nova/sim"
	"nova/sim/world"
)

// fleet performs the steps of a load on several stars and one auditor.
type fleet struct {
	*cluster
	*meter
	judge   *loads.Judge
	steps   []loads.Step // that have not ended
	pending int          // answers that the first of them awaits

	stars   []*sim.Proc
	auditor *sim.Proc
	streams []*loads.Stream // that were created

	refsRead, transactions int64
}

// runFleet runs a load, and holds it to the general bounds.
func runFleet(t *testing.T, load *loads.Load, shards int) loads.Cost {
	t.Helper()
	d := shipped.Dials()
	d.AgeCap[core.Standard] = load.AgeCap
	d.AbsorbRate, d.ErasureDelay = cmp.Or(load.AbsorbRate, d.AbsorbRate), cmp.Or(load.ErasureDelay, d.ErasureDelay)
	d.Shards, d.PollEvery = shards, max(d.PollEvery, load.For/1000)
	d.SessionTTL, d.StagedBytes = 3*d.PollEvery, load.Quota/16 // See sim.Sim.Space.
	f := &fleet{cluster: &cluster{Load: Load{Cache: cmp.Or(load.Staging, shipped.StagingBytes)}}, steps: load.Steps(), stars: make([]*sim.Proc, load.Stars)}
	f.meter = newMeter(&f.Load)
	f.cluster.meter = f.meter
	err := simulate(&d, load.For, func(s *sim.Sim) {
		f.sim, s.Laws = s, f
		f.startProcesses()
		f.judge = loads.NewJudge(load, f.auditor.Env.Dials)
		f.every(d.PollEvery, func() { f.judge.Sample(s.World, s.Now()) })
		f.awaitStep()
	})
	if err != nil || len(f.steps) > len(load.Steps())/100+4 {
		t.Fatalf("%d steps are left: %v", len(f.steps), err)
	}
	sent := loads.Requests{Puts: f.Puts, Gets: f.Gets, SlotBytes: f.SlotsFetched, RefsRead: f.refsRead, Transactions: f.transactions}
	return f.judge.Report(t, f.sim.World, f.sim.Now(), sent, loads.Requests{})
}

// EffectSent adds the metastore's work to the meter's counts.
func (f *fleet) EffectSent(s *sim.Sim, e *sim.Effect) {
	f.meter.EffectSent(s, e)
	switch op := &e.Op; {
	case op.Kind == core.KTxn:
		f.transactions++
	case op.Kind == core.KScan && strings.HasPrefix(op.Key, "ref/"):
		last := f.refsRead + int64(op.Num)
		s.World.Meta.Range(op.Key, op.End, func(core.Row) bool {
			f.refsRead++
			return f.refsRead < last
		})
	}
}

// WorldChanged replaces the meter's: the judge counts the objects.
func (f *fleet) WorldChanged(*sim.Sim, *core.Op, []world.Change) {}

// fleetStar is a star that tells its fleet of each answer.
type fleetStar struct {
	*process
	fleet *fleet
}

// Gave repeats an open that has failed, as a client would: an auditor may be settling the stream's last chain.
func (s fleetStar) Gave(proc *sim.Proc, queue, val string) {
	f := s.fleet
	if answer, err := serve.DecodeAnswer(val); err == nil && answer.Outcome == serve.Failed && answer.ID > 0 {
		f.after(second, func() { f.openStream(int(answer.ID - 1)) })
	} else {
		s.process.Gave(proc, queue, val)
	}
	f.answered()
}

// openStream has a stream's star lead it. Only such a request has an id.
func (f *fleet) openStream(i int) {
	f.request(f.streams[i].Star, serve.Request{Verb: serve.VerbOpen, ID: uint64(i + 1), Stream: f.streams[i].ID})
}

func (f *fleet) startProcesses() {
	for i := range f.stars {
		star := &serve.Star{Name: fmt.Sprint("star-", i)}
		f.stars[i] = f.sim.StartProcess(fleetStar{&process{cluster: f.cluster, name: star.Name, step: star.Step}, f})
	}
	f.auditor = f.spawn("auditor", new(duty.Auditor).Step)
}

func (f *fleet) awaitStep() {
	if len(f.steps) > 0 {
		f.sim.CallAt(max(f.sim.Now(), f.sim.Began()+f.steps[0].At), func() {
			f.pending = 1
			f.perform(&f.steps[0])
			f.answered()
		})
	}
}

func (f *fleet) answered() {
	f.pending--
	if f.pending == 0 {
		f.judge.Done(&f.steps[0], f.sim.Now())
		f.steps = f.steps[1:]
		f.awaitStep()
	}
}

func (f *fleet) request(star int, r serve.Request) {
	f.pending++
	f.stars[star].PushRequest(serve.Queue, r.Encode())
}

// after makes a call a part of the step.
func (f *fleet) after(delay core.Ms, call func()) {
	f.pending++
	f.sim.CallAfter(delay, func() {
		call()
		f.answered()
	})
}

// await makes a client's machine a part of the step.
func (f *fleet) await(step func(core.Turn, *core.Env) core.Verdict, then func()) {
	f.pending++
	f.ask(step, func() { f.sim.CallAfter(0, func() { then(); f.answered() }) })
}

func (f *fleet) perform(step *loads.Step) {
	switch step.Verb {
	case loads.Create:
		for i, s := range step.Streams {
			f.after(core.Ms(i)*betweenCreates, func() { f.createStream(s) })
		}
	case loads.Append, loads.Trim:
		f.appendRecords(step)
	case loads.Delete:
		for _, s := range step.Streams {
			var m serve.Delete
			f.await(func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, s.ID) }, func() { f.deletedAt[s.ID] = f.sim.Now() })
		}
	case loads.Read:
		f.sim.BreakLaw(law.Contract, "only a host reads as a client does")
	case loads.Restart:
		f.restart()
	case loads.Pause, loads.Resume:
		for q := range keys.Queue(keys.Queues) {
			write := core.Put(keys.Pause(q), "")
			if step.Verb == loads.Resume {
				write = core.Del(keys.Pause(q))
			}
			f.sim.Intervene(core.Txn(write))
		}
	}
}

func (f *fleet) createStream(s *loads.Stream) {
	var m serve.Create
	spec := serve.Spec{Bucket: "basin", Name: s.Name, MaxAge: s.MaxAge}
	f.await(func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, spec) }, func() {
		s.ID, f.streams = m.ID, append(f.streams, s)
		f.openStream(len(f.streams) - 1)
	})
}

// appendRecords has each star write one slot, with its large chunks first.
func (f *fleet) appendRecords(step *loads.Step) {
	const commandBytes = 20
	chunk := serve.AppendChunk{Count: 1, Blob: world.Zeros, Oldest: f.sim.Now(), Newest: f.sim.Now()}
	byStar := make([][]serve.AppendChunk, len(f.stars))
	slices.SortStableFunc(step.Streams, func(a, b *loads.Stream) int { return int(b.RecordBytes - a.RecordBytes) })
	for _, s := range step.Streams {
		bytes := s.RecordBytes
		if step.Verb == loads.Trim {
			bytes, chunk.Orders = commandBytes, []serve.Order{{Trim: s.TrimPoint()}}
		}
		if bytes != chunk.Len {
			chunk.Len, chunk.CRC = bytes, world.BlobCRC(world.Zeros, 0, bytes)
		}
		chunk.Stream = s.ID
		byStar[s.Star] = append(byStar[s.Star], chunk)
	}
	for star, chunks := range byStar {
		f.request(star, serve.Request{Verb: serve.VerbAppend, Chunks: chunks})
	}
}

// restart closes the stars, and crashes the auditor, which loses its cache.
func (f *fleet) restart() {
	for star := range f.stars {
		f.request(star, serve.Request{Verb: serve.VerbClose})
	}
	f.sim.CutProcess(f.auditor)
	clear(f.cached)
	f.cacheOrder, f.cachedBytes = nil, 0
	f.after(5*second, func() {
		f.startProcesses()
		for i, s := range f.streams {
			if _, deleted := f.deletedAt[s.ID]; !deleted {
				f.after(core.Ms(i)*betweenCreates, func() { f.openStream(i) })
			}
		}
	})
}
