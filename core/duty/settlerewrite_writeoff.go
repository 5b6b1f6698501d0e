package duty

import (
	"fmt"
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
	"nova/core/protocol"
)

// writeOff gives up slots of one chain whose loss a person has accepted, and which every store has
// just called absent once more. Each ref of a live stream that names one of the slots is split: one
// part says that its records are lost, and the other parts stay as they are.
//
// A slot that is gone has no footer to say which streams it held. So every ref of the cluster is
// read, page by page. That may take longer than any other job, so the era's lease is renewed.
//
// After Done no ref of a live stream names one of the slots. Again means that an answer was not
// definite, or that a row has changed; what was split stays split. Broken means that some ref does
// not decode, and may name one of the slots; every other ref is split.
type writeOff struct {
	task
	step        writeOffStep
	lastStream  uint64        // the highest stream id of the cluster
	firstStream uint64        // refs of the streams [firstStream, rangeEnd) are read now
	emptyRanges uint8         // in a row; each doubles the next, for a restore leaves a wide gap in the ids
	afterRef    string        // the key of the last ref of these streams that was read; "": none
	refs        []plan.RefRow // refs of the last page that name one of the slots; immutable
	currentRef  int           // index of the ref that is being split
	descriptor  core.Version  // of the current ref's stream

	// With onlyFinds nothing is given up: found gets the chunks that refs name in the slots.
	onlyFinds bool
	found     []format.Chunk // immutable
}

type writeOffStep uint8

const (
	writeOffReadCounters writeOffStep = iota
	writeOffReadRefs
	writeOffReadStream
	writeOffSplitRef
)

// A page has at most writeOffRefs refs, of writeOffStreams streams. The streams are limited too,
// because etcd counts all rows of a range, whatever the limit.
const (
	writeOffStreams = 64
	writeOffRefs    = 256
)

// Step writes the slots off. The slots ascend.
func (w *writeOff) Step(t core.Turn, e *core.Env, era *SettleRewrite, slots []uint64) core.Verdict {
	for {
		switch core.AtStep(&t, w.step) {
		case writeOffReadCounters:
			// They say which stream ids were given out. Later streams never have a ref to these
			// slots.
			counters, v := w.scan(t, func() core.Op {
				from, end := keys.StreamCountersRange()
				return core.Scan(from, end, keys.StreamCounters)
			})
			if v != core.Done {
				return v
			}
			for _, row := range counters.Rows {
				last, err := format.DecodeNumber(row.Val)
				if err != nil {
					w.why = fmt.Sprintf("row %s does not decode: %v: restore it", row.Key, err)
					return core.Broken
				}
				w.lastStream = max(w.lastStream, last)
			}
			w.step = writeOffReadRefs
		case writeOffReadRefs:
			if w.firstStream > w.lastStream {
				if w.why != "" {
					return core.Broken
				}
				return core.Done
			}
			if !w.call.Sent() {
				if v := era.renewLease(t, e); v != core.Done {
					return v
				}
			}
			reply, answered := w.call.AwaitFunc(t, func() core.Op { return w.scanRefs(&e.Dials) })
			if !answered {
				return core.Working
			}
			if reply.Outcome != core.OK {
				return core.Again
			}
			w.takePage(&e.Dials, reply, &era.chain, slots)
			w.step = writeOffReadStream
		case writeOffReadStream: // The refs of a deleted stream are left to its teardown.
			if w.currentRef == len(w.refs) {
				w.step = writeOffReadRefs
				continue
			}
			key := keys.Stream(w.refs[w.currentRef].Spans[0].Chunk.Stream)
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
				w.currentRef, w.step = w.currentRef+1, writeOffReadStream
			}
		case writeOffSplitRef:
			parts, _ := plan.SplitLost(&w.refs[w.currentRef].Ref, isOneOf(slots))
			if _, v := w.commit(t, func() core.Op { return w.splitRef(parts, era.lease) }); v != core.Done {
				return v
			}
			for i := range parts {
				if p := &parts[i]; p.Kind == format.CatalogRow { // This part says that its records are lost.
					t.NoteOf(core.NoteLost, int64(p.End-p.First), fmt.Sprintf("%s: records %d to %d", w.descriptor.Key, p.First, p.End-1))
				}
			}
			w.currentRef, w.step = w.currentRef+1, writeOffReadStream
		}
	}
}

// maxEmptyRanges bounds how often a range of streams doubles.
const maxEmptyRanges = 16

func (w *writeOff) rangeEnd(d *core.Dials) uint64 {
	return w.firstStream + uint64(d.Limit(writeOffStreams))<<w.emptyRanges
}

// scanRefs returns the read of the next page of refs.
func (w *writeOff) scanRefs(d *core.Dials) core.Op {
	from, end := keys.Ref(w.firstStream, 0), keys.Ref(w.rangeEnd(d), 0)
	if w.afterRef != "" {
		from = w.afterRef + "\x00"
	}
	return core.Scan(from, end, d.Limit(writeOffRefs))
}

// takePage keeps the refs of a page that name one of the slots.
func (w *writeOff) takePage(d *core.Dials, page *core.Reply, chain *protocol.Chain, slots []uint64) {
	w.refs, w.currentRef = nil, 0
	for i := range page.Rows {
		w.afterRef = page.Rows[i].Key
		ref, err := plan.DecodeRefRow(page.Rows[i])
		if err != nil {
			w.why = err.Error()
			continue
		}
		if _, n := plan.SplitLost(&ref.Ref, isOneOf(slots)); n > 0 && namesChain(&ref.Ref, chain.Star, chain.Epoch) {
			w.refs = append(w.refs, ref)
		}
	}
	for ; w.onlyFinds && len(w.refs) > 0; w.refs = w.refs[1:] {
		for _, span := range w.refs[0].Spans {
			if isOneOf(slots)(span.Slot) {
				w.found = append(slices.Clip(w.found), span.Chunk)
			}
		}
	}
	if page.More {
		return
	}
	empty := w.afterRef == ""
	w.firstStream, w.afterRef = w.rangeEnd(d), ""
	if w.emptyRanges = min(w.emptyRanges+1, maxEmptyRanges); !empty {
		w.emptyRanges = 0
	}
}

// splitRef returns the transaction that replaces the current ref by its parts.
func (w *writeOff) splitRef(parts []format.Ref, lease core.Version) core.Op {
	ref := &w.refs[w.currentRef]
	writes := []core.Write{core.If(w.descriptor), core.If(lease), core.If(ref.Version)}
	for i := range parts {
		writes = append(writes, core.Put(keys.Ref(ref.Spans[0].Chunk.Stream, parts[i].End-1), parts[i].Encode()))
	}
	return core.Txn(writes...)
}

// isOneOf returns a function that reports whether a slot is one of the slots, which ascend.
func isOneOf(slots []uint64) func(uint64) bool {
	return func(slot uint64) bool {
		_, found := slices.BinarySearch(slots, slot)
		return found
	}
}
