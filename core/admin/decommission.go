package admin

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/protocol"
)

// Order is what the operator asks for.
type Order struct {
	Star     string
	Force    bool // do not ask whether the star is drained; the settle duty then judges when its chains are settled
	CoolDown bool // let the batch markers ripen by themselves, instead of making them ripe
	Wait     bool // wait for what is in the way, instead of ending with the list of it
}

// Decommission takes a star out of use for good (specification, duties: What is not a duty).
// It settles the star's chains, writes an irrevocable record, has every slot rewritten, deletes
// the chains' records, and sweeps the star's prefix. Everything follows from what stands: cut
// anywhere and run again, by whomever, it goes on.
//
// No record of a chain goes while a slot below the chain's cut still stands, whether the slot
// owes its rewrite or its grace (G18). Once a chain has no record, the irrevocable record is
// what watches the prefix, until two sweeps, one request lifetime apart, have deleted what came
// back there.
//
// Done: no key but the irrevocable record names the star. Again: Report says what is in the way;
// with Order.Wait only if the star is not drained. Broken: something has to be restored first,
// or there is no such star. Report is valid at any time.
//
// In the notation of docs/internals/protocols.md, with G for gone/{star}:
//
// G absent: read mint/{star}/*, then star/{star} (present: not drained), then every chain record:
// settle it (unless forced: only announce it, { head@, star/{star}∅ ; +due/settle/{now} }). All settled
// → { G∅, star/{star}∅, each mint@ ; +G{draining, stores} }. Register and mint compare G∅.
//
// Draining: ripen each due/denorm row of the star that has not failed. Gates: no due/denorm row of the
// star; every chain settled and trimmed = cut; no live intent of revision 0 at one of its epochs. Then
// settle and trim-check markers of the star, parked ones too: { M@ ; −M }. Then each chain:
// { G@, const@, head@, trim@ ; −const, −head, −trim, −lease/chain, −lease/settle }. Then sweep every
// store of G: list chain/{star}/, delete what is a slot of the star. All definite →
// { G@ ; +G{swept, now} }.
//
// Swept, at sweptAt + L: sweep again, walk the markers again,
// { G@ ; +G{done}, −mint/{star}/standard, −mint/{star}/express }.
type Decommission struct {
	step    decommissionStep
	call    core.Call
	tries   uint8                             // writes of the record in a row that went astray
	record  protocol.Row[format.Decommission] // the irrevocable one, as it was read
	alive   bool                              // the star is registered (with Force only)
	known   bool                              // something names the star
	mints   [core.Classes]core.Version        // the rows of the star's newest epochs
	stores  []core.Store                      // of the cluster and of the star's chains; immutable
	chains  chainWalk
	settles core.Group[chainSettling]
	batches batchWalk
	armed   bool // open chains were announced to the settle duty: once a run is enough
	ripened bool // the batch markers were made ripe: once a run is enough
	intents intentWalk
	markers markerWalk
	reaps   core.Group[core.Call]
	sweep   sweep

	Report Report
}

type decommissionStep uint8

const (
	decommissionReadRecord decommissionStep = iota
	decommissionReadMints
	decommissionCheckDrained
	decommissionSettleChains
	decommissionGateSettled
	decommissionWriteRecord
	decommissionRipenMarkers
	decommissionReportOwed
	decommissionGateTrimmed
	decommissionReportIntents
	decommissionDropMarkers
	decommissionReapChains
	decommissionSweepPrefix
	decommissionMarkSwept
	decommissionSweepAgain
	decommissionDropLateMarkers
	decommissionMarkDone
	decommissionWait
	decommissionDone
)

// Step decommissions a star. The order must not change.
func (d *Decommission) Step(t core.Turn, e *core.Env, o *Order) core.Verdict {
	for {
		next, v := decommissionDone, core.Done
		switch core.AtStep(&t, d.step) {
		case decommissionReadRecord: // Where does the decommission stand?
			next, v = d.readRecord(t, e, o)
		case decommissionReadMints: // 1. Settle. The newest epochs first: a mint that comes in between fails the record.
			next, v = decommissionCheckDrained, d.readMints(t, o)
		case decommissionCheckDrained: // The star must be closed, or dead.
			next, v = decommissionSettleChains, d.checkDrained(t, o)
		case decommissionSettleChains:
			next, v = decommissionGateSettled, d.settleChains(t, e, o)
		case decommissionGateSettled: // 2. Gate on every epoch settled.
			next, v = decommissionWriteRecord, d.gateSettled(t, e, o)
		case decommissionWriteRecord: // 3. The irrevocable record: from here on the name never registers or mints again.
			next, v = decommissionReadRecord, d.writeRecord(t, o, format.DecommissionDraining)
		case decommissionRipenMarkers: // 4. Ripen the star's batch markers, or wait until they ripen.
			if next = decommissionReportOwed; !o.CoolDown && !d.ripened {
				v = d.batches.ripen(t, e, o.Star, &d.Report)
				d.ripened = v == core.Done
			}
		case decommissionReportOwed: // 5. Gate: no slot owes its rewrite …
			next, v = decommissionGateTrimmed, d.batches.reportOwed(t, e, o.Star, &d.Report)
		case decommissionGateTrimmed: // … every slot below every cut has had its grace and is gone (G18) …
			next, v = decommissionReportIntents, d.gateTrimmed(t, e, o)
		case decommissionReportIntents: // … and no rewrite of the star's chains is still to be judged.
			next, v = decommissionDropMarkers, d.intents.find(t, e, o.Star, &d.Report)
		case decommissionDropMarkers: // The markers of the star have nothing left to do.
			next, v = decommissionReapChains, d.markers.drop(t, e, o.Star, &d.Report)
		case decommissionReapChains: // 6. Reap the chain records.
			next, v = decommissionSweepPrefix, d.reapChains(t, e, o)
		case decommissionSweepPrefix: // 7. Sweep the prefix …
			next, v = decommissionMarkSwept, d.sweep.step(t, e, o.Star, d.record.Val.Stores, &d.Report)
		case decommissionMarkSwept: // … remember when …
			next, v = decommissionReadRecord, d.writeRecord(t, o, format.DecommissionSwept)
		case decommissionSweepAgain: // … and sweep again, when nothing can land any more.
			next, v = decommissionDropLateMarkers, d.sweep.step(t, e, o.Star, d.record.Val.Stores, &d.Report)
		case decommissionDropLateMarkers: // 8. A duty that worked on a marker as the records went may have put it back.
			next, v = decommissionMarkDone, d.markers.drop(t, e, o.Star, &d.Report)
		case decommissionMarkDone: // 9. Last of all go the rows that say how far the star had minted.
			next, v = decommissionReadRecord, d.writeRecord(t, o, format.DecommissionDone)
		case decommissionWait: // Something is in the way: say so, or wait and look again.
			if d.Report.isStuck() {
				return d.end(core.Broken)
			}
			if !o.Wait || d.alive && !o.Force {
				return d.end(core.Again)
			}
			if _, over := d.call.AwaitFunc(t, func() core.Op { return core.Wait(d.wakeAt(t.Now, e)) }); !over {
				return core.Working
			}
			d.restart()
			next = decommissionReadRecord
		case decommissionDone:
			return core.Done
		}
		if v == core.Working {
			return v
		}
		if d.step = next; v != core.Done { // The next pass reads everything anew.
			*d = Decommission{step: decommissionWait, alive: d.alive, armed: d.armed, ripened: d.ripened, Report: d.Report}
		}
	}
}

// restart begins the next pass.
func (d *Decommission) restart() {
	*d = Decommission{armed: d.armed, ripened: d.ripened, Report: d.Report}
	d.Report.Blockers, d.Report.Blocked = nil, 0
}

// wakeAt is when to look again.
func (d *Decommission) wakeAt(now core.Ms, e *core.Env) core.Ms {
	at := now + e.Dials.PollEvery
	if until := d.Report.earliest(); until != 0 {
		at = min(at, until)
	}
	return max(at, now+e.Dials.BackoffFirst)
}

func (d *Decommission) end(v core.Verdict) core.Verdict {
	*d = Decommission{Report: d.Report}
	return v
}

// settleChains drives every chain of the star to settled, as far as possible.
func (d *Decommission) settleChains(t core.Turn, e *core.Env, o *Order) core.Verdict {
	for {
		if v := d.chains.read(t, e, o.Star, &d.Report); v != core.Done {
			return v
		}
		if !d.settles.Run(t, len(d.chains.page), e.Dials.DrainWidth, func(i int, s *chainSettling, t core.Turn) bool {
			return s.run(t, e, d, o, &d.chains.page[i])
		}) {
			return core.Working
		}
		if d.settles = (core.Group[chainSettling]{}); !d.chains.turn() {
			d.chains, d.armed = chainWalk{}, true
			return core.Done
		}
	}
}

// reapChains deletes the record of every chain of the star.
func (d *Decommission) reapChains(t core.Turn, e *core.Env, o *Order) core.Verdict {
	for {
		if v := d.chains.read(t, e, o.Star, &d.Report); v != core.Done {
			return v
		}
		if !d.reaps.Run(t, len(d.chains.page), e.Dials.DrainWidth, func(i int, c *core.Call, t core.Turn) bool {
			return d.reapChain(t, c, o, &d.chains.page[i])
		}) {
			return core.Working
		}
		if d.reaps = (core.Group[core.Call]{}); !d.chains.turn() {
			d.chains = chainWalk{}
			return d.Report.verdict()
		}
	}
}

// reapChain deletes one chain's record, and the leases on the chain: whoever holds a lease has
// nothing left to do under it, and loses his next compare.
func (d *Decommission) reapChain(t core.Turn, c *core.Call, o *Order, chain *chain) bool {
	if !c.Sent() && !chain.isThrough() {
		d.Report.block(Blocker{Reason: Overtaken, Key: chain.cursors.Key})
		return true
	}
	r, answered := c.AwaitFunc(t, func() core.Op {
		return core.Txn(core.If(d.record.Version), core.If(chain.constants.Version), core.If(chain.head.Version), core.If(chain.cursors.Version),
			core.Del(chain.constants.Key), core.Del(chain.head.Key), core.Del(chain.cursors.Key),
			core.Del(keys.ChainLease(o.Star, chain.epoch)), core.Del(keys.SettleClaim(o.Star, chain.epoch)))
	})
	switch {
	case !answered:
		return false
	case r.Outcome == core.OK:
		d.Report.Reaped++
		t.Note(core.NoteChainReaped, 1)
	case r.Outcome == core.Conflict:
		d.Report.block(Blocker{Reason: Overtaken, Key: chain.head.Key})
	default:
		d.Report.block(Blocker{Reason: Unanswered, Key: chain.head.Key})
	}
	return true
}
