package serve

import (
	"slices"
	"testing"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
	"nova/internal/testkit/tier"
)

// busyStar appends to each of 40 streams ten times a second, for 20 seconds.
func busyStar(t *testing.T, absorbRate int) (w *world, c *client, p *proc, star *Star, ids []uint64) {
	w, c, p, star, ids = leading(t, 40)
	p.Env.Dials.AbsorbEvery, p.Env.Dials.AbsorbRate, p.Env.Dials.StreamsPerTxn = 1000, absorbRate, 8
	for range 200 {
		c.await(p, c.append(p, ids...))
		w.Now += 100
	}
	return w, c, p, star, ids
}

func (w *world) longestBatch() (slots int) {
	for _, key := range w.Keys("due/denorm/") {
		marker, _ := format.DecodeBatchMarker(w.Row(key).Val)
		slots = max(slots, len(marker.Slots))
	}
	return slots
}

// A star's rows grow with its streams and its rate, and not with its appends.
func TestABusyStarAbsorbsInLongBatches(t *testing.T) {
	tier.Long(t)
	const rate, seconds = 8, 20
	w, c, p, star, ids := busyStar(t, rate)
	if rows := len(w.Keys("ref/")); rows > rate*seconds+2*len(ids) || w.longestBatch() <= w.Dials.SettleBatch {
		t.Errorf("%d refs, and a longest batch of %d slots", rows, w.longestBatch())
	}
	w.RunFor(w.Dials.AbsorbAtMost)
	began := w.Now
	c.await(p, c.append(p, ids[0]))
	w.Until("the star has absorbed everything", func() bool { return len(star.absorber.backlog) == 0 })
	if c.verify(); w.Now-began > 2000 {
		t.Errorf("a star that is quiet again absorbs after %d ms", w.Now-began)
	}
}

func TestAStarWithinItsRateAbsorbsEverySecond(t *testing.T) {
	tier.Long(t)
	w, _, _, star, _ := busyStar(t, core.SpecDials().AbsorbRate)
	if waiting := len(star.absorber.backlog); w.longestBatch() > 12 || waiting > 12 {
		t.Errorf("a batch of %d slots, and %d wait", w.longestBatch(), waiting)
	}
}

// rareAbsorbs gives a star the dials of nova serve.
func rareAbsorbs(t *testing.T) (w *world, c *client, p *proc, star *Star, ids []uint64) {
	w, c, p, star, ids = leading(t, 4)
	w.RunFor(2000)
	p.Env.Dials.AbsorbEvery, p.Env.Dials.SettleBatch = 5000, 256
	return w, c, p, star, ids
}

// A move of streams and a stop both close the star.
func TestACloseDoesNotWaitForTheNextAbsorb(t *testing.T) {
	w, c, p, star, ids := rareAbsorbs(t)
	c.await(p, c.append(p, ids...))
	began := w.Now
	if w.Until("the slot is absorbed", func() bool { return len(star.absorber.backlog) == 0 }); w.Now-began < 4900 || w.Now-began > 5100 {
		t.Errorf("a slot is absorbed after %d ms", w.Now-began)
	}
	c.await(p, c.append(p, ids...))
	began = w.Now
	c.await(p, c.close(p))
	w.Until("the timer has ended", func() bool { return !star.absorber.timer.Sent() })
	if c.verify(); w.Now-began > 1000 {
		t.Errorf("the star ends %d ms after it was closed", w.Now-began)
	}
}

func TestBytesBoundTheBacklogOfRareAbsorbs(t *testing.T) {
	_, c, p, star, ids := rareAbsorbs(t)
	p.Env.Dials.BacklogBytes = 4 << 10
	short := protocol.ShortBatch(&p.Env.Dials)
	for range 3 * short {
		if c.await(p, c.append(p, ids...)); len(star.absorber.backlog) > 2*short {
			t.Fatalf("%d heavy slots wait, and no absorb takes them", len(star.absorber.backlog))
		}
	}
	stalled := absorber{backlog: make([]protocol.SlotFooter, 4*short), weight: p.Env.Dials.BacklogBytes - 1}
	light := stalled.room(&p.Env)
	if stalled.weight++; !light || stalled.room(&p.Env) {
		t.Error("the room of a stalled backlog does not end at BacklogBytes")
	}
}

// Whatever ends a star's epoch in the middle of a long batch, the rest takes one row for each stream.
func TestALongBatchIsTakenOver(t *testing.T) {
	tier.Computing(t)
	for _, how := range []string{"crash", "roll", "close"} {
		t.Run(how, func(t *testing.T) {
			w, c, p, star, ids := busyStar(t, 8)
			for star.absorber.absorb.Streams == 0 {
				c.await(p, c.append(p, ids...))
				w.Now += 100
			}
			before, batches := len(w.Keys("ref/")), 1
			switch how {
			case "crash":
				p.Crash()
				c.request(w.star("p2", "s2"), Request{Verb: VerbTakeOver, Stream: ids[0], Epoch: 1})
			case "roll":
				p.Queue = append(p.Queue, Request{Verb: VerbRenew}.Encode())
				w.Until("the epoch is swept", func() bool {
					head, _ := format.DecodeChainHead(w.Row(keys.ChainHead("s1", 1)).Val)
					return head.State == format.ChainSwept
				})
			case "close":
				c.await(p, c.close(p))
				batches = 2
			}
			if c.verify(); len(w.Keys("ref/"))-before > 2*batches*len(ids) { // A row has 64 spans.
				t.Errorf("%d more refs for %d streams", len(w.Keys("ref/"))-before, len(ids))
			}
		})
	}
}

// A star whose absorbs wait for their rate holds a bounded backlog.
func TestTheBacklogIsBounded(t *testing.T) {
	tier.Long(t)
	w, c, p, star, ids := leading(t, 40)
	d := &p.Env.Dials
	d.AbsorbRate, d.SettleBatch, d.BacklogSlots = 1, 2, 16
	d.AbsorbEvery = 1000
	for range 100 {
		if c.await(p, c.append(p, ids...)); len(star.absorber.backlog) > d.BacklogSlots+d.Pipeline {
			t.Fatalf("%d slots wait", len(star.absorber.backlog))
		}
	}
	if w.longestBatch() <= d.SettleBatch {
		t.Error("no batch was long")
	}
}

// Here everything is faster than the absorb, whose transactions measure the wait.
func TestNoAppendWaitsForAWholeLongBatch(t *testing.T) {
	const streams, each = 160, 4
	w, c, p, star, ids := leading(t, streams)
	d := &p.Env.Dials
	d.AbsorbRate, d.SettleBatch, d.StreamsPerTxn = 1, 2, 1
	d.BacklogSlots, d.AbsorbEvery = 2*streams/each, 1000
	isAbsorb := func(i int) bool { return p.Pending[i].Path.Branch(0) == branchAbsorb }
	longest := 0
	for n := range 3 * d.BacklogSlots {
		c.append(p, ids[n*each%streams:][:each]...)
		txns := 0
		for answers := len(p.Given); len(p.Given) == answers; {
			ready := p.Ready()
			take := slices.IndexFunc(p.Pending, func(e core.Effect) bool { return e.Op.Kind == core.KTake })
			switch others := slices.DeleteFunc(slices.Clone(ready), isAbsorb); {
			case take >= 0 && len(p.Queue) > 0:
				p.Answer(take)
			case len(others) > 0:
				p.Answer(others[0])
			case len(ready) == 0:
				w.Step()
			default:
				if p.Pending[ready[0]].Op.Kind == core.KTxn && star.absorber.long {
					txns++
				}
				p.Answer(ready[0])
			}
		}
		longest = max(longest, txns)
	}
	if longest == 0 || longest > streams/10 {
		t.Errorf("an append has waited for %d transactions, and a batch has %d", longest, streams)
	}
}
