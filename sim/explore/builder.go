package explore

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/internal/newcluster"
	"nova/sim/world"
)

// startTime is the time at which every small world begins.
const startTime = core.Ms(1_000_000)

// recordSize is the length of a record in bytes.
const recordSize = 16

// recordBytes returns the record of a sequence number. Every stream has records of its own.
func recordBytes(stream, seq uint64) string {
	return fmt.Sprintf("s%05d#%09d", stream, seq)[:recordSize]
}

// builder makes the rows and objects that stand when a small world begins: those that the
// machines of the serving side would have left behind.
type builder struct {
	world   *SmallWorld
	now     core.Ms
	nextSeq map[uint64]uint64 // the next sequence number of each stream
}

// smallDials returns dials with one shard, one lane and times of seconds. A drain waits only
// for the next marker: it never polls.
func smallDials() core.Dials {
	d := core.SpecDials()
	d.ReadGrace, d.PlanTTL, d.FooterLife = 2400, 1200, 1050
	d.RequestLife, d.Admission, d.Service, d.Skew = 1100, 500, 300, 150
	d.Confirm, d.OrphanGrace, d.GCEvery = 300, 1200, 1000
	d.Linger, d.AgeCap = [core.Classes]core.Ms{400, 300}, [core.Classes]core.Ms{1000, 1000}
	d.SizeTrigger, d.PartMin, d.PartMax, d.PartCount, d.PartWidth = 1<<20, 120, 500, 40, 1
	d.OutputCap, d.OutputChunks = 6000, 100
	d.MarkersPerEra, d.MemberWidth, d.MemberPlan, d.JobDeadline = 4, 1, 8, 1500
	d.ProbeWidth, d.GCMinDead, d.GCDeadPart, d.ReapBucket, d.DeleteBatch = 1, 8, 4, 150, 1
	d.GateRetry, d.Quiesce, d.TeardownGroup, d.TeardownWidth = 400, 700, 4, 1
	d.LiveHeadProbe, d.SettleBatch, d.StreamsPerTxn, d.FootersAbreast = 800, 4, 4, 1
	d.Pipeline, d.SessionTTL = 1, 300
	d.Shards, d.DrainWidth, d.ScanPage = 1, 1, 8
	d.PollEvery, d.BackoffFirst, d.BackoffMax, d.ParkAfter = never, 1500, 1500, 8
	return d
}

// newBuilder begins a small world of the newest format with these actors.
func newBuilder(name, about string, actors ...Actor) *builder {
	w := &SmallWorld{
		Name: name, About: about, Dials: smallDials(), Actors: actors, CutSubset: 3, start: startTime, horizon: startTime + 12_000,
		Stores:  core.Stores{ByClass: [core.Classes][]core.Store{{"std"}, {"exp"}}},
		Dialect: world.Dialect{RepeatComplete: core.Absent, LateParts: true},
	}
	b := &builder{world: w, now: startTime, nextSeq: map[uint64]uint64{}}
	w.initial = world.New(world.LimitsOf(&w.Dials), w.Dialect, "std", "exp").Local()
	b.apply(newcluster.Rows(&w.Dials, &w.Stores))
	return b
}

// finish returns the small world with its faults, and with the prefixes of what remains.
func (b *builder) finish(f FaultBudget, leaves ...string) *SmallWorld {
	b.world.mayRemain = leaves
	b.world.initial.Changes = nil
	b.world.Faults, b.world.States = f, counts[b.world.Name]
	return b.world
}

func (b *builder) putRow(key, val string) core.Version {
	op := core.Txn(core.Put(key, val))
	r := b.world.initial.Apply(&op, world.When{Now: b.now, Admitted: b.now})
	return core.Version{Key: key, Rev: r.Rev}
}

func (b *builder) putObject(at core.Obj, bytes string) {
	op := core.Create(at, core.LiteralBody(bytes), never)
	if r := b.world.initial.Apply(&op, world.When{Now: b.now, Admitted: b.now}); r.Outcome != core.OK {
		panic(fmt.Sprintf("explore: create %s/%s: %v", at.Store, at.Key, r.Outcome))
	}
}

func (b *builder) rowValue(key string) string {
	r, _ := b.world.initial.Meta.Lookup(key)
	return r.Val
}

// mintChain makes an open chain of the standard class.
func (b *builder) mintChain(star string, epoch uint64) {
	b.putRow(keys.ChainConst(star, epoch), format.ChainConst{Class: core.Standard, Stores: b.world.Stores.ByClass[core.Standard], Pipeline: uint32(b.world.Dials.Pipeline), Birth: b.now}.Encode())
	b.putRow(keys.ChainHead(star, epoch), format.ChainHead{State: format.ChainOpen}.Encode())
	b.putRow(keys.ChainTrim(star, epoch), format.ChainTrim{}.Encode())
	b.putRow(keys.Mint(star, core.Standard), format.EncodeNumber(epoch))
	b.putRow(keys.CounterEpoch, format.EncodeNumber(epoch))
}

// armSettle arms the settle marker of a chain.
func (b *builder) armSettle(star string, epoch uint64, at core.Ms) {
	b.putRow(keys.DueSettle(keys.ShardOfChain(star, epoch, 1), at, star, epoch), format.SettleMarker{}.Encode())
}

// createStream makes a stream.
func (b *builder) createStream(id uint64, maxAge core.Ms) {
	b.putRow(keys.StreamCounter(id), format.EncodeNumber(id))
	name := fmt.Sprint("n", id)
	b.putRow(keys.Stream(id), format.Stream{Bucket: "b", Name: name, MaxAge: maxAge, Birth: b.now}.Encode())
	b.putRow(keys.Name("b", name), format.Name{ID: id}.Encode())
}

// slotPart is some records of one stream in a slot.
type slotPart struct {
	stream uint64
	count  int
}

// writeSlot writes the first slot of the first chain. The slot is committed and acknowledged,
// not absorbed.
func (b *builder) writeSlot(parts ...slotPart) (format.BatchSlot, []format.Chunk) {
	return b.writeSlotAt(0, parts...)
}

func (b *builder) writeSlotAt(slot uint64, parts ...slotPart) (format.BatchSlot, []format.Chunk) {
	var body strings.Builder
	var chunks []format.Chunk
	for _, p := range parts {
		data := b.appendRecords(p.stream, p.count)
		chunks = append(chunks, format.Chunk{Stream: p.stream, First: b.nextSeq[p.stream] - uint64(p.count), Count: uint32(p.count), CRC: format.CRC([]byte(data)),
			Off: int64(body.Len()), Len: int64(len(data)), Oldest: b.now, Newest: b.now})
		body.WriteString(data)
	}
	tail, w := format.EncodeTail(format.SlotObject, int64(body.Len()), chunks)
	b.putObject(core.Obj{Store: "std", Key: keys.Slot("star", 1, slot)}, body.String()+tail)
	return format.BatchSlot{Slot: slot, Footer: w}, chunks
}

// appendRecords returns the next records of a stream, and notes them as acknowledged.
func (b *builder) appendRecords(stream uint64, n int) (data string) {
	first := b.nextSeq[stream]
	for range n {
		data += recordBytes(stream, b.nextSeq[stream])
		b.nextSeq[stream]++
	}
	b.world.acks = append(b.world.acks, law.Ack{Stream: stream, First: first, Count: uint32(n), CRC: format.CRC([]byte(data))})
	return data
}

// putSettledChain makes a stream for each part, and a settled chain with one slot that holds
// them. The slot is absorbed, and waits for its rewrite.
func (b *builder) putSettledChain(parts ...slotPart) {
	for _, p := range parts {
		b.createStream(p.stream, 0)
	}
	b.mintChain("star", 1)
	slot, chunks := b.writeSlot(parts...)
	ready := b.now + b.world.Dials.AgeCap[core.Standard]
	b.putRow(keys.DueDenorm(0, "star", 1, 0), format.BatchMarker{Class: core.Standard, Birth: b.now, Ready: ready, Slots: []format.BatchSlot{slot}}.Encode())
	b.putRow(keys.SchedDenorm(0, ready, "star", 1, 0), "")
	for _, c := range chunks {
		b.putRow(keys.Ref(c.Stream, c.End()-1), format.Ref{Kind: format.SpanRow, First: c.First, End: c.End(), Star: "star", Epoch: 1,
			Class: core.Standard, Stores: b.world.Stores.ByClass[core.Standard], Spans: []format.Span{{Footer: slot.Footer, Chunk: c}}}.Encode())
		b.putRow(keys.Writer(c.Stream), format.Writer{Star: "star", Epoch: 1, End: c.End()}.Encode())
	}
	b.putRow(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainSettled, Checkpoint: 1, Cut: 1}.Encode())
}

// putSettledObject puts a settled object of a stream with chunks of so many records, and the
// catalog entry that names the object.
func (b *builder) putSettledObject(id uint64, chunks ...int) format.Entry {
	first := b.nextSeq[id]
	e := format.Entry{Epoch: 1, First: first, LiveFrom: first, Generation: 1, CreatedRev: int64(first) + 1}
	var body string
	var cs []format.Chunk
	for _, n := range chunks {
		data := b.appendRecords(id, n)
		cs = append(cs, format.Chunk{Stream: id, First: b.nextSeq[id] - uint64(n), Count: uint32(n), CRC: format.CRC([]byte(data)),
			Off: int64(len(body)), Len: int64(len(data)), Oldest: b.now, Newest: b.now})
		body += data
	}
	tail, w := format.EncodeTail(format.SettledObject, int64(len(body)), cs)
	e.Count, e.Footer, e.Bytes = b.nextSeq[id]-first, w, int64(len(body)+len(tail))
	e.Oldest, e.Newest = cs[0].Oldest, cs[len(cs)-1].Newest
	b.putObject(core.Obj{Store: "std", Key: objectKey(id, &e)}, body+tail)
	b.putRow(keys.Ref(id, e.End()-1), format.Ref{Kind: format.CatalogRow, First: e.First, End: e.End(), Entries: []format.Entry{e}}.Encode())
	b.putRow(keys.Writer(id), format.Writer{Star: "star", Epoch: 1, End: e.End()}.Encode())
	return e
}

func objectKey(id uint64, e *format.Entry) string {
	return keys.Settled{Bucket: "b", Stream: id, Epoch: e.Epoch, First: e.First, Revision: e.Revision,
		Inc: keys.Incarnation{Generation: e.Generation, CreatedRev: e.CreatedRev}, HasInc: true}.Key()
}

// armReapCheck arms a reap-check of a settled object, ripe at once.
func (b *builder) armReapCheck(id uint64, e *format.Entry) {
	key := objectKey(id, e)
	b.putRow(keys.DueReap(keys.ShardOfObject(key, 1), startTime, key), format.ReapMarker{Footer: e.Footer}.Encode())
}

// putIntent puts the intent for an object, as left by a process that is gone.
func (b *builder) putIntent(derived string) core.Version {
	in := format.Intent{Store: "std", Birth: b.now, Attempt: "gone#0/-/0", Generation: 1}
	m := b.putRow(keys.DueOrphan(keys.ShardOfObject(derived, 1), derived), in.Encode())
	b.putRow(keys.SchedOrphan(keys.ShardOfObject(derived, 1), b.now, derived), "")
	return m
}

// registerStar registers a star under a session that outlives the world.
func (b *builder) registerStar(name string) {
	b.putRow(keys.Star(name), format.Star{Process: "star"}.Encode())
}

// deleteStream turns a stream into a tombstone and arms its teardown.
func (b *builder) deleteStream(id uint64) {
	s, err := format.DecodeStream(b.rowValue(keys.Stream(id)))
	if err != nil {
		panic(err)
	}
	s.Deleted, s.DeletedAt = true, b.now
	name := core.Txn(core.Del(keys.Name(s.Bucket, s.Name)))
	b.world.initial.Apply(&name, world.When{Now: b.now, Admitted: b.now})
	b.putRow(keys.DueTeardown(keys.ShardOfStream(id, 1), b.now, id, false), format.TeardownMarker{DeletedAt: b.now}.Encode())
	b.putRow(keys.Stream(id), s.Encode())
}
