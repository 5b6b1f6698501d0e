package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// Holder is the value of lease/stream/{id}: which process of which star leads the
// stream.
func Holder(e *core.Env, star string) string { return star + "\n" + e.Process }

// Open makes a star the leader of a stream on one of its epochs, under a lease, as format 1
// requires. From format 2 on stars use claimBatch.
//
// The writer record names the epoch whose slots may hold records of the stream that are
// not absorbed. That epoch is settled until all of it is absorbed, and only then does the
// stream go on here: otherwise a sequence number would be given out twice (G19). Each
// open before this one did the same, so that no earlier epoch needs a look.
//
// An Open always ends Done. If Reason is None, the star leads the stream. If not, Reason
// says why not, and the lease is given back if this machine took it.
//
// In the notation of docs/internals/protocols.md, on epoch E of star S:
//
//  1. { lease/stream/{id}∅, notice/any∅, stream/{id}@ ; +lease/stream/{id} (leased) }.
//  2. Read writer/{id} = W. If W names another epoch than E, settle that until it is absorbed.
//  3. { stream/{id}@, lease/stream/{id}@, writer/{id}@ ; +writer/{id}{S, E, W.End, …} }. The next
//     sequence number is W.End.
type Open struct {
	step       openStep
	call       core.Call
	tries      uint8
	stream     core.Version
	lease      core.Version
	took       bool // this machine took the lease, and has to give it back if the open fails
	writer     row[format.Writer]
	settlement protocol.Settlement // of the epoch that the writer record names
	settling   bool
	others     settling // set by the star before every step
	settled    uint64   // an epoch that is known to be absorbed

	Last   format.Writer // the stream's writer record: all of it is absorbed
	Lease  core.Version  // lease/stream/{id}, held by the star
	Reason Reason
}

// opened is the stream that an Open has opened.
func (o *Open) opened(id uint64) openStream {
	w := &o.Last
	return openStream{
		id: id, lease: o.Lease, tail: Tail{Next: w.End, Timestamp: w.Timestamp},
		next: w.End, newest: w.Newest, timestamp: w.Timestamp, token: w.Token,
	}
}

// settling is the epochs that other opens of the star are settling; 0 is none.
type settling [maxOpenings]uint64

// settles is the epoch that this open is settling; 0: none.
func (o *Open) settles() uint64 {
	if o.settling {
		return o.writer.Val.Epoch
	}
	return 0
}

type openStep uint8

const (
	openReadStream openStep = iota
	openTakeLease
	openReadLease
	openReadWriter
	openSettleEpoch
	openClaimStream
	openReleaseLease
	openDone
)

// Step opens stream id on an epoch of a star. If the stream was open on an older epoch of
// this star, reopen is the lease of then: nobody else may have held the lease since.
func (o *Open) Step(t core.Turn, e *core.Env, star string, epoch, id uint64, reopen core.Version) core.Verdict {
	for {
		switch core.AtStep(&t, o.step) {
		case openReadStream: // 1. The descriptor.
			stream, reason, v := readStream(&o.call, t, id)
			if v == core.Working {
				return v
			}
			o.stream, o.step = stream.Version, openTakeLease
			switch {
			case reason != None:
				o.step = o.refuse(reason)
			case reopen.Rev != 0 || o.took:
				o.step = openReadLease
			}
		case openTakeLease: // 2. The lease.
			reply, answered := o.call.AwaitFunc(t, func() core.Op {
				lease := keys.StreamLease(id) // None is taken once the cluster has notices.
				return core.Txn(core.IfMissing(lease), core.If(o.stream), core.PutLeased(lease, Holder(e, star)), core.IfMissing(keys.Notices))
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				o.lease, o.took, o.step = core.Version{Key: keys.StreamLease(id), Rev: reply.Rev}, true, openReadWriter
			case retriable(reply.Outcome):
				o.step = openReadLease
			default:
				o.step = o.refuse(Undecided)
			}
		case openReadLease:
			reply, answered := o.call.Await(t, core.Get(keys.StreamLease(id)))
			if !answered {
				return core.Working
			}
			o.step = o.judgeLease(reply, Holder(e, star), keys.StreamLease(id), reopen)
		case openReadWriter: // 3. Whose slots may hold records that are not absorbed?
			writer, reason, v := lookup(&o.call, t, keys.Writer(id), format.DecodeWriter)
			if v == core.Working {
				return v
			}
			o.writer, o.step = writer, openClaimStream
			last := &writer.Val
			switch {
			case reason != None:
				o.step = o.refuse(reason)
			case writer.Rev != 0 && (last.Star != star || last.Epoch != epoch) && last.Epoch != o.settled:
				o.step = openSettleEpoch
			}
		case openSettleEpoch: // Epochs come from one counter: the number alone names the chain.
			last := &o.writer.Val
			if !o.settling && slices.Contains(o.others[:], last.Epoch) {
				return core.Working // When that open has ended, one look finds the epoch absorbed.
			}
			o.settling = true
			v := o.settlement.Step(t, e, last.Star, last.Epoch, false)
			if v == core.Working {
				return v
			}
			o.settlement, o.settling = protocol.Settlement{}, false
			switch v {
			case core.Done: // The end in the writer record has risen.
				o.settled, o.step = last.Epoch, openReadWriter
			case core.Broken:
				o.step = o.refuse(Damaged)
			default:
				o.step = o.refuse(Undecided)
			}
		case openClaimStream: // 4. The stream goes on here.
			reply, answered := o.call.AwaitFunc(t, func() core.Op {
				next := o.writer.Val
				next.Star, next.Epoch = star, epoch
				return core.Txn(core.If(o.stream), core.If(o.lease), core.If(o.writer.Version), core.Put(o.writer.Key, next.Encode()))
			})
			switch {
			case !answered:
				return core.Working
			case reply.Outcome == core.OK:
				t.Note(core.NoteOpened, 1)
				*o = Open{step: openDone, Last: o.writer.Val, Lease: o.lease}
			case retriable(reply.Outcome):
				// The rows say which compare failed, or that the write has landed. No record of
				// the stream lies in this epoch yet, so that the end stays right.
				o.step = o.startOver()
			default:
				o.step = o.refuse(Undecided)
			}
		case openReleaseLease: // If the lease stays behind, this star takes it up again, or it goes with the session.
			if _, answered := o.call.AwaitFunc(t, func() core.Op { return core.Txn(core.If(o.lease), core.Del(o.lease.Key)) }); !answered {
				return core.Working
			}
			*o = Open{step: openDone, Reason: o.Reason}
		case openDone:
			return core.Done
		}
	}
}

// judgeLease says by the row of the lease how the open goes on.
func (o *Open) judgeLease(reply *core.Reply, holder, key string, reopen core.Version) openStep {
	present, definite := reply.Found()
	lease := reply.Row(key).Version
	switch {
	case !definite:
		return o.refuse(Undecided)
	case reopen.Rev != 0 && lease != reopen: // The lease went with the session: others may have led the stream.
		return o.refuse(NotOpen)
	case present && reopen.Rev == 0 && reply.Val != holder:
		return o.refuse(Held)
	case !present: // The descriptor has changed, the put has not landed, or the session went.
		o.took = false
		return o.startOver()
	}
	o.lease, o.took = lease, reopen.Rev == 0
	return openReadWriter
}

// startOver reads every row anew, and returns the step that does so. A lease that this
// open took is kept.
func (o *Open) startOver() openStep {
	if o.tries++; o.tries == verbTries {
		return o.refuse(Undecided)
	}
	*o = Open{tries: o.tries, settled: o.settled, took: o.took, lease: o.lease}
	return openReadStream
}

// refuse says why the stream is not led, and returns the step that ends the open.
func (o *Open) refuse(r Reason) openStep {
	if o.took {
		o.Reason = r
		return openReleaseLease
	}
	*o = Open{Reason: r}
	return openDone
}
