package duty

import (
	"slices"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	"nova/core/plan"
)

// earlyRewrite bounds the span rows and the slots of a cluster: it sums the batch markers that wait for
// their age cap, and ripens those of the chains that plan.ChooseRounds names. The settle rewrite does
// the rest. Ripening is always safe, so a failed effect is left to the next survey.
//
// The auditor that holds shard 0 surveys for all. Once the metastore is half full every auditor
// does, so that the room does not depend on one process.
type earlyRewrite struct {
	task
	step  earlyStep
	space core.Space

	// The next survey is due at a time, or once the metastore has grown or the budget has shrunk.
	surveyAt  core.Ms
	leastUsed int64 // since the last survey
	budget    int64 // of the last survey

	from     string                     // where the next page of markers begins
	chain    uint64                     // epoch of the last backlog
	backlogs core.Results[plan.Backlog] // in the order of the markers
	complete int                        // backlogs that need no head any more
	chosen   []plan.Backlog             // left to ripen, from the first; immutable
	cause    plan.Cause                 // of the first one's round, until that is noted
	page     []core.Row                 // markers being ripened; immutable
	ripens   core.Group[core.Call]
}

type earlyStep uint8

const (
	earlyWait earlyStep = iota
	earlyTakeSpace
	earlyReadAuditors
	earlySumMarkers
	earlyReadMarkers
	earlyRipenMarkers
	earlyReadCheckpoints
)

const (
	// surveysPerQuota is how many surveys the growth of the metastore causes until it is full.
	surveysPerQuota = 64
	// surveyPages is how many of Dials.ScanPage one scan of a survey reads.
	surveyPages = 4
)

// Step never finishes.
func (d *earlyRewrite) Step(t core.Turn, e *core.Env) {
	for {
		v := core.Done
		switch core.AtStep(&t, d.step) {
		case earlyWait:
			if _, answered := d.call.Await(t, core.Wait(t.Now+e.Dials.PollEvery)); !answered {
				return
			}
			d.step = earlyTakeSpace
		case earlyTakeSpace:
			reply, answered := d.call.Await(t, core.Take(core.SpaceQueue))
			if !answered {
				return
			}
			d.step = d.takeSpace(t.Now, e, reply)
		case earlyReadAuditors:
			var page *core.Reply
			if page, v = d.scan(t, auditors); v == core.Done {
				d.step = d.beginSurvey(t.Now, e, page.Rows)
			}
		case earlySumMarkers:
			var page *core.Reply
			if page, v = d.scan(t, func() core.Op {
				_, end := keys.MarkersRange(keys.Denorm, e.Dials.Shards-1)
				return core.Scan(d.from, end, surveyPages*e.Dials.ScanPage)
			}); v == core.Done {
				d.step = d.sum(t.Now, e, page)
			}
		case earlyReadCheckpoints:
			if !d.readCheckpoints(t) {
				return
			}
			d.step = d.choose(e)
		case earlyReadMarkers:
			var page *core.Reply
			if page, v = d.scan(t, func() core.Op { return core.Scan(d.from, d.chosen[0].Last+"\x00", e.Dials.ScanPage) }); v == core.Done {
				d.page, d.from, d.step = page.Rows, nextPage(page), earlyRipenMarkers
			}
		case earlyRipenMarkers:
			if !d.ripens.Run(t, len(d.page), e.Dials.DrainWidth, func(i int, c *core.Call, t core.Turn) bool { return d.ripen(c, t, e, d.page[i]) }) {
				return
			}
			d.ripens, d.page = core.Group[core.Call]{}, nil
			d.step = d.ripenChains(d.afterPage())
		}
		if v == core.Working {
			return
		}
		if v != core.Done {
			*d = earlyRewrite{}
		}
	}
}

// takeSpace begins a survey if one is due.
func (d *earlyRewrite) takeSpace(now core.Ms, e *core.Env, reply *core.Reply) earlyStep {
	space, ok := core.DecodeSpace(reply.Val)
	if !ok {
		return earlyWait
	}
	d.space, d.leastUsed = space, min(d.leastUsed, space.InUse)
	clockWentBack := d.surveyAt > now+e.Dials.Linger[core.Standard]
	grown := space.InUse-d.leastUsed >= space.Quota/surveysPerQuota
	if now >= d.surveyAt || clockWentBack || grown || plan.SpanBudget(space) < d.budget {
		return earlyReadAuditors
	}
	return earlyWait
}

func (d *earlyRewrite) beginSurvey(now core.Ms, e *core.Env, auditors []core.Row) earlyStep {
	if isPaused(auditors, keys.Denorm) || !HoldsFirstShard(auditors, e.Process) && !d.space.Reaches(core.RewriteSooner) {
		return earlyWait
	}
	d.surveyAt, d.leastUsed, d.budget = now, d.space.InUse, plan.SpanBudget(d.space)
	d.from, _ = keys.MarkersRange(keys.Denorm, 0)
	return earlySumMarkers
}

// sum adds a page of markers to the backlogs. Each page postpones the next survey: a quiet
// cluster has the markers of a whole day.
func (d *earlyRewrite) sum(now core.Ms, e *core.Env, page *core.Reply) earlyStep {
	d.surveyAt = min(d.surveyAt+e.Dials.PollEvery, now+e.Dials.Linger[core.Standard])
	for _, row := range page.Rows {
		key, marker, waits := waitingBatch(now, e, row)
		if !waits {
			continue
		}
		if n := d.backlogs.Len(); n == 0 || d.chain != key.Epoch {
			d.backlogs.Insert(n, plan.Backlog{})
			d.chain = key.Epoch
		}
		d.backlogs.At(d.backlogs.Len()-1).Add(&e.Dials, row.Key, &marker, now)
	}
	if d.from = nextPage(page); d.from != "" {
		return earlySumMarkers
	}
	return earlyReadCheckpoints
}

// readCheckpoints adds to each backlog what its chain's head says, and reports whether it has finished. A chain
// is judged without a head that cannot be read.
func (d *earlyRewrite) readCheckpoints(t core.Turn) bool {
	for ; d.complete < d.backlogs.Len(); d.complete++ {
		backlog := d.backlogs.At(d.complete)
		if !backlog.NeedsHead() {
			continue
		}
		first, _ := keys.ParseDue(backlog.From)
		head, v := read(&d.task, t, keys.ChainHead(first.Star, first.Epoch), format.DecodeChainHead)
		if v == core.Working {
			return false
		}
		if v == core.Done {
			backlog.AddHead(&head.Val)
		}
	}
	return true
}

// choose ends the survey.
func (d *earlyRewrite) choose(e *core.Env) earlyStep {
	chosen := plan.ChooseRounds(&e.Dials, d.space, d.backlogs.All())
	d.backlogs, d.chain, d.complete = core.Results[plan.Backlog]{}, 0, 0
	return d.ripenChains(chosen)
}

// afterPage returns the backlogs that are left to ripen. The chains take turns, a page each: a drain takes
// a shard's markers in the order in which they became ripe, and should find all its chains among the first.
func (d *earlyRewrite) afterPage() []plan.Backlog {
	if d.from == "" {
		return d.chosen[1:]
	}
	unfinished := d.chosen[0]
	unfinished.From, unfinished.Cause = d.from, d.cause
	return append(slices.Clip(d.chosen[1:]), unfinished)
}

// ripenChains goes on with the first of these backlogs.
func (d *earlyRewrite) ripenChains(chosen []plan.Backlog) earlyStep {
	if len(chosen) == 0 {
		d.chosen, d.cause = nil, ""
		return earlyWait
	}
	d.chosen, d.from, d.cause = chosen, chosen[0].From, chosen[0].Cause
	return earlyReadMarkers
}

// ripen ripens a batch marker that waits for its age cap, and reports whether it has finished.
func (d *earlyRewrite) ripen(c *core.Call, t core.Turn, e *core.Env, row core.Row) bool {
	if _, _, waits := waitingBatch(t.Now, e, row); !waits && !c.Sent() {
		return true
	}
	reply, answered := c.AwaitFunc(t, func() core.Op { return Ripen(t.Now, row) })
	if answered && reply.Outcome == core.OK {
		t.NoteOf(core.NoteDenormRipened, 1, string(d.cause))
		d.cause = ""
	}
	return answered
}

// waitingBatch decodes a batch marker, and reports whether it waits for its age cap.
func waitingBatch(now core.Ms, e *core.Env, row core.Row) (keys.Due, format.BatchMarker, bool) {
	key, foreign := keys.ParseDue(row.Key)
	marker, damaged := format.DecodeBatchMarker(row.Val)
	return key, marker, foreign == nil && damaged == nil && plan.WaitsForAgeCap(&e.Dials, &marker, now)
}

// nextPage is where the page after this one begins, or "" after the last.
func nextPage(page *core.Reply) string {
	if !page.More || len(page.Rows) == 0 {
		return ""
	}
	return page.Rows[len(page.Rows)-1].Key + "\x00"
}

// needsRoom reports whether the metastore is so full that freeing its rows comes first. Only a host
// that sets Dials.StagedBytes is asked.
func needsRoom(c *core.Call, t core.Turn, e *core.Env) (needed, answered bool) {
	if e.Dials.StagedBytes == 0 {
		return false, true
	}
	reply, answered := c.Await(t, core.Take(core.SpaceQueue))
	if !answered {
		return false, false
	}
	space, known := core.DecodeSpace(reply.Val)
	return known && space.Reaches(core.RewriteSooner), true
}
