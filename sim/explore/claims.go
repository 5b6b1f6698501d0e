package explore

import (
	"fmt"
	"unsafe"

	"nova/core"
	"nova/core/duty"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/core/plan"
	"nova/core/serve"
	"nova/sim/world"
)

// These models run whole stars. The clock does not move in them, so no star retries after a wait or
// outlives its write lease.

// claimed is the stream that the stars claim.
const claimed = 1

func claimTwo() *SmallWorld {
	b := newClaimBuilder("claim-two", "two stars claim one stream, append to it and close",
		producer("a", 1, 0, producerOpen), producer("b", 2, 0, producerOpen))
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, batchMarkers, batchSchedule, slotObjects, settleMarkers, chainRows)
}

func claimCreate() *SmallWorld {
	b := newBuilder("claim-create", "a stream is claimed for one star as it is created, while another star claims it; both append and close",
		producer("a", 1, 0, producerCreate), producer("b", 2, 0, producerOpen))
	b.world.horizon = startTime
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, batchMarkers, batchSchedule, slotObjects, settleMarkers, chainRows)
}

func claimSettle() *SmallWorld {
	b := newClaimBuilder("claim-settle", "a star claims a stream and appends, while an auditor settles the stream's last chain",
		producer("a", 1, 1, producerOpen), auditor("auditor-a", duty.SettleWork))
	b.mintChain("star", 1)
	b.putRow(keys.Writer(claimed), format.Writer{Star: "star", Epoch: 1}.Encode())
	b.writeSlot(slotPart{claimed, 1})
	b.armSettle("star", 1, startTime)
	return b.finish(FaultBudget{Cuts: 1, Lost: 1}, batchMarkers, batchSchedule, slotObjects, settleMarkers, chainRows)
}

func claimEmpty() *SmallWorld {
	b := newClaimBuilder("claim-empty", "a star claims an empty stream and appends, while an auditor deletes the stream for being empty",
		producer("a", 1, 0, producerOpen), auditor("auditor-a", duty.RetentionWork))
	const minAge = 1000
	stream := format.Stream{Bucket: "b", Name: "n1", Birth: startTime - minAge, DeleteOnEmpty: minAge}
	b.putRow(keys.Stream(claimed), stream.Encode())
	b.apply(core.Txn(plan.EmptyMarker(&b.world.Dials, claimed, startTime)))
	return b.finish(FaultBudget{Cuts: 1, Lost: 1, Late: 1},
		batchMarkers, batchSchedule, slotObjects, settleMarkers, chainRows, streamRows, teardownMarkers, writerRecords)
}

// newClaimBuilder begins a model with one stream, whose clock does not move.
func newClaimBuilder(name, about string, actors ...Actor) *builder {
	b := newBuilder(name, about, actors...)
	b.world.horizon = startTime
	b.createStream(claimed, 0)
	return b
}

func (b *builder) apply(op core.Op) {
	b.world.initial.Apply(&op, world.When{Now: b.now, Admitted: b.now})
}

// producer makes a star with one client, which opens the stream, appends one record whose bytes
// are a blob, and closes the star. The stream is known to have so many acknowledged records. The client
// begins in the phase first.
func producer(star string, blob, records uint64, first producerPhase) Actor {
	a := newActor(star, func(m *producerMachine, t core.Turn, e *core.Env) bool {
		m.star.Name, m.phase = star, max(m.phase, first)
		return m.step(t, e, blob)
	})
	a = withViolation(a, func(m *producerMachine) string { return m.violation })
	a.host = func(m unsafe.Pointer, op *core.Op) (string, bool) {
		return (*producerMachine)(m).host(op, blob, records)
	}
	a.violates, a.HasSession, a.NoRestart = law.Acked, true, true
	return a
}

// producerMachine is a star and its client. Once the star has closed, the client checks that a
// ref names its acknowledged record, and that the stream still exists.
type producerMachine struct {
	star      serve.Star
	create    serve.Create
	phase     producerPhase
	waiting   bool // for the answer to a request
	acked     bool
	seq       uint64 // of the acknowledged record
	call      core.Call
	violation string
}

type producerPhase uint8

const (
	producerCreate producerPhase = iota
	producerOpen
	producerAppend
	producerClose
	producerReadRef
	producerReadStream
	producerDone
)

// host answers the star's takes with the client's requests, and gives the client the answers.
func (m *producerMachine) host(op *core.Op, blob, records uint64) (request string, answered bool) {
	switch {
	case op.Kind == core.KGive:
		m.waiting = false
		m.hear(op.Val, records)
		return "", true
	case op.Kind != core.KTake || m.waiting || m.phase < producerOpen || m.phase > producerClose:
		return "", false
	}
	m.waiting = true
	switch m.phase {
	case producerOpen:
		return serve.Request{Verb: serve.VerbOpen, ID: 1, Stream: claimed}.Encode(), true
	case producerAppend:
		chunk := serve.AppendChunk{
			Stream: claimed, Count: 1, Blob: blob, Len: recordSize, CRC: world.BlobCRC(blob, 0, recordSize),
			Oldest: startTime, Newest: startTime,
		}
		return serve.Request{Verb: serve.VerbAppend, ID: 2, Chunks: []serve.AppendChunk{chunk}}.Encode(), true
	default:
		return serve.Request{Verb: serve.VerbClose, ID: 3}.Encode(), true
	}
}

func (m *producerMachine) hear(encoded string, records uint64) {
	answer, err := serve.DecodeAnswer(encoded)
	m.phase = producerClose
	switch {
	case err != nil:
		m.violation = err.Error()
	case answer.Outcome == serve.Closed && m.acked:
		m.phase = producerReadRef
	case answer.Outcome == serve.Closed:
		m.phase = producerDone
	case answer.Outcome == serve.Opened && answer.Tail.Next < records:
		m.violation = fmt.Sprintf("the stream opens at %d, and %d records are acknowledged", answer.Tail.Next, records)
	case answer.Outcome == serve.Opened:
		m.phase = producerAppend
	case answer.Outcome == serve.Acked && answer.Acks[0].Reason == serve.None:
		m.acked, m.seq = true, answer.Acks[0].First
	}
}

// step never reports the end: the star's absorb timer stays in flight, as the clock does not move.
func (m *producerMachine) step(t core.Turn, e *core.Env, blob uint64) (done bool) {
	m.star.Step(t.Branch(0), e)
	if epoch, _ := m.star.Chain(); m.phase == producerCreate && epoch != 0 {
		spec := serve.Spec{Bucket: "b", Name: "n1", Leader: serve.Leader{Star: m.star.Name, Epoch: epoch}}
		if m.create.Step(t.Branch(1), e, spec) != core.Working {
			m.create, m.phase = serve.Create{}, producerOpen
		}
	}
	if m.phase == producerReadRef {
		reply, answered := m.call.Await(t.Branch(1), core.Get(keys.Ref(claimed, m.seq)))
		if !answered {
			return false
		}
		ref, err := format.DecodeRef(reply.Val)
		found := err == nil && len(ref.Spans) == 1 && ref.Spans[0].Chunk.CRC == world.BlobCRC(blob, 0, recordSize)
		if !found && reply.Outcome != core.Unknown {
			m.violation = fmt.Sprintf("record %d was acknowledged, and no ref names it", m.seq)
		}
		m.phase = producerReadStream
	}
	if m.phase == producerReadStream {
		reply, answered := m.call.Await(t.Branch(1), core.Get(keys.Stream(claimed)))
		if !answered {
			return false
		}
		if stream, err := format.DecodeStream(reply.Val); err == nil && stream.Deleted {
			m.violation = fmt.Sprintf("record %d was acknowledged, and the stream was deleted", m.seq)
		}
		m.phase = producerDone
	}
	return false
}
