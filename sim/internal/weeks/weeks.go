// Package weeks runs a steady load on one star and one auditor in simulated time, without faults,
// and counts what it costs. The tests hold the counts to budgets, and draw loads for several stars:
//
//	go test ./sim/internal/weeks -v
//
// Times and sizes are production's. A load has few streams, so it sets the quota and the fetch cache
// to their share of a large cluster's. Hosts are not simulated: there is no change log, no delete
// waits for a backup, and no two effects share a request.
package weeks

import (
	"cmp"
	"fmt"

	"nova/core"
	"nova/core/duty"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/serve"
	"nova/faults"
	"nova/internal/shipped"
	"nova/sim"
	"nova/sim/world"
)

// Load is what clients do. At each tick, every active stream gets a record, and all share a slot.
type Load struct {
	Tick, For   core.Ms
	RecordBytes int64
	Spec        serve.Spec // of every stream, without an address

	Streams    int     // that are active all the time
	SkipTicks  int     // between two records of such a stream
	RunEvery   core.Ms // a run is a stream that is active for a short time; 0: there are none
	RunRecords int
	DeleteRuns bool // a client deletes each run after its last record

	Quota, Cache int64   // 0: production's
	PollEvery    core.Ms // 0: production's
	AbsorbRate   int     // 0: production's
	Shards       int     // 0: production's
	ErasureDelay core.Ms // 0: production's
}

// Run runs a load.
func Run(load Load) (*Counts, error) {
	load.Cache = cmp.Or(load.Cache, shipped.StagingBytes)
	d := shipped.Dials()
	d.PollEvery, d.Shards = cmp.Or(load.PollEvery, d.PollEvery), cmp.Or(load.Shards, d.Shards)
	d.AbsorbRate, d.ErasureDelay = cmp.Or(load.AbsorbRate, d.AbsorbRate), load.ErasureDelay
	d.SessionTTL = 3 * d.PollEvery
	d.StagedBytes = cmp.Or(load.Quota, shipped.EtcdQuota) / 16 // See sim.Sim.Space.
	c := &cluster{Load: load, meter: newMeter(&load)}
	if err := simulate(&d, load.For, c.start); err != nil {
		return nil, err
	}
	return c.meter.finish(c.sim), nil
}

// simulate runs a scene for a time.
func simulate(d *core.Dials, long core.Ms, scene func(*sim.Sim)) error {
	report := sim.Run(sim.Config{
		Plan: &faults.Plan{}, Dials: d, Effects: 1 << 40, Instant: true, Scene: scene,
		Chooser: func(s *sim.Sim, drawn sim.Choices) sim.Choices { return steady{drawn, s, s.Now() + long} },
	})
	if report.Breach != nil {
		return fmt.Errorf("after %d ms: %v", report.Duration, report.Breach)
	}
	return nil
}

// cluster is the processes of a run, and its clients.
type cluster struct {
	Load
	sim    *sim.Sim
	meter  *meter
	star   *sim.Proc
	active []activeStream
}

// betweenCreates keeps the first streams from competing for their ids.
const betweenCreates = 10

type activeStream struct {
	id   uint64
	left int // records; below zero: no end
}

func (c *cluster) start(s *sim.Sim) {
	c.sim, s.Laws = s, c.meter
	star := &serve.Star{Name: "star"}
	c.star = c.spawn("star", star.Step)
	c.spawn("auditor", new(duty.Auditor).Step)
	for i := range c.Streams {
		s.CallAfter(core.Ms(i)*betweenCreates, func() { c.create(-1) })
	}
	if c.RunEvery > 0 {
		c.every(c.RunEvery, func() { c.create(c.RunRecords) })
	}
	c.every(c.Tick, c.appendToAll)
	c.every(s.Dials.PollEvery, c.pollHints)
	c.every(s.Dials.PollEvery, func() { c.meter.EtcdBytes = max(c.meter.EtcdBytes, s.World.Meta.InUse()) })
}

func (c *cluster) every(period core.Ms, f func()) {
	c.sim.CallAfter(period, func() {
		c.every(period, f)
		f()
	})
}

// ask runs a client's machine to its end.
func (c *cluster) ask(step func(core.Turn, *core.Env) core.Verdict, then func()) {
	c.spawn("client", func(t core.Turn, e *core.Env) bool {
		switch v := step(t, e); v {
		case core.Working:
			return false
		case core.Done:
			then()
		default:
			c.sim.BreakLaw(law.Contract, "a client's request ends %s", v)
		}
		return true
	})
}

func (c *cluster) create(records int) {
	c.meter.Streams++
	spec := c.Spec
	spec.Bucket, spec.Name = "basin", fmt.Sprint("stream-", c.meter.Streams)
	var m serve.Create
	c.ask(func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, spec) }, func() {
		c.star.PushRequest(serve.Queue, serve.Request{Verb: serve.VerbOpen, Stream: m.ID}.Encode())
		c.active = append(c.active, activeStream{m.ID, records})
	})
}

func (c *cluster) delete(id uint64) {
	var m serve.Delete
	c.ask(func(t core.Turn, e *core.Env) core.Verdict { return m.Step(t, e, id) }, func() {
		c.meter.deletedAt[id] = c.sim.Now()
	})
}

func (c *cluster) appendToAll() {
	now, crc := c.sim.Now(), world.BlobCRC(world.Zeros, 0, c.RecordBytes)
	request := serve.Request{Verb: serve.VerbAppend}
	still := c.active[:0]
	for _, stream := range c.active {
		if stream.left == 0 {
			if c.DeleteRuns {
				c.delete(stream.id)
			}
			continue
		}
		still = append(still, activeStream{stream.id, stream.left - 1})
		if stream.left > 0 || stream.left%(c.SkipTicks+1) == 0 {
			request.Chunks = append(request.Chunks, serve.AppendChunk{
				Stream: stream.id, Count: 1, CRC: crc, Len: c.RecordBytes, Blob: world.Zeros, Oldest: now, Newest: now,
			})
		}
	}
	c.active = still
	if len(request.Chunks) > 0 {
		c.star.PushRequest(serve.Queue, request.Encode())
	}
}

// pollHints wakes the star while hints of delete-on-empty exist, as its host does.
func (c *cluster) pollHints() {
	from, end := keys.EmptyHintsRange()
	c.sim.World.Meta.Range(from, end, func(core.Row) bool {
		c.star.PushRequest(serve.Queue, serve.Request{Verb: serve.VerbExpire}.Encode())
		return false
	})
}
