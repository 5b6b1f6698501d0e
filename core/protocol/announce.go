package protocol

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

type announceStep uint8

const (
	announceWriteIntent announceStep = iota
	announceReadIntent
	announceShareIntent
	announceAdoptIntent
)

// announceTries bounds how often one publish begins the announce anew, because the intent of
// another attempt came or went in between.
const announceTries = 4

// announce creates the output's intent, or adopts the intent that stands. Done: this attempt
// may write the output. Broken: the intent that stands admits no attempt.
func (p *Publish) announce(t core.Turn, e *core.Env, o *plan.Output) core.Verdict {
	for {
		switch core.AtStep(&t, p.announceStep) {
		case announceWriteIntent:
			r, answered := p.call.AwaitFunc(t, func() core.Op { return p.writeIntent(t, e, o) })
			if !answered {
				return core.Working
			}
			switch r.Outcome {
			case core.OK:
				t.Note(core.NoteAnnounced, 1)
				return p.holdIntent(o, r.Rev)
			case core.Conflict, core.Unknown:
				p.announceStep = announceReadIntent
			default:
				return core.Again
			}
		case announceReadIntent: // An intent stands, or may stand.
			r, answered := p.readIntent(t, &p.request)
			if !answered {
				return core.Working
			}
			next, v := p.judgeIntent(t, o, r)
			if v != core.Done {
				return v
			}
			p.announceStep = next
		case announceShareIntent: // From now on the creator of the intent leaves it to the orphan duty.
			r, answered := p.call.AwaitFunc(t, func() core.Op {
				p.sentAt = t.Now
				return core.Txn(core.If(p.Durable.Intent), core.Put(p.Durable.Intent.Key, p.intent.Encode()))
			})
			if !answered {
				return core.Working
			}
			switch {
			case r.Outcome == core.OK:
				p.Durable.Intent.Rev, p.announceStep = r.Rev, announceAdoptIntent
			case (r.Outcome == core.Conflict || r.Outcome == core.Unknown) && p.triesAgain():
				p.announceStep = announceReadIntent
			default:
				return core.Again
			}
		case announceAdoptIntent:
			t.Note(core.NoteAdopted, 1)
			p.shared = true
			return p.holdIntent(o, p.intent.CreatedRev)
		}
	}
}

// writeIntent creates the intent at the derived key, with its schedule row.
func (p *Publish) writeIntent(t core.Turn, e *core.Env, o *plan.Output) core.Op {
	p.sentAt = t.Now
	derived := o.Key.Key()
	shard := keys.ShardOfObject(derived, e.Dials.Shards)
	p.intent = format.Intent{Class: o.Class, Store: o.Home, Birth: t.Now, Attempt: e.Attempt(t), Generation: e.Generation}
	p.Durable.Intent = core.Version{Key: keys.DueOrphan(shard, derived)}
	return core.Txn(
		core.IfMissing(p.Durable.Intent.Key),
		core.Put(p.Durable.Intent.Key, p.intent.Encode()),
		core.Put(keys.SchedOrphan(shard, t.Now, derived), ""),
	)
}

func (p *Publish) readIntent(t core.Turn, c *request) (r *core.Reply, answered bool) {
	return c.call.AwaitFunc(t, func() core.Op { c.sentAt = t.Now; return core.Get(p.Durable.Intent.Key) })
}

// judgeIntent takes the intent that stands. An intent with this very attempt's id is adopted
// like any other: an id names a path and a time, and an earlier attempt of the same process
// may have had the same id, and have left requests in flight.
func (p *Publish) judgeIntent(t core.Turn, o *plan.Output, r *core.Reply) (next announceStep, v core.Verdict) {
	switch {
	case r.Outcome == core.Absent && p.triesAgain():
		return announceWriteIntent, core.Done
	case r.Outcome != core.OK:
		return 0, core.Again
	}
	intent, err := format.DecodeIntent(r.Val)
	switch {
	case err != nil || intent.Condemned || intent.Shared && intent.CreatedRev == 0:
		return 0, core.Broken
	case intent.Store != o.Home: // Announced while another store was the home: an entry could not say where the object stands.
		t.Explain("the intent names another store than the home store")
		return 0, core.Again
	}
	p.intent, p.Durable.Intent.Rev = intent, r.Rev
	if intent.Shared {
		return announceAdoptIntent, core.Done
	}
	p.intent.Shared, p.intent.CreatedRev = true, r.Rev
	return announceShareIntent, core.Done
}

// triesAgain counts a try, and reports whether another may follow.
func (p *Publish) triesAgain() bool {
	p.tries++
	return p.tries < announceTries
}

// holdIntent makes the standing intent, created at a revision, this attempt's right. The
// revision is part of the output's key.
func (p *Publish) holdIntent(o *plan.Output, created int64) core.Verdict {
	if p.Durable.Intent.Rev == 0 {
		p.Durable.Intent.Rev = created
	}
	p.confirmed = p.sentAt
	p.Durable.Birth = p.intent.Birth
	p.Durable.Key = o.Key.WithIncarnation(keys.Incarnation{Generation: p.intent.Generation, CreatedRev: created})
	p.Durable.Obj = core.Obj{Store: p.intent.Store, Key: p.Durable.Key.Key()}
	return core.Done
}

// confirmRight reads the intent again, unless it was seen a moment ago. Done: the right is
// fresh. Again: it is lost, or nothing definite came back.
func (p *Publish) confirmRight(t core.Turn, e *core.Env, c *request) core.Verdict {
	if !c.call.Sent() && !e.Dials.MustConfirm(p.confirmed, t.Now) {
		return core.Done
	}
	r, answered := p.readIntent(t, c)
	if !answered {
		return core.Working
	}
	if r.Outcome != core.OK || !p.stillHolds(r) {
		if _, definite := r.Found(); definite {
			t.Explain("it has lost the intent of its output")
		}
		return core.Again
	}
	p.Durable.Intent.Rev, p.confirmed = r.Rev, max(p.confirmed, c.sentAt)
	return core.Done
}

// stillHolds reports whether an intent is the one that this attempt holds. An intent that
// has been shared since is the same right.
func (p *Publish) stillHolds(r *core.Reply) bool {
	intent, err := format.DecodeIntent(r.Val)
	created := r.Rev
	if err == nil && intent.Shared {
		created, p.shared = intent.CreatedRev, true
	}
	return err == nil && !intent.Condemned && (keys.Incarnation{Generation: intent.Generation, CreatedRev: created}) == p.Durable.Key.Inc
}
