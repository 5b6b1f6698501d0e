package duty

import (
	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// roundCheck decides whether a teardown ripens the batch markers of one chain. Ripening has all
// streams of those batches rewritten. So on a busy chain, deletions share rounds of rewrites.
//
// Invariant: a round ripens every marker of the chain. So the age of the oldest marker is the time
// since the last round, and nothing else has to be stored.
//
//  1. Read the oldest marker that closes the gate, and waits for no operator.
//  2. Read the chain's cursors. A chain that holds Dials.SpreadSlots slots is busy.
//  3. Wait, unless the last round is plan.ErasureDelay ago. A metastore that needs room shortens that time.
//  4. Ripen the oldest marker. Of several teardowns, the one that succeeds ripens the others.
type roundCheck struct {
	task
	step         roundStep
	afterMarker  string // the last marker that waits for an operator; "": none
	oldest       core.Row
	birth        core.Ms // of the oldest marker
	beingHandled bool    // that marker is ripe, or comes back after a failure
	trimmed      uint64  // the chain's cursor
	cause        plan.Cause

	action gateAction // after Done
}

type roundStep uint8

const (
	roundReadOldest roundStep = iota
	roundReadCursors
	roundReadHead
	roundTakeSpace
	roundBegin
)

// gateAction is what a teardown does about one chain.
type gateAction uint8

const (
	ripenToLastSlot gateAction = iota // as the specification says
	ripenWholeChain
	passGate   // no marker closes it
	awaitRetry // come back after Dials.GateRetry
	awaitRound // come back once the deletion is as old as the erasure delay: see Teardown.nextLook
)

// Step finds the action.
func (c *roundCheck) Step(t core.Turn, e *core.Env, last *lastSlot) core.Verdict {
	busyFrom := uint64(e.Dials.SpreadSlots)
	if busyFrom == 0 || last.slot < busyFrom {
		return c.end(ripenToLastSlot)
	}
	for {
		switch core.AtStep(&t, c.step) {
		case roundReadOldest:
			page, v := c.scan(t, func() core.Op { return c.scanOldest(e, last) })
			switch {
			case v != core.Done:
				return v
			case c.findOldest(t.Now, page.Rows):
				c.step = roundReadCursors
			case c.afterMarker == "":
				return c.end(passGate)
			case !page.More:
				return c.end(ripenToLastSlot)
			}
		case roundReadCursors:
			cursors, v := lookup(&c.task, t, keys.ChainTrim(last.star, last.epoch), format.DecodeChainTrim)
			if v != core.Done {
				return v
			}
			c.trimmed, c.step = cursors.Val.Trimmed, roundReadHead
		case roundReadHead:
			head, v := read(&c.task, t, keys.ChainHead(last.star, last.epoch), format.DecodeChainHead)
			switch {
			case v != core.Done:
				return v
			case head.Val.Checkpoint < c.trimmed+busyFrom:
				return c.end(ripenToLastSlot)
			case c.beingHandled:
				return c.end(awaitRetry)
			case c.isOlder(t.Now, e, plan.ErasureDelay(&e.Dials)):
				c.cause, c.step = plan.CauseDeletion, roundBegin
			default:
				c.step = roundTakeSpace
			}
		case roundTakeSpace:
			switch needed, answered := needsRoom(&c.call, t, e); {
			case !answered:
				return core.Working
			case !needed:
				return c.end(awaitRound)
			case !c.isOlder(t.Now, e, e.Dials.GateRetry):
				return c.end(awaitRetry)
			}
			c.cause, c.step = plan.CauseQuota, roundBegin
		case roundBegin:
			if !c.call.Sent() && !Unripe(t.Now, c.oldest) {
				return c.end(awaitRetry)
			}
			switch v := c.do(t, func() core.Op { return Ripen(t.Now, c.oldest) }); v {
			case core.Working:
				return v
			case core.Done:
				t.NoteOf(core.NoteDenormRipened, 1, string(c.cause))
				return c.end(ripenWholeChain)
			default:
				return c.end(awaitRetry)
			}
		}
	}
}

func (c *roundCheck) end(action gateAction) core.Verdict {
	*c = roundCheck{action: action}
	return core.Done
}

func (c *roundCheck) scanOldest(e *core.Env, last *lastSlot) core.Op {
	if c.afterMarker == "" {
		return last.scanMarkers(e, "", 1)
	}
	return last.scanMarkers(e, c.afterMarker, e.Dials.ScanPage)
}

// findOldest reports whether a page has a marker that waits for no operator.
func (c *roundCheck) findOldest(now core.Ms, markers []core.Row) bool {
	for _, row := range markers {
		if m, err := format.DecodeBatchMarker(row.Val); err == nil && !m.Parked && m.Missing == 0 {
			c.oldest, c.birth = row, m.Birth
			c.beingHandled = m.Ready <= now || m.Attempts != 0
			return true
		}
		c.afterMarker = row.Key
	}
	return false
}

// isOlder reports whether the oldest marker has an age. Nobody waits for one that a wrong clock has dated.
func (c *roundCheck) isOlder(now core.Ms, e *core.Env, age core.Ms) bool {
	return now >= c.birth+age || c.birth > now+2*e.Dials.Skew
}
