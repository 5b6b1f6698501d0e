package protocol

import (
	"cmp"
	"slices"
	"sort"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// SlotFooter is one slot of a batch: where its footer lies, and the footer.
type SlotFooter struct {
	Slot   uint64
	Window format.FooterWindow
	Footer format.Footer
}

// Batch is the committed slots that one Absorb absorbs: the slots from the checkpoint on,
// without a hole, at most Dials.BatchSlots.
type Batch struct {
	Chain *Chain
	Slots []SlotFooter
	Claim core.Version // of the settler; Rev 0: the chain's own star absorbs, and holds no claim
	// Restoring means that the writer records are those of a backup, which may lack the claims of
	// streams. A stream moves to the batch's chain if the batch begins with its next record.
	Restoring bool
	Dropped   []uint64 // streams whose chunks a restore leaves without refs
	// AfterLoss means that a person has accepted the loss of a slot of the chain. Records that are
	// missing before a chunk are then marked as lost.
	AfterLoss bool
	// Streams is how many the chain's star has in memory; 0: another process absorbs.
	Streams int
	// Pause is the time between two transactions of rows, so that a long batch is no burst.
	Pause core.Ms
	// Halt ends the absorb with Again before its next transaction of rows.
	Halt bool
}

func (b *Batch) first() uint64 { return b.Slots[0].Slot }
func (b *Batch) end() uint64   { return b.Slots[len(b.Slots)-1].Slot + 1 }

func (b *Batch) isLong(e *core.Env) bool { return len(b.Slots) > ShortBatch(&e.Dials) }

// absorbTries bounds how often a batch starts over.
const absorbTries = 8

// Absorb makes the records of a batch of slots visible: for every stream in them it writes
// span rows, which say which slot holds which sequence numbers. The live star absorbs, and
// so does settlement (docs/internals/protocols.md, section 2).
//
// Every transaction compares the chain's head as it was read: nothing is absorbed from a
// chain that somebody else has moved on (G15). The last transaction also compares the
// batch marker: the checkpoint covers no slot that owes a rewrite without a marker that
// says so (G14).
//
// Done: the slots are absorbed, by whomever. Again: another absorber or another epoch was
// there, or nothing definite came back. Broken: the slots do not continue what is absorbed,
// or a row does not decode. Whatever the verdict, the slots below Checkpoint need no
// absorbing.
type Absorb struct {
	step      absorbStep
	call      core.Call
	tries     uint8
	share     absorbShare
	head      Row[format.ChainHead]
	marker    Row[format.BatchMarker] // its value is what the marker holds, or is about to hold
	scheduled core.Ms                 // the time of the marker's schedule row, if one stands

	order    []batchChunk    // every chunk of the batch by stream, slot, position; immutable
	commands []streamCommand // by stream, then in the order of writing; immutable
	next     int             // index into order: the first chunk that no committed transaction covers
	streams  []uint64        // of the next transaction; immutable
	reads    core.Group[core.Call]
	rows     core.Results[readRow] // those of streamRows for each stream
	txn      absorbTxn

	Checkpoint uint64 // the chain's, as it was read last; 0: never
	Streams    int    // that were looked at, each once for every transaction that it was read for
	Unfit      uint64 // the stream because of which a restore's batch is Broken; 0: none
}

type absorbStep uint8

const (
	absorbReadHead absorbStep = iota
	absorbReadMarker
	absorbArmMarker
	absorbChooseStreams
	absorbReadStreams
	absorbDeriveRows
	absorbWriteRows
	absorbMoveCheckpoint
	absorbGiveUp
	absorbPause
)

// streamRows is how many rows are read of each stream: its descriptor, its writer record and,
// if a command trims the stream, its watermark.
const streamRows = 3

// streamCommand is the command of a chunk of the batch.
type streamCommand struct {
	stream uint64
	end    uint64 // sequence number after the chunk's last record
	format.Command
}

// batchChunk says where a chunk of the batch stands.
type batchChunk struct {
	stream uint64
	slot   uint32 // index into Batch.Slots
	chunk  uint32 // index into the slot's footer
}

// readRow is a row of a stream, as it was read.
type readRow struct {
	row      core.Row
	definite bool // the read had a definite answer
}

// absorbTxn is the transaction of some streams, and what holds once it has committed.
type absorbTxn struct {
	writes  []core.Write       // immutable
	next    int                // index into order: the first chunk behind these streams
	marked  bool               // the marker is written too, for a stream has crossed the size trigger
	marker  format.BatchMarker // what the marker then holds
	dropped int64              // chunks that need no ref
}

// Step absorbs the batch.
func (a *Absorb) Step(t core.Turn, e *core.Env, b *Batch) core.Verdict {
	c := b.Chain
	for {
		switch core.AtStep(&t, a.step) {
		case absorbReadHead: // 1. The head must be at the batch's first slot.
			head, v := Read(&a.call, t, keys.ChainHead(c.Star, c.Epoch), format.DecodeChainHead)
			if v != core.Done {
				return v
			}
			a.head, a.Checkpoint = head, head.Val.Checkpoint
			switch {
			case a.Checkpoint >= b.end():
				return core.Done
			case a.Checkpoint != b.first():
				t.Explain("the chain's checkpoint is not at the first slot of its batch")
				return core.Again
			case b.Claim.Rev == 0 && head.Val.State != format.ChainOpen:
				t.Explain("the chain was cut, so its settler absorbs the rest")
				return core.Again
			}
			a.step = absorbReadMarker
		case absorbReadMarker: // 2. Arm the batch marker, over the slots that it holds already.
			marker, v := Lookup(&a.call, t, keys.DueDenorm(c.shard(e), c.Star, c.Epoch, b.first()), format.DecodeBatchMarker)
			if v != core.Done {
				return v
			}
			a.marker = marker
			a.step = absorbArmMarker
			if a.addSlots(t.Now, e, b) {
				a.step = absorbChooseStreams
			}
		case absorbArmMarker:
			r, answered := a.call.AwaitFunc(t, func() core.Op { return core.Txn(a.armMarker(e, b)...) })
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK {
				a.step = a.startOver(r.Outcome)
				continue
			}
			a.marker.Rev, a.scheduled, a.step = r.Rev, a.marker.Val.Ready, absorbChooseStreams
		case absorbChooseStreams: // 3. Write the rows, of some streams at a time, ascending by id.
			if a.order == nil {
				a.order, a.commands = a.share.chunks(b), commandsOf(b)
			}
			if a.next >= len(a.order) {
				a.order, a.commands, a.step = nil, nil, absorbMoveCheckpoint
				continue
			}
			if b.Halt {
				return core.Again
			}
			a.streams = nextStreams(a.order, a.next, e.Dials.StreamsPerTxn)
			a.rows.Make(streamRows * len(a.streams))
			a.step = absorbReadStreams
		case absorbReadStreams:
			if !a.readStreams(t) {
				return core.Working
			}
			a.reads, a.step = core.Group[core.Call]{}, absorbDeriveRows
		case absorbDeriveRows:
			v := a.deriveRows(t.Now, e, b)
			a.rows.Make(0)
			if v == core.Again && b.isLong(e) { // A new Absorb would begin with the first stream.
				a.step = a.startOver(core.Unknown)
				continue
			}
			if v == core.Again {
				t.Explain("a stream's rows could not be read, or the stream was torn down or opened elsewhere")
			}
			if v != core.Done {
				return v
			}
			if a.step = absorbWriteRows; len(a.txn.writes) == 0 { // Everything was dropped.
				a.finishStreams(t)
				a.step = absorbChooseStreams
			}
		case absorbWriteRows:
			r, answered := a.call.Await(t, core.Txn(a.txn.writes...))
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK {
				a.step = a.startOver(r.Outcome)
				continue
			}
			if a.txn.marked {
				a.marker.Val, a.marker.Rev, a.scheduled = a.txn.marker, r.Rev, a.txn.marker.Ready
			}
			a.finishStreams(t)
			if b.isLong(e) { // It has hundreds of transactions.
				a.tries = 0
			}
			if a.step = absorbChooseStreams; b.Pause > 0 && a.next < len(a.order) {
				a.step = absorbPause
			}
		case absorbPause:
			if _, answered := a.call.Await(t, core.Wait(t.Now+b.Pause)); !answered {
				return core.Working
			}
			a.step = absorbChooseStreams
		case absorbMoveCheckpoint: // 4. Over the head and the marker as they were read.
			if a.share.noCheckpoint {
				return core.Done
			}
			r, answered := a.call.AwaitFunc(t, func() core.Op {
				head := a.head.Val
				head.Checkpoint = b.end()
				ws := append(a.guards(b), core.If(a.marker.Version))
				return core.Txn(append(ws, core.Put(a.head.Key, head.Encode()))...)
			})
			if !answered {
				return core.Working
			}
			if r.Outcome != core.OK {
				a.step = a.startOver(r.Outcome)
				continue
			}
			a.Checkpoint = b.end()
			t.Note(core.NoteAbsorbed, int64(len(b.Slots)))
			return core.Done
		case absorbGiveUp:
			return core.Again
		}
	}
}

// startOver is the step after a transaction that did not go through. A compare that failed
// and a reply that was lost lead back to the head: what is absorbed already is then
// dropped, so that nothing is absorbed twice.
func (a *Absorb) startOver(o core.Outcome) absorbStep {
	a.txn = absorbTxn{}
	if a.tries++; a.tries < absorbTries && (o == core.Conflict || o == core.Unknown) {
		return absorbReadHead
	}
	return absorbGiveUp
}

// finishStreams goes on behind the streams whose transaction has committed.
func (a *Absorb) finishStreams(t core.Turn) {
	if n := a.txn.dropped; n > 0 {
		t.Note(core.NoteAbsorbDropped, n)
	}
	a.Streams += len(a.streams)
	a.next, a.streams, a.txn = a.txn.next, nil, absorbTxn{}
}

// guards are the compares that every transaction of the batch carries.
func (a *Absorb) guards(b *Batch) []core.Write {
	ws := append(make([]core.Write, 0, 8), core.If(a.head.Version))
	if b.Claim.Rev != 0 {
		ws = append(ws, core.If(b.Claim))
	}
	return ws
}

// readStreams reads the rows of each stream.
func (a *Absorb) readStreams(t core.Turn) bool {
	n := streamRows * len(a.streams)
	return a.reads.Run(t, n, n, func(i int, m *core.Call, t core.Turn) bool {
		id := a.streams[i/streamRows]
		key := keys.Stream(id)
		switch i % streamRows {
		case 1:
			key = keys.Writer(id)
		case 2:
			if key = keys.Trim(id); !a.trims(id) {
				a.rows.Set(i, readRow{definite: true})
				return true
			}
		}
		r, answered := m.Await(t, core.Get(key))
		if answered {
			_, definite := r.Found()
			a.rows.Set(i, readRow{r.Row(key), definite})
		}
		return answered
	})
}

// trims reports whether a command of the batch trims a stream.
func (a *Absorb) trims(id uint64) bool {
	return slices.ContainsFunc(a.commandsFor(id), func(c streamCommand) bool { return c.Trim > 0 })
}

// commandsFor is the batch's commands for one stream.
func (a *Absorb) commandsFor(id uint64) []streamCommand {
	from := sort.Search(len(a.commands), func(i int) bool { return a.commands[i].stream >= id })
	end := sort.Search(len(a.commands), func(i int) bool { return a.commands[i].stream > id })
	return a.commands[from:end]
}

// commandsOf lists the commands of a batch by stream, then in the order of writing.
func commandsOf(b *Batch) (commands []streamCommand) {
	for i := range b.Slots {
		f := b.Slots[i].Footer
		for _, c := range f.Commands() {
			chunk := f.Chunk(c.Chunk)
			commands = append(commands, streamCommand{chunk.Stream, chunk.End(), c.Command})
		}
	}
	slices.SortStableFunc(commands, func(x, y streamCommand) int { return cmp.Compare(x.stream, y.stream) })
	return commands
}

// chunks is the share's chunks of the batch by stream, then in the order of writing.
func (s absorbShare) chunks(b *Batch) (order []batchChunk) {
	for i := range b.Slots {
		f := b.Slots[i].Footer
		for k := range f.Len() {
			if stream := f.Chunk(k).Stream; !s.limited || stream%absorbLanes == s.lane {
				order = append(order, batchChunk{stream, uint32(i), uint32(k)})
			}
		}
	}
	slices.SortFunc(order, func(x, y batchChunk) int {
		if x.stream != y.stream {
			return cmp.Compare(x.stream, y.stream)
		}
		return cmp.Or(cmp.Compare(x.slot, y.slot), cmp.Compare(x.chunk, y.chunk))
	})
	return order
}

// nextStreams is the streams whose chunks begin at order[from], at most limit.
func nextStreams(order []batchChunk, from, limit int) (ids []uint64) {
	for _, c := range order[from:] {
		if n := len(ids); n == 0 || ids[n-1] != c.stream {
			if n == limit {
				break
			}
			ids = append(ids, c.stream)
		}
	}
	return ids
}
