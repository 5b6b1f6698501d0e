package serve

import (
	"slices"

	"nova/core"
	"nova/core/plan"
	"nova/core/protocol"
)

// absorber is the star's own absorbing. What is committed becomes visible once AbsorbEvery
// has passed, or SettleBatch slots wait.
//
// An absorb writes two rows for each stream, however many chunks it has. So a star whose absorbs
// exceed Dials.AbsorbRate waits until its average is back at that rate, and then absorbs all that
// has come as one long batch (decision 0180).
type absorber struct {
	backlog []protocol.SlotFooter // committed and not absorbed, ascending from the checkpoint; immutable
	weight  int64                 // of the backlog: see plan.SlotWeight
	timer   core.Call             // runs while something waits
	ticks   core.Ms               // of the timer, since the time last came
	due     bool                  // the time has come
	again   bool                  // the last batch brought nothing: the next begins when the time has come
	batch   int                   // slots of the batch that is being absorbed; 0: none
	streams int                   // that the star had in memory when that batch began
	absorb  protocol.Absorb
	broken  bool // the backlog cannot be absorbed

	paidAt core.Ms // when the absorbs so far would have ended at Dials.AbsorbRate
	long   bool    // the next batch is the whole backlog
	filled int64   // fill when the running long batch began
}

// room reports whether more slots may be committed: the backlog holds four batches, or two long ones.
func (a *absorber) room(e *core.Env) bool {
	switch n := len(a.backlog); {
	case n < 4*protocol.ShortBatch(&e.Dials):
		return true
	case a.long:
		return !a.fills(e, 4) && !a.outruns(e, headStart)
	default:
		return n < 4*e.Dials.SettleBatch && !a.isHeavy(e, 4)
	}
}

// isHeavy reports whether the backlog has so many quarters of Dials.BacklogBytes, which bounds any
// batch that is longer than protocol.ShortBatch.
func (a *absorber) isHeavy(e *core.Env, quarters int64) bool {
	return 4*a.weight >= quarters*e.Dials.BacklogBytes
}

// headStart is how far the backlog may be ahead of a long batch, in thousandths of its room.
const headStart = 250

// outruns reports whether the backlog uses up its room before the running long batch ends. Appends
// then go at the pace of the batch: each waits briefly, and none waits for the batch's end.
func (a *absorber) outruns(e *core.Env, ahead int64) bool {
	room := min(1000-a.filled, 500) // The next batch must leave room too.
	share := ahead + (1000-ahead)*a.absorb.Progress()/1000
	return a.batch > 0 && 1000*(a.fill(e)-a.filled) > room*share
}

// fill is how much the backlog has of what it may hold between long batches, in thousandths.
func (a *absorber) fill(e *core.Env) int64 {
	return max(int64(1000*len(a.backlog)/e.Dials.BacklogSlots), 1000*a.weight/e.Dials.BacklogBytes)
}

// fills reports whether the backlog has so many quarters of what it may hold.
func (a *absorber) fills(e *core.Env, quarters int) bool {
	return a.fill(e) >= 250*int64(quarters)
}

// exceedsRate reports whether the next batch has to wait for Dials.AbsorbRate. A clock that was set
// back makes nothing wait.
func (a *absorber) exceedsRate(now core.Ms, e *core.Env) bool {
	return a.paidAt > now+e.Dials.AbsorbEvery && a.paidAt <= now+e.Dials.AbsorbAtMost
}

func (a *absorber) add(e *core.Env, s protocol.SlotFooter) {
	a.backlog, a.weight = append(slices.Clip(a.backlog), s), a.weight+plan.SlotWeight(&e.Dials, s.Footer)
}

// forget drops the backlog: whoever settles the chain absorbs it.
func (a *absorber) forget() { *a = absorber{timer: a.timer} }

// keepTime runs in every phase of the star, since a wait in flight is never abandoned. So a closing
// star waits for the timer, which therefore counts AbsorbEvery in ticks of about a second. It reports progress.
func (a *absorber) keepTime(t core.Turn, e *core.Env) (moved bool) {
	core.AtStep(&t, starAwaitAbsorb)
	if !a.timer.Sent() && (len(a.backlog) == 0 || a.due) {
		return false
	}
	ticks := max(e.Dials.AbsorbEvery/1000, 1)
	if _, answered := a.timer.Await(t, core.Wait(t.Now+e.Dials.AbsorbEvery/ticks)); !answered {
		return false
	}
	if a.ticks++; a.ticks >= ticks || a.again {
		a.ticks, a.due, a.again = 0, len(a.backlog) > 0 && !a.exceedsRate(t.Now, e), false
	}
	return true
}

// nextBatch is how many slots the batch has that begins now; 0: none begins. With hurry it does not
// wait for its time.
func (a *absorber) nextBatch(e *core.Env, hurry bool) int {
	n, full := min(len(a.backlog), e.Dials.SettleBatch), len(a.backlog) >= e.Dials.SettleBatch
	if a.long {
		n, full = min(len(a.backlog), e.Dials.BatchSlots()), a.fills(e, 2)
	} else if n >= protocol.ShortBatch(&e.Dials) && a.isHeavy(e, 1) {
		full = true
	}
	if a.again || a.broken || !a.due && !hurry && !full {
		return 0
	}
	return n
}

// pauseShare divides the time that a long batch has by Dials.AbsorbRate: it pauses for this part.
const pauseShare = 4

// advance absorbs, and reports progress. With halt it begins no new batch, and gives a long one up.
// Doubt means that the star has to look whether the chain is still its own.
func (a *absorber) advance(t core.Turn, e *core.Env, c *protocol.Chain, streams *openStreams, hurry, halt bool) (moved, doubt bool) {
	d := &e.Dials
	if a.batch == 0 {
		n := a.nextBatch(e, hurry)
		if halt || n == 0 {
			return false, false
		}
		a.batch, a.due, a.streams = n, false, streams.count()
		if a.long {
			a.filled = a.fill(e)
		}
		if a.paidAt < t.Now || a.paidAt > t.Now+d.AbsorbAtMost {
			a.paidAt = t.Now
		}
	}
	b := protocol.Batch{Chain: c, Slots: a.backlog[:a.batch], Streams: a.streams, Halt: halt && a.long}
	if a.long && !hurry && !a.fills(e, 3) && !a.outruns(e, headStart/2) {
		// Nothing ends a pause early, though the backlog may fill meanwhile.
		b.Pause = min(core.Ms(1000*d.StreamsPerTxn/d.AbsorbRate/pauseShare), d.AbsorbEvery)
	}
	v := a.absorb.Step(t, e, &b)
	if v == core.Working {
		return false, false
	}
	for len(a.backlog) > 0 && a.backlog[0].Slot < a.absorb.Checkpoint {
		a.backlog, a.weight = a.backlog[1:], a.weight-plan.SlotWeight(d, a.backlog[0].Footer)
	}
	if v == core.Done {
		a.charge(t.Now, e)
	}
	a.batch, a.streams, a.absorb = 0, 0, protocol.Absorb{}
	if v == core.Again {
		a.again, a.due = true, false // If the time stayed due, no timer would clear again.
	}
	a.broken = v == core.Broken
	return true, v == core.Again
}

// charge counts the streams of a finished batch, and decides whether the next is a long one.
func (a *absorber) charge(now core.Ms, e *core.Env) {
	cost := core.Ms(1000 * a.absorb.Streams / e.Dials.AbsorbRate)
	a.paidAt = min(a.paidAt+min(cost, e.Dials.AbsorbAtMost), now+e.Dials.AbsorbAtMost)
	waits := a.exceedsRate(now, e)
	a.long, a.due = waits || a.long && len(a.backlog) > e.Dials.SettleBatch, a.due && !waits
}

// idle reports whether no batch is being absorbed.
func (a *absorber) idle() bool { return a.batch == 0 }
