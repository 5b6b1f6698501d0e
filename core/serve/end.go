package serve

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// FindEnd finds the end of a stream without its leader and without a write. Reads use it while the
// metastore is full, when no star can open a stream or absorb a slot.
//
// Done: either Reason is None, and the end is at or above every record that was acknowledged before
// the first step, and above none that is not committed; or Reason says why there is no answer.
// Again: nothing definite, or the stream's chain changed too often.
//
// One case is undecidable. A slot of an open chain that has lost a replica looks like one that is
// still being written, unless a batch marker lists it or a slot at least one pipeline further
// exists. Without such a proof, the end is reported before it.
type FindEnd struct {
	verb
	step   endStep
	chain  protocol.Chain
	head   format.ChainHead
	proven uint64 // the slots below are committed, by the cut or by a batch marker
	slot   uint64 // the next one to read
	window int    // slots from there on that are being read
	reads  core.Group[committedSlot]
	found  core.Results[committedSlot]
	doubt  Reason // why that slot gave no footer, though it may be committed
	result ChainFooters

	Tail    Tail
	Extents []Extent     // committed and not absorbed; they touch, and end at Tail.Next; immutable
	Footers ChainFooters // for KnownFooters.With
}

type endStep uint8

const (
	endReadWriter endStep = iota
	endReadHead
	endReadAbsorbed
	endReadChain
	endReadSlots
	endReadHeadAgain
	endReadStream
	endDone
	endReadMarker
)

// Step finds the end of stream id. It reads no slot that is known, and known must not change.
func (f *FindEnd) Step(t core.Turn, e *core.Env, id uint64, known KnownFooters) core.Verdict {
	for {
		changed := false
		switch core.AtStep(&t, f.step) {
		case endReadWriter:
			writer, reason, v := lookup(&f.call, t, keys.Writer(id), format.DecodeWriter)
			if reason != None {
				return f.end(reason, v)
			}
			w := &writer.Val
			f.chain, f.Tail = protocol.Chain{Star: w.Star, Epoch: w.Epoch}, Tail{Next: w.End, Timestamp: w.Timestamp}
			if f.step = endReadHead; w.Epoch == 0 {
				f.step = endReadStream
			}
		case endReadHead:
			head, reason, v := lookup(&f.call, t, keys.ChainHead(f.chain.Star, f.chain.Epoch), format.DecodeChainHead)
			if reason != None {
				return f.end(reason, v)
			}
			f.head, f.slot, f.step = head.Val, head.Val.Checkpoint, endReadAbsorbed
		case endReadAbsorbed: // Read after the head, the writer record covers every slot below the checkpoint.
			writer, reason, v := lookup(&f.call, t, keys.Writer(id), format.DecodeWriter)
			if reason != None {
				return f.end(reason, v)
			}
			w := &writer.Val
			changed = w.Star != f.chain.Star || w.Epoch != f.chain.Epoch
			f.Tail, f.step = Tail{Next: w.End, Timestamp: w.Timestamp}, endReadStream
			if f.head.State == format.ChainOpen || f.head.State == format.ChainCut {
				f.step = endReadChain
			}
		case endReadChain:
			chain, reason, v := lookup(&f.call, t, keys.ChainConst(f.chain.Star, f.chain.Epoch), format.DecodeChainConst)
			if reason != None {
				return f.end(reason, v)
			}
			changed = chain.Rev == 0
			f.chain.Const, f.proven, f.step = chain.Val, f.head.Cut, endReadSlots
			if f.head.State == format.ChainOpen {
				f.step = endReadMarker
			}
		case endReadMarker:
			marker, v := f.chain.ReadListed(&f.call, t, e, f.head.Checkpoint)
			if v == core.Broken {
				return f.end(Damaged, core.Done)
			}
			if v != core.Done {
				return v
			}
			f.proven, f.step = protocol.ListedEnd(&marker), endReadSlots
		case endReadSlots:
			if !f.readSlots(t, e, id, known) {
				return core.Working
			}
			f.step = endReadHeadAgain
		case endReadHeadAgain:
			head, reason, v := lookup(&f.call, t, keys.ChainHead(f.chain.Star, f.chain.Epoch), format.DecodeChainHead)
			if reason != None {
				return f.end(reason, v)
			}
			// A slot may have landed above a new cut. One that is absorbed by now may be deleted.
			changed = head.Val.State != f.head.State || head.Val.Checkpoint > f.slot
			f.step = endReadStream
		case endReadStream: // The descriptor comes last: a live stream shows that no teardown had purged the other rows.
			_, reason, v := readStream(&f.call, t, id)
			switch {
			case reason != None:
				return f.end(reason, v)
			case f.doubt == Undecided:
				return core.Again
			}
			return f.end(f.doubt, core.Done)
		case endDone:
			return core.Done
		}
		if changed {
			*f = FindEnd{verb: verb{tries: f.tries + 1}}
			if f.tries == verbTries {
				return core.Again
			}
		}
	}
}

// readSlots follows the stream through the committed slots, and reports whether it has come to
// their end, or to one that is in doubt.
func (f *FindEnd) readSlots(t core.Turn, e *core.Env, id uint64, known KnownFooters) bool {
	open, before := f.head.State == format.ChainOpen, known.of(&f.chain)
	if len(f.result.Footers) == 0 {
		f.result = before.from(f.slot)
		for _, footer := range f.result.Footers {
			f.add(id, footer)
		}
	}
	for f.doubt == None && (open || f.slot < f.head.Cut) {
		if f.reads.Idle() {
			f.window = f.nextWindow(e)
			f.found.Make(f.window)
		}
		if !f.reads.Run(t, f.window, f.window, func(i int, read *committedSlot, t core.Turn) bool {
			slot := f.slot + uint64(i)
			done := read.Step(t, e, &f.chain, slot, slot < f.proven)
			f.found.Set(i, committedSlot{footer: read.footer, doubt: read.doubt})
			return done
		}) {
			return false
		}
		f.reads = core.Group[committedSlot]{}
		for _, read := range f.found.All() {
			if f.doubt = read.doubt; read.footer == "" {
				return true
			}
			f.result.add(read.footer)
			if f.add(id, read.footer); f.doubt != None {
				return true
			}
		}
	}
	return true
}

// nextWindow is how many slots are read at once. It doubles up to Dials.SlotsAhead, because most
// chains have few slots that are not absorbed, and a busy one has thousands.
func (f *FindEnd) nextWindow(e *core.Env) int {
	n := max(1, min(2*f.window, e.Dials.SlotsAhead))
	if f.head.State != format.ChainOpen {
		n = int(min(uint64(n), f.head.Cut-f.slot))
	}
	return n
}

// add takes the chunks of the next slot that continue the stream.
func (f *FindEnd) add(id uint64, footer format.Footer) {
	for i := range footer.Len() {
		c := footer.Chunk(i)
		if c.Stream != id || c.First < f.Tail.Next {
			continue
		}
		if c.First > f.Tail.Next {
			f.doubt = Missing
			break
		}
		x := extentOf(&c, nil)
		for k := range f.chain.Const.Stores {
			x.At = append(x.At, f.chain.Slot(k, f.slot))
		}
		f.Extents, f.Tail = append(slices.Clip(f.Extents), x), Tail{Next: c.End(), Timestamp: c.LastTimestamp}
	}
	f.slot++
}

// end gives the answer if the verdict is Done. If not, there is none yet.
func (f *FindEnd) end(r Reason, v core.Verdict) core.Verdict {
	switch {
	case v != core.Done:
	case r != None:
		*f = FindEnd{step: endDone, verb: verb{Reason: r}}
	default:
		*f = FindEnd{step: endDone, Tail: f.Tail, Extents: f.Extents, Footers: f.result}
	}
	return v
}
