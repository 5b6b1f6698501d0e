package oracle

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/admin"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
	"nova/sim/world"
)

// operator is what an operator's process was ordered to do, and what it has done.
type operator struct {
	loss      *admin.Loss
	unparking *admin.Unparking
	before    []core.Row // the rows that the order meant as it was given

	// Writes that the process knows to have succeeded.
	batches, chains, markers, parked int64
}

// countWrite counts a transaction by the row that it writes first.
func (p *operator) countWrite(op *core.Op) {
	i := slices.IndexFunc(op.Txn, func(w core.Write) bool { return w.Verb != core.VIf })
	if i < 0 {
		return
	}
	switch key := op.Txn[i].Version.Key; {
	case i == 1 && strings.HasPrefix(key, "due/denorm/"):
		p.batches++
	case op.Txn[i].Verb != core.VDel:
	case strings.HasPrefix(key, "chain/"):
		p.chains++
	case strings.HasPrefix(key, "due/"):
		p.markers++
	case strings.HasPrefix(key, "park/"):
		p.parked++
	}
}

// remember keeps the rows under a prefix that an order means.
func (c *Call) remember(prefix string, meant func(core.Row) bool) {
	p := c.process(c.proc)
	c.sim.World.Meta.Range(prefix+"/", prefix+"0", func(r core.Row) bool {
		if meant(r) {
			p.before = append(p.before, r)
		}
		return true
	})
}

// untouched returns how many of the rows that the order meant are still as they were.
func (c *Call) untouched() (n int64) {
	for _, r := range c.process(c.proc).before {
		if c.row(r.Key).Rev == r.Rev {
			n++
		}
	}
	return n
}

func meansSlot(order *admin.Loss, slot law.Loss) bool {
	return order.Star == "" || order.Star == slot.Star && order.Epoch == slot.Epoch && order.From <= slot.Slot && slot.Slot < order.To
}

func meansParked(order *admin.Unparking, key string) bool {
	return strings.HasSuffix(key, order.Key) && (!order.OneQueue || strings.HasPrefix(key, "park/"+order.Queue.String()+"/"))
}

// SlotsIn returns the slots that a batch marker has in a state.
func SlotsIn(key, val string, state format.SlotState) (slots []law.Loss) {
	for _, s := range decoded(val, format.DecodeBatchMarker).Slots {
		if s.State == state {
			due, _ := keys.ParseDue(key)
			slots = append(slots, law.Loss{Star: due.Star, Epoch: due.Epoch, Slot: s.Slot})
		}
	}
	return slots
}

// checkOperatorWrite checks that an operator's process changes only the markers that its order means.
func (o *Oracle) checkOperatorWrite(c *world.Change) {
	e := o.sim.LandingEffect()
	if e == nil {
		return
	}
	switch p := o.process(e.Proc); {
	case p.unparking != nil && strings.HasPrefix(c.Key, "park/") && !meansParked(p.unparking, c.Key):
		o.sim.BreakLaw(law.Contract, "%s is put back, and the order was %s", c.Key, sim.Describe(p.unparking))
	case p.loss != nil:
		for _, slot := range SlotsIn(c.Key, c.Val, format.SlotAccepted) {
			switch {
			case slices.Contains(SlotsIn(c.Key, c.Was, format.SlotAccepted), slot):
			case !meansSlot(p.loss, slot) || !slices.Contains(SlotsIn(c.Key, c.Was, format.SlotMissing), slot):
				o.sim.BreakLaw(law.Acked, "%s: slot %d is accepted as lost, and was not missing or not in the order %s", c.Key, slot.Slot, p.loss)
			default:
				o.noteAccepted(slot)
			}
		}
	}
}

// noteAccepted notes that an operator has accepted the loss of a slot.
func (o *Oracle) noteAccepted(slot law.Loss) {
	if o.accepted[slot] = true; !o.isServed(slot) { // A slot that is back must be rewritten, not written off.
		o.judge.LossAccepted(slot)
		head := decoded(o.row(keys.ChainHead(slot.Star, slot.Epoch)).Val, format.DecodeChainHead)
		o.holes[slot] = o.holes[slot] || slot.Slot >= head.Checkpoint
	}
}

// isServed reports whether some store gives readers a slot with its footer.
func (o *Oracle) isServed(slot law.Loss) bool {
	return slices.ContainsFunc(o.sim.World.Buckets(), func(b *world.Bucket) bool {
		object := b.Served(keys.Slot(slot.Star, slot.Epoch, slot.Slot))
		if object == nil {
			return false
		}
		tail, err := format.ParseTail(object.Tail(object.Size()), object.Size())
		return err == nil && tail.Kind == format.SlotObject
	})
}

// Accepts notes which loss the process is ordered to accept.
func (c *Call) Accepts(order *admin.Loss) {
	c.process(c.proc).loss = order
	c.remember("due/denorm", func(r core.Row) bool {
		return !decoded(r.Val, format.DecodeBatchMarker).Parked &&
			slices.ContainsFunc(SlotsIn(r.Key, r.Val, format.SlotMissing), func(slot law.Loss) bool { return meansSlot(order, slot) })
	})
}

// Accepted judges the report of an acceptance.
func (c *Call) Accepted(v core.Verdict, report []admin.Accepted) {
	ok := int64(len(report)) == c.process(c.proc).batches && (v == core.Done && (c.untouched() == 0 || c.metDamage()) || v == core.Again && c.metFailure())
	for _, a := range report {
		ok = ok && len(a.Slots) > 0 && !slices.ContainsFunc(a.Slots, func(n uint64) bool { return !c.accepted[law.Loss{Star: a.Star, Epoch: a.Epoch, Slot: n}] })
	}
	if !ok {
		c.wrong(law.Contract, "an acceptance ends %s with %s; it wrote %d markers and left %d", v, sim.Describe(report), c.process(c.proc).batches, c.untouched())
	}
}

// Unparks notes which markers the process is ordered to put back.
func (c *Call) Unparks(order *admin.Unparking) {
	c.process(c.proc).unparking = order
	c.remember("park", func(r core.Row) bool { return meansParked(order, r.Key) })
}

// Unparked judges the report of an unpark.
func (c *Call) Unparked(v core.Verdict, u *admin.Unpark) {
	wrote := c.process(c.proc).parked
	ok := v == core.Done && u.Stays == 0 && u.PutBack+u.Moot == wrote
	if !ok && (c.metFailure() || c.metDamage()) {
		ok = u.PutBack+u.Moot >= wrote && (u.Stays > 0) == (len(u.Stuck) > 0)
	}
	if !ok || v == core.Done && c.untouched() > u.Stays {
		c.wrong(law.Contract, "an unpark ends %s with %d put back, %d moot, %d stuck; it removed %d parked rows and left %d", v, u.PutBack, u.Moot, u.Stays, wrote, c.untouched())
	}
}

// Decommissioned judges the report of a decommission.
func (c *Call) Decommissioned(order *admin.Order, v core.Verdict, r *admin.Report) {
	p, phase := c.process(c.proc), decoded(c.row(keys.Decommission(order.Star)).Val, format.DecodeDecommission).Phase
	has := func(why admin.Reason) bool {
		return slices.ContainsFunc(r.Blockers, func(b admin.Blocker) bool { return b.Reason == why })
	}
	ok := r.Ripened == p.batches && r.Reaped == p.chains && r.Resolved == p.markers+p.parked && (!order.CoolDown || r.Ripened == 0) && r.Blocked >= len(r.Blockers)
	switch {
	case v == core.Done:
		ok = ok && phase == format.DecommissionDone && r.Phase == phase && r.Blocked == 0
	case v == core.Again && !order.Wait:
		ok = ok && r.Blocked > 0
	case v == core.Again:
		ok = ok && !order.Force && has(admin.NotDrained) && c.ever(keys.Star(order.Star), isPresent)
	case has(admin.NoSuchStar):
		ok = ok && c.ever(keys.Star(order.Star), isAbsent) && c.ever(keys.Mint(order.Star, core.Standard), isAbsent) && c.ever(keys.Mint(order.Star, core.Express), isAbsent)
	default:
		ok = ok && has(admin.Damaged) && (c.metDamage() || c.metHarm(keys.StarPrefix(order.Star)))
	}
	if !ok {
		c.wrong(law.Contract, "the decommission %s ends %s with %s; it is in phase %d, ripened %d, reaped %d and resolved %d", sim.Describe(order), v, sim.Describe(r), phase, p.batches, p.chains, p.markers+p.parked)
	}
}
