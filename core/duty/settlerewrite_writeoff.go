package duty

import (
	"fmt"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// writeOff gives up slots whose loss an operator has accepted, and which every store has just called
// absent once more.
// Invariant: after Done no ref of a live stream names one of the slots.
//
//  1. Find the next refs that name one (spanFinder).
//  2. Read the descriptor of each ref's stream.
//  3. Split the ref: one part says that its records are lost, and the others stay as they are.
//
// After Again, what was split stays split. Broken means that a ref or a descriptor does not decode;
// every other ref is split.
type writeOff struct {
	spanFinder
	step       writeOffStep
	descriptor core.Version // of the first ref's stream
}

type writeOffStep uint8

const (
	writeOffFindRefs writeOffStep = iota
	writeOffReadStream
	writeOffSplitRef
)

// Step writes the slots off.
func (w *writeOff) Step(t core.Turn, e *core.Env, era *SettleRewrite, slots slotSet) core.Verdict {
	for {
		switch core.AtStep(&t, w.step) {
		case writeOffFindRefs:
			if v := w.next(t, e, era, slots); v != core.Done || len(w.refs) == 0 {
				return v
			}
			w.step = writeOffReadStream
		case writeOffReadStream: // The refs of a deleted stream are left to its teardown.
			if len(w.refs) == 0 {
				w.step = writeOffFindRefs
				continue
			}
			key := keys.Stream(w.refs[0].Spans[0].Chunk.Stream)
			reply, answered := w.call.Await(t, core.Get(key))
			if !answered {
				return core.Working
			}
			present, definite := reply.Found()
			if !definite {
				return core.Again
			}
			w.descriptor, w.step = reply.Row(key).Version, writeOffSplitRef
			stream, err := format.DecodeStream(reply.Val)
			if present && err != nil { // It may be a tombstone.
				w.why = protocol.Undecoded(key, err)
			}
			if err != nil || stream.Deleted {
				w.refs, w.step = w.refs[1:], writeOffReadStream
			}
		case writeOffSplitRef:
			parts, _ := plan.SplitLost(&w.refs[0].Ref, slots.has)
			if _, v := w.commit(t, func() core.Op { return w.splitRef(parts, era.lease) }); v != core.Done {
				return v
			}
			for i := range parts {
				if p := &parts[i]; p.Kind == format.CatalogRow { // This part says that its records are lost.
					t.NoteOf(core.NoteLost, int64(p.End-p.First), fmt.Sprintf("%s: records %d to %d", w.descriptor.Key, p.First, p.End-1))
				}
			}
			w.refs, w.step = w.refs[1:], writeOffReadStream
		}
	}
}

// splitRef returns the transaction that replaces the first ref by its parts.
func (w *writeOff) splitRef(parts []format.Ref, lease core.Version) core.Op {
	ref := &w.refs[0]
	writes := []core.Write{core.If(w.descriptor), core.If(lease), core.If(ref.Version)}
	for i := range parts {
		writes = append(writes, core.Put(keys.Ref(ref.Spans[0].Chunk.Stream, parts[i].End-1), parts[i].Encode()))
	}
	return core.Txn(writes...)
}
