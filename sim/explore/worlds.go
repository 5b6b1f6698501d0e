package explore

import (
	"strings"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/sim/world"
)

// Prefixes of rows and objects that remain at the end of a small world if none of its actors
// removes them.
const (
	streamRows      = "stream/"
	teardownMarkers = "due/teardown/"
	writerRecords   = "writer/"
	watermarks      = "trim/"
	intents         = "due/orphan/"
	intentSchedule  = "sched/orphan/"
	batchMarkers    = "due/denorm/"
	batchSchedule   = "sched/denorm/"
	reapMarkers     = "due/reap/"
	trimMarkers     = "due/trimcheck/"
	settleMarkers   = "due/settle/"
	chainRows       = "chain/"
	slotObjects     = "std:chain/"
	settledObjects  = "std:data/"
)

// Worlds returns the small worlds.
func Worlds() []*SmallWorld {
	return []*SmallWorld{
		reapTwo(), reapReader(), settleRetry(), settleTwo(), orphanLate(), orphanRetry(), uploadLeft(), trimTwo(), trimRewrite(), collect(), collectTwo(),
		age(), buryTwo(), buryUnsettled(), settleZombie(), absorbRewrite(), retire(), settleWide(), basinAgain(),
		orderTrim(), orderRewrite(), orderRetire(), tokenAgain(), claimTwo(), claimSettle(), claimEmpty(),
		claimCreate(), longSettle(), longRewrite(), mergeRetry(), mergeFirst(), mergeLast(),
	}
}

// FindWorld returns the small world of a name, or nil.
func FindWorld(name string) *SmallWorld {
	for _, w := range Worlds() {
		if w.Name == name {
			return w
		}
	}
	return nil
}

func reapTwo() *SmallWorld {
	b := newBuilder("reap-two", "two auditors reap one object of two chunks while its stream is deleted",
		auditor("auditor-a", duty.ReapWork), auditor("auditor-b", duty.ReapWork), deleteClient(1))
	b.createStream(1, 0)
	e := b.putSettledObject(1, 2, 3)
	b.armReapCheck(1, &e)
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, streamRows, teardownMarkers, writerRecords, settledObjects)
}

func reapReader() *SmallWorld {
	b := newBuilder("reap-reader", "a teardown kills an object, a reap-check deletes it, and a reader holds a plan",
		readClient(1), auditor("auditor-a", duty.TeardownWork), auditor("auditor-b", duty.ReapWork))
	b.createStream(1, 0)
	b.putSettledObject(1, 2)
	b.deleteStream(1)
	return b.finish(FaultBudget{Cuts: 1, Pauses: 1})
}

func settleRetry() *SmallWorld {
	b := newBuilder("settle-retry", "an auditor rewrites one batch of one slot; it is cut, or not answered, and begins again",
		auditor("auditor-a", duty.DenormWork))
	b.world.Dials.PartMin, b.world.Dials.PartMax, b.world.Dials.OutputCap = 60, 120, 4000 // an output of two parts
	b.putSettledChain(slotPart{1, 2})
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, intents, intentSchedule, trimMarkers, slotObjects, settledObjects)
}

func settleTwo() *SmallWorld {
	b := newBuilder("settle-two", "two auditors rewrite one batch of one slot",
		auditor("auditor-a", duty.DenormWork), auditor("auditor-b", duty.DenormWork))
	b.putSettledChain(slotPart{1, 2})
	return b.finish(FaultBudget{Lost: 1}, intents, intentSchedule, trimMarkers, slotObjects, settledObjects)
}

func orphanLate() *SmallWorld {
	b := newBuilder("orphan-late", "two auditors judge an intent whose object is still on its way",
		auditor("auditor-a", duty.OrphanWork), auditor("auditor-b", duty.OrphanWork))
	b.now = startTime - b.world.Dials.OrphanGrace
	b.createStream(1, 0)
	b.putSettledObject(1, 2)
	derived := keys.Settled{Bucket: "b", Stream: 1, Epoch: 2, First: 2}
	made := b.putIntent(derived.Key())
	derived.Inc, derived.HasInc = keys.Incarnation{Generation: 1, CreatedRev: made.Rev}, true
	data := recordBytes(1, 2)
	tail, _ := format.EncodeTail(format.SettledObject, int64(len(data)), []format.Chunk{{Stream: 1, First: 2, Count: 1,
		CRC: format.CRC([]byte(data)), Len: int64(len(data)), Oldest: b.now, Newest: b.now}})
	until := startTime + b.world.Dials.Admission
	b.world.inFlight = append(b.world.inFlight, sentRequest{core.Create(core.Obj{Store: "std", Key: derived.Key()}, core.LiteralBody(data+tail), until), until + b.world.Dials.Service})
	return b.finish(FaultBudget{Cuts: 1})
}

func orphanRetry() *SmallWorld {
	b := newBuilder("orphan-retry", "an auditor judges an intent that a cut process left, and a rewrite derives its key again",
		auditor("auditor-a", duty.OrphanWork), auditor("auditor-b", duty.DenormWork))
	b.now = startTime - b.world.Dials.OrphanGrace
	b.putSettledChain(slotPart{1, 2})
	b.putIntent(keys.Settled{Bucket: "b", Stream: 1, Epoch: 1}.Key())
	b.world.horizon = startTime + 3_000
	return b.finish(FaultBudget{}, trimMarkers, slotObjects)
}

func uploadLeft() *SmallWorld {
	b := newBuilder("upload-left", "two auditors judge an intent whose upload a cut process left; one of its parts is still on its way",
		auditor("auditor-a", duty.OrphanWork), auditor("auditor-b", duty.OrphanWork))
	b.now = startTime - b.world.Dials.OrphanGrace
	b.createStream(1, 0)
	b.putSettledObject(1, 2)
	derived := keys.Settled{Bucket: "b", Stream: 1, Epoch: 2, First: 2}
	made := b.putIntent(derived.Key())
	derived.Inc, derived.HasInc = keys.Incarnation{Generation: 1, CreatedRev: made.Rev}, true
	at := core.Obj{Store: "std", Key: derived.Key()}
	until := startTime + b.world.Dials.Admission
	begin := core.CreateUpload(at, until)
	upload := b.world.initial.Apply(&begin, world.When{Now: b.now, Admitted: b.now}).Val
	data := strings.Repeat("x", int(b.world.Dials.PartMin))
	part := core.UploadPart(at, upload, 1, core.LiteralBody(data), until)
	b.world.initial.Apply(&part, world.When{Now: b.now, Admitted: b.now})
	b.world.inFlight = append(b.world.inFlight, sentRequest{core.UploadPart(at, upload, 2, core.LiteralBody(data), until), until + b.world.Dials.Service})
	return b.finish(FaultBudget{Cuts: 1, Lost: 1})
}

func trimTwo() *SmallWorld {
	b := newBuilder("trim-two", "two auditors trim a chain whose only batch is rewritten",
		auditor("auditor-a", duty.TrimCheckWork), auditor("auditor-b", duty.TrimCheckWork))
	b.createStream(1, 0)
	b.mintChain("star", 1)
	b.writeSlot(slotPart{1, 1})
	b.world.acks = nil // the slot was rewritten, and its stream deleted: no ref is missing
	b.putRow(keys.ChainHead("star", 1), format.ChainHead{State: format.ChainSettled, Checkpoint: 1, Cut: 1}.Encode())
	b.putRow(keys.DueTrimCheck(0, startTime, "star", 1), format.TrimCheckMarker{}.Encode())
	b.putRow(keys.DueTrimCheck(0, startTime+1000, "star", 1), format.TrimCheckMarker{}.Encode())
	return b.finish(FaultBudget{Cuts: 1})
}

func trimRewrite() *SmallWorld {
	b := newBuilder("trim-rewrite", "an auditor trims a chain while another rewrites its batch, and a reader holds a plan",
		auditor("auditor-a", duty.TrimCheckWork), auditor("auditor-b", duty.DenormWork), readClient(1))
	b.putSettledChain(slotPart{1, 1})
	b.putRow(keys.DueTrimCheck(0, startTime+500, "star", 1), format.TrimCheckMarker{}.Encode())
	return b.finish(FaultBudget{Pauses: 1}, intents, intentSchedule, settledObjects)
}

func collect() *SmallWorld {
	b := newBuilder("collect", "an object that is half dead is collected while its stream is deleted",
		auditor("auditor-a", duty.GCWork), deleteClient(1))
	b.createStream(1, 0)
	b.putHalfDeadObject(1)
	return b.finish(FaultBudget{Cuts: 1}, streamRows, teardownMarkers, writerRecords, watermarks, reapMarkers, intents, intentSchedule, settledObjects)
}

// putHalfDeadObject puts an object whose first chunk is trimmed, and the marker that asks for
// its GC rewrite.
func (b *builder) putHalfDeadObject(id uint64) {
	e := b.putSettledObject(id, 3, 2)
	b.putRow(keys.Trim(id), format.EncodeNumber(3))
	key := objectKey(id, &e)
	b.putRow(keys.DueGC(keys.ShardOfObject(key, 1), 48, key), format.ReapMarker{Footer: e.Footer, Dead: 48}.Encode())
}

func collectTwo() *SmallWorld {
	b := newBuilder("collect-two", "two auditors collect one object that is half dead",
		auditor("auditor-a", duty.GCWork), auditor("auditor-b", duty.GCWork))
	b.createStream(1, 0)
	b.putHalfDeadObject(1)
	return b.finish(FaultBudget{Cuts: 1}, reapMarkers, intents, intentSchedule, settledObjects)
}

func settleWide() *SmallWorld {
	rewriter := auditor("auditor-a", duty.DenormWork)
	rewriter.NoRestart = true // with a second process there would be millions of states
	b := newBuilder("settle-wide", "an auditor rewrites one batch of three streams, two of them side by side; it is cut, and nobody goes on",
		rewriter)
	b.world.Dials.MemberWidth = 2
	b.putSettledChain(slotPart{1, 1}, slotPart{2, 1}, slotPart{3, 1})
	return b.finish(FaultBudget{Cuts: 1}, batchMarkers, batchSchedule, intents, intentSchedule, trimMarkers, slotObjects, settledObjects)
}

func age() *SmallWorld {
	b := newBuilder("age", "two auditors enforce an age policy while a client trims; the policy checks again for ever, so none of it comes to rest",
		auditor("auditor-a", duty.RetentionWork), auditor("auditor-b", duty.RetentionWork), trimClient(1, 1))
	b.now = startTime - 3000
	b.createStream(1, 2000)
	b.putSettledObject(1, 2)
	b.putRow(keys.DueRetention(keys.ShardOfStream(1, 1), startTime, 1), format.RetentionMarker{}.Encode())
	b.world.horizon = startTime + 4_500
	return b.finish(FaultBudget{Cuts: 1}, reapMarkers, settledObjects)
}

func buryTwo() *SmallWorld {
	b := newBuilder("bury-two", "two auditors tear down a stream",
		auditor("auditor-a", duty.TeardownWork), auditor("auditor-b", duty.TeardownWork))
	b.createStream(1, 0)
	b.putSettledObject(1, 2)
	b.deleteStream(1)
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, reapMarkers, settledObjects)
}

func buryUnsettled() *SmallWorld {
	b := newBuilder("bury-unsettled", "a stream is torn down that was deleted while its batch waits to be rewritten; most orders end at the horizon",
		auditor("auditor-a", duty.TeardownWork), auditor("auditor-b", duty.DenormWork))
	b.putSettledChain(slotPart{1, 1})
	b.deleteStream(1)
	b.world.horizon = startTime + 3_000 // with 2,400 no order comes to rest, with 3,600 there are 4.5 million states
	return b.finish(FaultBudget{}, intents, intentSchedule, trimMarkers, slotObjects, reapMarkers, settledObjects)
}

// sendLateSlot puts a slot in flight whose star was paused after it had sent the request.
func (b *builder) sendLateSlot(star string, epoch, slot uint64, p slotPart) {
	id := p.stream
	data := ""
	for i := range p.count {
		data += recordBytes(id, b.nextSeq[id]+uint64(i))
	}
	ch := format.Chunk{Stream: id, First: b.nextSeq[id], Count: uint32(p.count), CRC: format.CRC([]byte(data)), Len: int64(len(data)), Oldest: b.now, Newest: b.now}
	tail, _ := format.EncodeTail(format.SlotObject, int64(len(data)), []format.Chunk{ch})
	until := b.now + b.world.Dials.Admission
	op := core.Create(core.Obj{Store: "std", Key: keys.Slot(star, epoch, slot)}, core.LiteralBody(data+tail), until)
	b.world.inFlight = append(b.world.inFlight, sentRequest{op, until + b.world.Dials.Service})
}

func settleZombie() *SmallWorld {
	b := newBuilder("settle-zombie", "an auditor settles the chain of a dead star, whose last slot is on its way, and is cut",
		auditor("auditor-a", duty.SettleWork))
	b.createStream(1, 0)
	b.mintChain("star", 1)
	b.putRow(keys.Writer(1), format.Writer{Star: "star", Epoch: 1}.Encode())
	b.sendLateSlot("star", 1, 0, slotPart{1, 1})
	b.armSettle("star", 1, startTime)
	return b.finish(FaultBudget{Cuts: 1}, batchMarkers, batchSchedule, slotObjects)
}

func absorbRewrite() *SmallWorld {
	b := newBuilder("absorb-rewrite", "a chain is cut and absorbed while what it absorbs is rewritten",
		auditor("auditor-a", duty.SettleWork), auditor("auditor-b", duty.DenormWork))
	b.createStream(1, 0)
	b.mintChain("star", 1)
	b.putRow(keys.Writer(1), format.Writer{Star: "star", Epoch: 1}.Encode())
	b.writeSlot(slotPart{1, 1})
	b.armSettle("star", 1, startTime)
	return b.finish(FaultBudget{}, intents, intentSchedule, trimMarkers, slotObjects, settledObjects)
}

func retire() *SmallWorld {
	b := newBuilder("retire", "an operator decommissions a dead star while an auditor settles its chain",
		operator("star"), auditor("auditor-a", duty.SettleWork))
	b.createStream(1, 0)
	b.mintChain("star", 1)
	b.armSettle("star", 1, startTime)
	return b.finish(FaultBudget{})
}
