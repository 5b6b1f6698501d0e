package journal

import (
	"context"
	"fmt"
	"sort"
	"time"

	"nova/core"
	"nova/core/plain"
	"nova/core/transcript"
)

// Recorder records one machine. It is the witness (driver.Witness) of the driver that runs
// the machine; one goroutine calls its methods.
type Recorder struct {
	journal *Journal
	begin   transcript.Begin
	machine any

	turns        uint64 // how many the machine has taken
	lastNow      core.Ms
	pending      map[core.Path]*core.Op
	spareOps     []*core.Op // memory for pending: most machines always have as many effects in flight
	stateSegment uint64     // Journal.segmentCount when the machine's state was last written
	turnsMissing bool       // turns were dropped since then
	stateSize    int        // length of the state when it was last written
	panicked     bool
	turn         transcript.Turn
}

// Turn records a turn.
func (r *Recorder) Turn(x *core.Exchange, first, done bool) { r.recordTurn(x, first, done, "") }

// panicFlushTimeout bounds how long a panic waits for the disk.
const panicFlushTimeout = 2 * time.Second

// Panicked records the turn in which the machine panicked, and waits until the turn is on
// the disk.
func (r *Recorder) Panicked(x *core.Exchange, first bool, why any) {
	r.panicked = true
	r.recordTurn(x, first, false, fmt.Sprint("panic: ", why))
	ctx, cancel := context.WithTimeout(context.Background(), panicFlushTimeout)
	defer cancel()
	_ = r.journal.Flush(ctx) // no use for an error: the process is about to end by the panic
}

// Ended records how the machine ended.
func (r *Recorder) Ended(err error) {
	if r.panicked {
		return
	}
	why := ""
	if err != nil {
		why = err.Error()
	}
	r.journal.addRecord(&transcript.Record{Kind: transcript.KEnd, End: transcript.End{Root: r.begin.Root, Why: why}})
}

// recordTurn records a turn and, if the journal needs the machine's state again, the state
// behind the turn. Between two turns the state is complete.
func (r *Recorder) recordTurn(x *core.Exchange, first, done bool, panicText string) {
	r.turns++
	r.lastNow = x.Now
	t := &r.turn
	*t = transcript.Turn{Root: r.begin.Root, N: r.turns, Now: x.Now, First: first, Out: x.Effects, Done: done, Panic: panicText}
	if !first {
		t.At = x.Event.Path
		t.Reply = transcript.Blank(core.KReadTail, x.Event.Reply) // the effect is not known: hide its bytes
		if op, ok := r.pending[t.At]; ok {
			t.Reply = transcript.Blank(op.Kind, x.Event.Reply)
			r.spareOps = append(r.spareOps, op)
			delete(r.pending, t.At)
		}
	}
	for i := range x.Effects {
		var op *core.Op
		if n := len(r.spareOps); n > 0 {
			op, r.spareOps = r.spareOps[n-1], r.spareOps[:n-1]
		} else {
			op = new(core.Op)
		}
		*op = x.Effects[i].Op
		r.pending[x.Effects[i].Path] = op
	}
	segment := r.journal.segmentCount.Load()
	if !r.journal.addTurn(t) {
		r.turnsMissing = true
	} else if (r.turnsMissing || segment != r.stateSegment) && !done && panicText == "" {
		r.recordState(segment)
	}
	t.Out, t.Reply = nil, core.Reply{} // the exchange uses both again
}

// recordState records the machine's state, if the buffer has room for it.
func (r *Recorder) recordState(segment uint64) {
	if !r.journal.hasRoom(r.stateSize) {
		return
	}
	s := transcript.State{Begin: r.begin, N: r.turns, Now: r.lastNow, Shape: plain.Shape(r.machine), Bytes: string(plain.Append(nil, r.machine))}
	s.Pending = make([]core.Effect, 0, len(r.pending))
	for at, op := range r.pending {
		s.Pending = append(s.Pending, core.Effect{Path: at, Op: *op})
	}
	sort.Slice(s.Pending, func(i, k int) bool { return s.Pending[i].Path.Less(s.Pending[k].Path) })
	b := transcript.Append(nil, &transcript.Record{Kind: transcript.KState, State: s})
	r.stateSize = len(b)
	if len(b) > transcript.MaxRecord || !r.journal.addFrame(func(to []byte) []byte { return append(to, b...) }) {
		r.turnsMissing = true
		return
	}
	r.stateSegment, r.turnsMissing = segment, false
}
