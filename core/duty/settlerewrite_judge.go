package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// judgement says whether a stream of the batch still has to be rewritten.
type judgement uint8

const (
	judgedUnknown judgement = iota // no definite answer
	judgedCovered                  // no: no ref of the stream names a slot of the batch any more
	judgedDeleted                  // no: the stream is deleted, and its teardown removes the refs
	judgedWaiting                  // not now: its refs name missing slots
	judgedMember                   // yes: a ref names a slot of the batch
	judgedDamaged                  // unclear: a ref does not decode
)

// judgeRows is the most refs that a page has when a stream is judged: a batch leaves few.
const judgeRows = 8

// streamLook judges one stream: it reads the descriptor, and then refs, page by page.
type streamLook struct {
	live  bool   // the descriptor was read, and the stream is not deleted
	from  uint64 // the records below this number are rewritten
	waits bool   // a ref names a missing slot
	call  core.Call
}

// judgeStream looks for a ref of this chain within the stream's part of the batch. A ref's
// key is its last record, and a ref names slots of one batch only. So the keys of all refs to
// this batch lie between the stream's first and last record in it. The look goes on until it
// finds one, or has seen them all: a stream without any would take a place in every plan, and
// a plan that is full of such streams never comes to the others.
//
// A deleted stream is left out before the plan is made. Its teardown removes the refs only
// after this marker is resolved. Judged by its refs, the stream would take a place in every
// plan until then.
func (b *rewriteBatch) judgeStream(t core.Turn, e *core.Env, look *streamLook, stream *streamRange, chain *protocol.Chain) (v judgement, answered bool) {
	if !look.live {
		reply, answered := look.call.Await(t, core.Get(keys.Stream(stream.id)))
		if !answered {
			return judgedUnknown, false
		}
		switch present, definite := reply.Found(); {
		case !definite:
			return judgedUnknown, true
		case !present || tombstone(reply.Val):
			look.from = ^uint64(0)
			return judgedDeleted, true
		}
		look.live = true
	}
	for {
		reply, answered := look.call.AwaitFunc(t, func() core.Op {
			from, end := keys.RefRange(stream.id, max(stream.first, look.from))
			if !b.dense {
				end = keys.Ref(stream.id, stream.end-1) + "\x00"
			}
			return core.Scan(from, end, min(judgeRows, e.Dials.ScanPage))
		})
		if !answered || reply.Outcome != core.OK {
			return judgedUnknown, answered
		}
		v, look.from = b.judgeRefs(reply, stream, chain)
		if look.waits = look.waits || v == judgedWaiting; look.waits && v == judgedCovered {
			v = judgedWaiting
		}
		if goesOn := v == judgedCovered || v == judgedWaiting; !goesOn || !reply.More || look.from >= stream.end {
			return v, true
		}
	}
}

// judgeRefs judges a stream by a page of the refs in its part of the batch, and returns where
// the page ends. In a dense era the page goes beyond the batch: end is then as far as the stream
// is known to have no ref to the chain. Refs behind one that names a missing slot count.
func (b *rewriteBatch) judgeRefs(scan *core.Reply, stream *streamRange, chain *protocol.Chain) (v judgement, end uint64) {
	v, lastKey := judgedCovered, keys.Ref(stream.id, stream.end-1)
	for i := range scan.Rows {
		ref, err := plan.DecodeRefRow(scan.Rows[i])
		if scan.Rows[i].Key > lastKey && (err != nil || namesChain(&ref.Ref, chain.Star, chain.Epoch) && ref.First >= stream.end) {
			return v, max(end, stream.end, ref.First)
		}
		end = ref.End
		switch {
		case err != nil:
			return judgedDamaged, end
		case v == judgedMember || !namesChain(&ref.Ref, chain.Star, chain.Epoch):
		case b.namesMissing(&ref.Ref):
			v = judgedWaiting
		default:
			v = judgedMember
		}
	}
	return v, end
}

// namesMissing reports whether a ref names a slot that is missing.
func (b *rewriteBatch) namesMissing(ref *format.Ref) bool {
	return len(b.missing) > 0 && slices.ContainsFunc(ref.Spans, func(s format.Span) bool { return slices.Contains(b.missing, s.Slot) })
}

// namesChain reports whether a ref names slots of a chain.
func namesChain(ref *format.Ref, star string, epoch uint64) bool {
	return ref.Kind == format.SpanRow && ref.Star == star && ref.Epoch == epoch
}

// tombstone reports whether a descriptor says that its stream is deleted. A descriptor that
// does not decode does not say so.
func tombstone(val string) bool {
	s, err := format.DecodeStream(val)
	return err == nil && s.Deleted
}
